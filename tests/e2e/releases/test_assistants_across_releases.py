"""`pkn mcp` and a daemon of different releases."""

from __future__ import annotations

import pytest

from tests.support.assistant import started_assistant
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle
from tests.support.released import ReleasedNode

pytestmark = [pytest.mark.slow, pytest.mark.needs("release")]


def test_an_older_command_finds_the_note_that_it_wrote(tmp_path):
    anna = InsideNode("Anna", tmp_path)
    old_command = ReleasedNode("Anna", tmp_path, "0.11.0").command
    with running(anna), started_assistant(anna, "--write", command=old_command) as writer:
        anna.publish("# Hull\n\nIt needs varnish.", "--to", "public")
        anna.publish("# Debts\n\nThe varnish is unpaid.", "--to", "private")
        writer.call("write_private_note", title="Oars", text="Varnish them.")
        settle()
        assert {note["title"] for note in writer.call("search", question="varnish")["notes"]} == {
            "Hull",
            "Oars",
        }


def test_an_older_daemon_gives_nothing_and_is_named(tmp_path):
    anna = ReleasedNode("Anna", tmp_path, "0.11.0")
    with running(anna), started_assistant(anna) as reader:
        anna.publish("# Debts\n\nThe varnish is unpaid.", "--to", "private")
        for tool, arguments in (("search", {"question": "varnish"}), ("read", {"note": "Debts"})):
            refusal = reader.refusal(tool, **arguments)
            assert "daemon is older" in refusal and "restart" in refusal and "unpaid" not in refusal
