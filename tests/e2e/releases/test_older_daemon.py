"""This `pkn` with a daemon that still runs an earlier release."""

from __future__ import annotations

import json

import pytest

from tests.support.harness import Node, running
from tests.support.released import ReleasedNode

pytestmark = pytest.mark.slow


def test_the_command_asks_only_what_the_user_typed_and_else_names_the_restart(tmp_path):
    old, command = ReleasedNode("Anna", tmp_path, "0.7.0"), Node("Anna", tmp_path)
    with running(old):
        old.publish("# Kites\n\nThey fly.", "--to", "public")
        feed = tmp_path / "feed.xml"
        command.pkn("export", "feed", str(feed), "--limit", "5")
        assert "Kites" in feed.read_text()

        advice = "pkn: your daemon is older than this command ({}); run pkn restart\n"
        no_route = command.run("questions")
        assert (no_route.returncode, no_route.stderr) == (1, advice.format("there is no GET /v1/questions"))
        no_key = command.run("export", "feed", str(tmp_path / "podcast.xml"), "--podcast")
        assert (no_key.returncode, no_key.stderr) == (2, advice.format("unknown key 'choice.podcast'"))
        assert json.loads(command.run("questions", "--json").stderr)["error"]["code"] == "no-such-route"
