"""The commands of the guide for teams run as written, and do what it says."""

from __future__ import annotations

import re
import shlex
from functools import partial
from pathlib import Path

from tests.conftest import REPOSITORY
from tests.support.harness import Node, running, wait_for

TYPED = re.compile(r"^ {4}(\w+)\$ pkn (.*?)(?: +#.*)?$", re.MULTILINE)
STEPS = TYPED.findall((REPOSITORY / "docs/team.md").read_text("utf-8"))


def has_handbook(node: Node) -> bool:
    return node.titles("tunnel", "--local") == ["The wind tunnel"]


def is_admin(node: Node) -> bool:
    return bool(node.pkn("circle", "show", "aero")["admin"])


def test_the_guide_sets_up_a_team_that_outlives_its_founder(tmp_path: Path) -> None:
    nodes = {name: Node(name.title(), tmp_path) for name in ("anna", "bruno", "chiara", "server")}
    anna, bruno, chiara, server = nodes.values()
    (tmp_path / "handbook").mkdir()
    (tmp_path / "handbook/tunnel.md").write_text("# The wind tunnel\n\nBook it a day ahead.\n", "utf-8")
    (tmp_path / "safety.md").write_text("# Safety\n\nCount the tools.\n", "utf-8")
    values = {name: str(tmp_path / name) for name in ("handbook", "safety.md")}
    with running(*nodes.values()):
        for name, line in STEPS:
            words = [values.get(word, word) for word in shlex.split(line)]
            answer = nodes[name].pkn(*words)
            if words[0] == "invite":
                values["INVITATION"] = answer["invitation"]
            elif words[0] == "join":
                wait_for("the handbook", partial(has_handbook, nodes[name]))
            elif words[1] == "admin":
                wait_for("the new admin", partial(is_admin, nodes[words[-1].lower()]))
        wait_for("Bruno's page", lambda: anna.titles("tools", "kind:page", "--local") == ["Safety"])
        (tmp_path / "handbook/tunnel.md").write_text("# The wind tunnel\n\nWear earplugs.\n", "utf-8")
        anna.pkn("import", values["handbook"], "--yes")
        wait_for(
            "Anna's version", lambda: any(hit["have_payload"] for hit in bruno.query("earplugs", "--local"))
        )
        anna.stop()
        bruno.pkn(
            "edit", bruno.query("tunnel")[0]["item"], "-", text="# The wind tunnel\n\nMind the flutter.\n"
        )
        wait_for("Bruno's version", lambda: server.titles("flutter") == ["The wind tunnel"])
        assert not chiara.titles("flutter")


def test_the_readme_shows_steps_of_the_guide() -> None:
    shown = TYPED.findall((REPOSITORY / "README.md").read_text("utf-8"))
    assert shown and set(shown) <= set(STEPS)
