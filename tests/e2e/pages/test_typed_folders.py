"""A typed folder means the folder that the tree shows, at every entrance."""

from pathlib import Path

import pytest

from pkn_protocol.control.collections import TreeRequest
from tests.support.folders import write
from tests.support.harness import running
from tests.support.inside_node import Background, InsideNode

pytestmark = pytest.mark.slow


def folders_of(node: InsideNode, team: str | None) -> dict[str, int]:
    listing = node.inside.daemon.items.collections.tree(TreeRequest(team, depth=3), include_circles=False)
    return {folder.path: folder.items for folder in Background.current().run(listing).folders}


@pytest.mark.parametrize("team", [None, "aero"])
def test_no_command_makes_a_twin_of_a_folder(tmp_path: Path, team: str | None) -> None:
    ann = InsideNode("Ann", tmp_path)
    files = write(tmp_path / "files", {"leek.md": "# Leek\n", "more/kale.md": "# Kale\n"})
    to = ("--to", team or "trusted")
    in_team = ("--team", team) if team else ()
    with running(ann):
        ann.pkn("team", "new", "aero")
        ann.publish("# Bread\n", *to, "--folder", "hr/team-norms")
        ann.pkn("move", "HR/", "--title", "People", *in_team)
        for title in ("Wax", "Resin", "Clay"):
            ann.publish(f"# {title}\n", *to)
        for title in ("Salt", "Soda", "Lime"):
            ann.publish(f"# {title}\n", "--to", "private")
        typed = "people/Team Norms"
        commands = [
            ("publish", str(files / "leek.md"), *to, "--folder", typed),
            ("import", str(files / "more"), *to, "--folder", typed, "--yes"),
            ("move", "Wax", f"{typed}/"),
            ("move", "Resin", "Clay", f"{typed}/", "--yes"),
            ("move", "Salt", *to, "--folder", typed, "--yes"),
            ("move", "Soda", "Lime", *to, "--folder", typed, "--yes"),
        ]
        for command in commands:
            assert "new folder" not in ann.run(*command).stdout, command
        assert folders_of(ann, team) == {"/hr": 9, "/hr/team-norms": 9}
        assert ann.pkn(*commands[0])["unchanged"]
        assert "Bread" in ann.run("list", "--tree", "--folder", typed, *in_team).stdout

        assert 'the new folder "hr/Old"' in ann.run("move", "Wax", "Clay", "People/Old/", "--dry-run").stdout
        for command in (("Wax", "People/Old/"), ("Wax", "--to", "private", "--folder", "Old")):
            done = ann.run("move", *command, "--dry-run")
            assert 'Old" is new' in done.stdout + done.stderr, command

        (files / "more" / "later.md").write_text("# Later\n")
        plan = ann.run("import", str(files / "more"), *to, "--folder", "People/Old", "--dry-run")
        assert 'hr/Old" is new' in plan.stdout + plan.stderr

        # Any colleague can set a title, so it selects nothing for an act.
        assert ann.run("trash", "add", "People/", *in_team, "--yes").returncode == 1
        ann.pkn("trash", "add", "HR/Team norms/", *in_team, "--yes")
        assert not folders_of(ann, team)
        ann.pkn("trash", "restore", "HR/Team norms/", *in_team, "--yes")
        ann.pkn("move", "HR/", "Hr/", *in_team)
        assert folders_of(ann, team) == {"/Hr": 9, "/Hr/team-norms": 9}
