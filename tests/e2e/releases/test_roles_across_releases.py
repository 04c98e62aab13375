"""A member and an admin on release 0.3.0 in a circle with readers."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.harness import AnyNode, running, wait_for
from tests.support.inside_node import InsideNode
from tests.support.released import ReleasedNode


def text(node: AnyNode, item: str) -> str:
    return str(node.pkn("show", item)["text"])


def names(node: AnyNode) -> set[str]:
    return {one["name"] for one in node.pkn("circle", "show", "aero")["members"]}


@pytest.mark.long
@pytest.mark.needs("release")
def test_release_0_3_edits_as_a_reader_and_admits_nobody_by_a_link_for_readers(tmp_path: Path) -> None:
    anna, nadia = InsideNode("Anna", tmp_path), InsideNode("Nadia", tmp_path)
    bruno, dario = ReleasedNode("Bruno", tmp_path, "0.3.0"), ReleasedNode("Dario", tmp_path, "0.3.0")
    with running(nadia, bruno, dario):
        with running(anna):
            anna.pkn("circle", "new", "aero")
            rota = anna.publish("# Rota\n\nMonday.\n", "--to", "aero", "--kind", "page")
            bruno.pkn("join", anna.pkn("invite", "--circle", "aero")["invitation"])
            anna.pkn("circle", "role", "aero", "Bruno", "admin", "--yes")
            link = anna.pkn("invite", "--circle", "aero", "--reader")["invitation"]
            dario.pkn("join", link)
            wait_for("the page", lambda: all(one.titles("Monday", "--local") for one in (bruno, dario)))
            shown = anna.run("circle", "show", "aero")
            assert "reader, reads all" in shown.stdout
            assert "before 0.4: Bruno, Dario." in shown.stderr and "does not enforce roles" in shown.stderr

            dario.pkn("edit", rota, "-", text="# Rota\n\nNever.\n")
            dario.pkn("comment", rota, "Why Monday?")
            wait_for("the comment", lambda: bool(anna.pkn("show", rota)["comments"]))
            wait_for("the edit", lambda: anna.pkn("circle", "show", "aero")["work"]["withheld_total"] == 1)
            wait_for("the release to show the edit", lambda: "Never" in text(bruno, rota))
            assert "Monday" in text(anna, rota)

        # The link names Bruno's address too, and Anna is away.
        nadia.run("join", link)
        assert names(bruno) == {"Bruno", "Dario"} and not nadia.pkn("circle", "list")["circles"]

        with running(anna):
            anna.connect(bruno)
            bruno.pkn("circle", "remove", "aero", "Dario", "--yes")
            wait_for("the release's departure to accept the edit", lambda: "Never" in text(anna, rota))
