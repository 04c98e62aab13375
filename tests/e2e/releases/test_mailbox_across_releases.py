"""Members on earlier releases: 0.4.0 knows no mailbox, and 0.5.0 no move."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.support.harness import AnyNode, running, wait_for
from tests.support.inside_node import InsideNode, settle
from tests.support.released import ReleasedNode

TURN_SECONDS = 45


@contextmanager
def awake(node: InsideNode) -> Iterator[None]:
    with running(node):
        settle()
        yield
        settle(TURN_SECONDS)


def members(node: AnyNode) -> set[str]:
    return {one["name"] for one in node.pkn("circle", "show", "aero")["members"]}


@pytest.mark.long
@pytest.mark.needs("release")
def test_an_old_member_who_meets_any_other_stays_in_step(tmp_path: Path) -> None:
    anna, bruno, chiara = (InsideNode(name, tmp_path) for name in ("Anna", "Bruno", "Chiara"))
    old = ReleasedNode("Olga", tmp_path, "0.4.0")
    (drive := tmp_path / "drive").mkdir()

    def meet(carrier: InsideNode, brought: str, written: str, team: set[str]) -> None:
        with awake(carrier), running(old):
            old.connect(carrier)
            wait_for("the mailbox's edit", lambda: brought in old.run("get", rota).stdout)
            assert members(old) == team
            old.pkn("edit", rota, "-", text=f"# Rota\n\n{written}\n")
            wait_for("the old member's edit", lambda: written in carrier.run("get", rota).stdout)
            peers = carrier.inside.daemon.network.sync.peers
            wait_for("both in step", lambda: [one.in_step.is_set() for one in peers().values()] == [True])

    with awake(anna):
        with running(old):
            anna.pkn("team", "new", "aero")
            anna.pkn("team", "mailbox", "aero", str(drive))
            link = anna.pkn("invite", "--team", "aero")["invitation"]
            old.pkn("join", link)
            wait_for("the team", lambda: "Anna" in old.run("circle", "show", "aero").stdout)
        rota = anna.publish("# Rota\n\nMonday\n", "--to", "aero", "--kind", "page")
    for guest in (bruno, chiara):
        with awake(guest):
            guest.pkn("join", link, "--mailbox", str(drive))
    with awake(anna):
        assert members(anna) == {"Olga", "Bruno", "Chiara"}
    # Olga has never heard of Bruno.
    meet(bruno, "Monday", "Tuesday", {"Olga", "Bruno", "Chiara"})
    with awake(anna):
        assert "Tuesday" in anna.run("get", rota).stdout
        anna.pkn("team", "remove", "aero", "Bruno")
        anna.pkn("edit", rota, "-", text="# Rota\n\nWednesday\n")
    meet(chiara, "Wednesday", "Thursday", {"Olga", "Chiara"})
    with awake(anna):
        assert anna.run("get", rota).stdout == "# Rota\n\nThursday\n"
    with awake(bruno):
        assert not bruno.titles("Thursday", "--local")


@pytest.mark.slow
@pytest.mark.needs("release")
def test_a_member_on_0_5_sees_the_old_place_end_and_catches_up_at_the_new_one(tmp_path: Path) -> None:
    anna, olga = InsideNode("Anna", tmp_path), ReleasedNode("Olga", tmp_path, "0.5.0")
    (old := tmp_path / "old").mkdir()
    (new := tmp_path / "new").mkdir()
    with running(anna), running(olga):
        anna.pkn("team", "new", "aero")
        anna.pkn("team", "mailbox", "aero", str(old))
        olga.pkn("join", anna.pkn("invite", "--team", "aero")["invitation"])
        olga.pkn("team", "mailbox", "aero", str(old))
    with awake(anna):
        assert anna.pkn("team", "mailbox", "aero", str(new), "--hint", "New")["not_followed"] == ["Olga"]
        anna.publish("# Wings", "--to", "aero")
    with running(olga):
        wait_for("the end", lambda: "has no mailbox" in olga.run("team", "mailbox", "aero").stdout)
        assert olga.pkn("team", "mailbox", "aero", str(new))["hint"] == "New"
        wait_for("Anna's page", lambda: olga.titles("wings", "--local") == ["Wings"])
        olga.publish("# Tail", "--to", "aero")
    with awake(anna):
        assert anna.titles("tail") == ["Tail"] and anna.pkn("team", "mailbox", "aero")["followed"] == ["Olga"]
