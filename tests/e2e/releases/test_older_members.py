"""A member on release 0.3.0 stays in step through every newer act, and catches up with an upgrade."""

from __future__ import annotations

from pathlib import Path

import pytest

from pkn_protocol.records.ids import parse_cid
from pkn_protocol.records.model import Retraction
from pknd.social.circles.legacy import older_members
from tests.support.comparisons import Comparisons
from tests.support.forging import write_record
from tests.support.harness import AnyNode, Node, running, wait_for
from tests.support.homes import kill_in_migration
from tests.support.inside_node import Background, InsideNode
from tests.support.released import ReleasedNode


def text(node: AnyNode, item: str) -> str:
    return str(node.pkn("show", item)["text"])


def write(node: AnyNode, item: str, new: str, *readers: AnyNode) -> None:
    node.pkn("edit", item, "-", text=new)
    wait_for(f"{new!r} to arrive", lambda: all(text(one, item) == new for one in readers))


@pytest.mark.long
@pytest.mark.needs("release")
def test_a_member_on_release_0_3_stays_in_step_and_upgrades(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(older_members, "REFUSAL_WARNING_THRESHOLD", 2)
    comparisons = Comparisons(monkeypatch)
    anna, nadia = InsideNode("Anna", tmp_path), InsideNode("Nadia", tmp_path)
    bruno = ReleasedNode("Bruno", tmp_path, "0.3.0")
    as_page = ("--to", "aero", "--kind", "page")

    def act(*words: str, text: str | None = None) -> None:
        anna.pkn(*words, text=text)
        comparisons.come_to_rest(anna, " ".join(words))

    with running(anna, nadia):
        anna.pkn("circle", "new", "aero")
        early = anna.publish("# Early\n\nOne.\n", *as_page)
        with running(bruno):
            for one in (bruno, nadia):
                one.trust(anna)
                anna.trust(one)
                one.connect(anna)
            anna.pkn("circle", "add", "aero", "Bruno", "Nadia")
            wait_for(
                "the circle", lambda: all(one.pkn("circle", "list")["circles"] for one in (bruno, nadia))
            )
            nadia.connect(bruno)
            shown = anna.run("circle", "show", "aero").stderr
            assert "before 0.4: Bruno." in shown and "trash" in shown

            fax = anna.publish("# Fax\n\nIn the cellar.\n", *as_page)
            wifi = bruno.publish("# Wifi\n\nThe key is qqsecret.\n", *as_page)
            note = bruno.publish("# Rota\n\nMonday.\n", "--to", "aero")
            bruno.pkn("comment", wifi, "Or qqsecret.")
            wait_for(
                "Bruno's work", lambda: bool(anna.pkn("show", wifi)["comments"] and anna.titles("Monday"))
            )
            act("move", wifi, "--folder", "lab")
            act("move", "lab/", "--title", "Laboratory", "--circle", "aero")
            act("trash", "add", fax)
            act("edit", note, "-", text="# Rota\n\nFriday.\n")
            assert not anna.pkn("status")["alerts"]
            act("erase", "--words", "qqsecret", "--circle", "aero", "--yes")
            assert "Monday" in text(bruno, note) and bruno.pkn("show", wifi)["comments"]
            assert [one["code"] for one in anna.pkn("status")["alerts"]] == ["older-members"]

            own = anna.publish("# Own\n\nMine.\n", *as_page)
            act("move", own, "--folder", "lab")
            act("retract", own, "--yes")

            # Bruno and Nadia lack the first version. Only Nadia reads who the owner is.
            write(anna, early, "# Early\n\nTwo.\n", bruno, nadia)
            write(bruno, early, "# Early\n\nThree.\n", anna, nadia)
            daemon = anna.inside.daemon
            [circle] = daemon.social.people.view.circles
            Background.current().run(
                write_record(daemon, "retraction", Retraction(), audience=circle, item=parse_cid(early))
            )
            wait_for("Nadia to obey", lambda: not nadia.titles("Three", "--local"))
            for one in (anna, nadia):
                comparisons.come_to_rest(one, "the owner's retraction")
            assert "Three" in text(bruno, early)
            assert "qqsecret" not in text(nadia, wifi) and not nadia.pkn("show", wifi)["comments"]
            tree = nadia.run("list", "--tree", "--circle", "aero").stdout
            assert "Laboratory" in tree and "Fax" not in tree

        kill_in_migration(bruno.home)
        upgraded = Node("Bruno", tmp_path)
        with running(upgraded):
            assert upgraded.pkn("verify")["bad"] == []
            tree = upgraded.run("list", "--tree", "--circle", "aero").stdout
            assert "Laboratory" in tree and "Wifi" in tree and "Fax" not in tree
            assert "qqsecret" not in text(upgraded, wifi) and not upgraded.pkn("show", wifi)["comments"]
            # The release fetched no text for a version that it hid.
            upgraded.connect(anna)
            wait_for("the admin's edit", lambda: "Friday" in text(upgraded, note))
            assert not anna.pkn("status")["alerts"] and not anna.pkn("circle", "show", "aero")["older"]
