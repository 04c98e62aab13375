"""No top-level folder of a team is shown under the name of a restricted section."""

from pathlib import Path

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.collections import TreeRequest
from tests.support.folders import write
from tests.support.harness import running
from tests.support.inside_node import Background, InsideNode


@pytest.mark.slow
def test_no_name_or_title_of_a_folder_looks_like_a_section(tmp_path: Path) -> None:
    ann = InsideNode("Ann", tmp_path)
    note = tmp_path / "pay.md"
    note.write_text("# Pay\n")
    wiki = write(tmp_path / "wiki", {"README.md": "# Board minutes\n", "may.md": "# May\n"})
    with running(ann):
        daemon = ann.inside.daemon
        ann.pkn("team", "new", "aero")
        Background.current().run(daemon.social.circles.new_section("Board minutes", "aero", CircleRequest()))
        ann.publish("# Leave\n", "--to", "aero", "--folder", "hr/old")
        ann.pkn("move", "hr/old/", "--title", "Board minutes", "--team", "aero")
        commands = [
            ("import", str(wiki), "--to", "aero", "--folder", "board-minutes", "--dry-run"),
            ("move", "hr/", "board_minutes/", "--team", "aero"),
            ("publish", str(note), "--to", "aero", "--folder", "board-minutes"),
        ]
        for command in commands:
            done = ann.run(*command)
            assert '"Board minutes" is a restricted section' in done.stdout + done.stderr, command

        ann.pkn("move", "hr/old/", "old/", "--team", "aero")
        ann.pkn("import", str(wiki), "--to", "aero", "--folder", "wiki", "--yes")
        tree = Background.current().run(daemon.items.collections.tree(TreeRequest("aero")))
        titles = {folder.path: folder.title for folder in tree.folders}
        assert titles == dict.fromkeys(("/old", "/wiki"), "Board minutes (not restricted)")
