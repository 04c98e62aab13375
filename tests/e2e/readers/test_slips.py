"""Slips of the user share nothing and lose nothing: titles, stray words and the editor."""

import os
import re
from pathlib import Path

import pytest

from tests.support.folders import write
from tests.support.harness import Node, running, wait_for
from tests.support.inside_node import InsideNode
from tests.support.released import ReleasedNode
from tests.support.shells import interactive, read_until

pytestmark = pytest.mark.usefixtures("imports_for_friends")


@pytest.fixture(scope="module")
def anna(tmp_path_factory):
    node = InsideNode("Anna", tmp_path_factory.mktemp("slips"))
    with running(node):
        yield node


@pytest.mark.parametrize(
    ("old", "options", "new", "title"),
    [
        ("The code is 4711", [], "Ring me.", "Ring me."),
        ("The code is 4711", [], "# Door\n\nRing me.", "Door"),
        ("# Code 4711\n\nFor the door.", [], "# Code\n\nFor the door.", "Code"),
        ("# Code 4711\n\nFor the door.", [], "For the door.", "For the door."),
        ("# Door\n\nRing me.", ["--title", "Door"], "Ring me.", "Door"),
        ("The code is 4711", ["--title", "Door"], "Ring me.", "Door"),
        ("Door", ["--title", "Door"], "Ring me.", "Door"),
        ("```\nerror\n```\nWhy?", [], "~~~\nerror\n~~~\n#include fails, why?", "#include fails, why?"),
    ],
)
def test_only_a_title_that_pkn_made_follows_the_text(anna, old, options, new, title):
    item = anna.pkn("publish", "-m", old, *options)["item"]
    anna.pkn("edit", item, "--tag", "door")
    assert anna.run("edit", item, "-", text=new).returncode == 0
    assert anna.pkn("show", item)["title"] == title


def test_a_title_goes_with_a_heading_that_had_moved_down(anna):
    item = anna.pkn("publish", "-m", "# Code 4712")["item"]
    for text in ("Outdated!\n\n# Code 4712", "Outdated!"):
        anna.run("edit", item, "-", text=text)
    assert anna.pkn("show", item)["title"] == "Outdated!"


@pytest.mark.slow
@pytest.mark.needs("bash")
def test_a_repeated_import_asks_on_a_terminal(anna, tmp_path):
    notes = write(tmp_path / "notes", {"rye.md": "# Rye\n"})
    anna.pkn("import", str(notes), "--no-folder-names")
    write(notes, {".gitignore": "journal\n", "journal/day.md": "# Insufferable\n"})
    with interactive("bash", anna.home) as terminal:
        # An import with nothing new remembers the journal too.
        os.write(terminal, f"pkn import {notes}; echo status $?\n".encode())
        assert "1 path left out" in read_until(terminal, r"status \d")
        (notes / ".gitignore").unlink()
        for answers in (["n"], ["y", "y"]):
            assert not anna.query("insufferable")
            os.write(terminal, f"pkn import {notes}; echo status $?\n".encode())
            assert "day.md: it was ignored" in read_until(terminal, r"Share what was held back\? \[y/N\]")
            os.write(terminal, "".join(f"{answer}\n" for answer in answers).encode())
            assert "status 0" in read_until(terminal, r"status \d")
    assert anna.query("insufferable")


@pytest.mark.slow
def test_a_slip_in_to_publishes_nothing(anna, tmp_path):
    anna.pkn("team", "new", "choir")
    path = str(write(tmp_path, {"mine.md": "Quince is insufferable.\n"}) / "mine.md")
    for words in (["private"], ["Private"], ["choir"], ["—to", "nobody"], ["\u2212\u2212to=private"]):
        done = anna.run("publish", path, *words)
        assert done.returncode and "nothing was published" in done.stderr
    assert not anna.query("quince")
    assert "the rest is published" in anna.run("publish", path, "missing.md").stderr
    assert anna.query("quince")


@pytest.mark.needs("posix")
def test_the_editor_keeps_the_text(anna, tmp_path, monkeypatch):
    item = anna.pkn("publish", "-m", "# Lunch\n\nWhere?\n")["item"]
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))

    def edit(script):
        monkeypatch.setitem(anna.environment, "VISUAL", f"edit() {{ {script}; }}; edit")
        return anna.run("edit", item).stderr

    [named] = re.findall(r"your text is in (\S+?\.md)", edit('echo Minutes > "$1"; exit 1'))
    kept = Path(named)
    assert kept.read_text() == "Minutes\n"
    assert kept.stat().st_mode & 0o077 == kept.parent.stat().st_mode & 0o077 == 0
    assert "--wait" in edit(":")
    assert "did not start" in edit("no-such-editor")
    edit(r"""printf 'At the caf\351 by the lighthouse.\n' >> "$1" """)
    assert "café" in anna.pkn("show", item)["text"]
    # One is the failed edit's, and one may still be open in a window.
    assert len(list(tmp_path.glob("pkn-text-*"))) == 2


@pytest.mark.slow
@pytest.mark.needs("release")
def test_an_upgraded_home_knows_its_ignored_files_and_made_titles(tmp_path):
    old, new = ReleasedNode("Ann", tmp_path, "0.7.0"), Node("Ann", tmp_path)
    files = {".gitignore": "journal\n", "journal/day.md": "# Insufferable\n", "bread.md": "# Bread\n"}
    notes = write(tmp_path / "notes", files)
    with running(old):
        old.pkn("follow", str(notes), "--rest", "0", "--yes")
        item = old.pkn("publish", "-m", "The **code** is 4711")["item"]
    write(notes, {"copy.md": files["journal/day.md"], "soup.md": "# Soup\n"})
    with running(new):
        wait_for("the new note", lambda: bool(new.query("soup")))
        wait_for("the copy to wait", lambda: "copy.md waits" in new.run("follow").stderr)
        assert not new.query("insufferable")
        assert len(new.pkn("history", "Bread")["versions"]) == 1
        assert new.pkn("follow", str(notes), "--share-kept")["imported"] == 1
        assert new.query("insufferable")
        new.run("edit", item, "-", text="Ring me.")
        assert new.pkn("show", item)["title"] == "Ring me."
