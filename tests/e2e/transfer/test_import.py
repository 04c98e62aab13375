"""Importing the same folder again and again: who gets what, and what must not come back."""

import json
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.harness import running
from tests.support.inside_node import InsideNode

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("imports_for_friends")]


@pytest.fixture
def ann(tmp_path: Path) -> Iterator[InsideNode]:
    node = InsideNode("Ann", tmp_path / "home")
    with running(node):
        yield node


@pytest.fixture
def notes(tmp_path: Path) -> Path:
    folder = tmp_path / "notes"
    folder.mkdir()
    for name in ("apple", "pear", "quince"):
        (folder / f"{name}.md").write_text(f"# {name.title()}\n\nA fruit.\n")
    return folder


def _import(node: InsideNode, folder: Path, *words: str) -> dict[str, Any]:
    done: dict[str, Any] = node.pkn("import", str(folder), "--yes", *words)
    return done


def _titles(node: InsideNode, audience: str) -> list[str]:
    return sorted(item["title"] for item in node.pkn("list", "--to", audience)["items"])


def test_files_stay_for_those_for_whom_they_were_imported(ann: InsideNode, notes: Path) -> None:
    assert _import(ann, notes, "--to", "public")["by_audience"] == {"public": 3}
    again = _import(ann, notes)
    assert (again["imported"], again["unchanged"]) == (0, 3)
    (notes / "pear.md").write_text("# Pear\n\nA fruit.\n\nRiper now.\n")
    (notes / "apple.md").rename(notes / "apples.md")
    changed = _import(ann, notes)
    assert (changed["by_audience"], changed["left"]) == ({"public": 2}, [])
    assert _titles(ann, "public") == ["Apple", "Pear", "Quince"]
    assert _titles(ann, "trusted") == []
    # Another text at the same path may be another note, and a new one would not be public.
    (notes / "pear.md").write_text("# Diagnosis\n\nIt is the liver.\n")
    assert [file["path"] for file in _import(ann, notes)["kept_back"]] == [str(notes / "pear.md")]
    assert _titles(ann, "public") == ["Apple", "Pear", "Quince"]


def test_another_audience_says_what_stays(ann: InsideNode, notes: Path) -> None:
    _import(ann, notes, "--to", "public")
    old = {item["title"]: item["id"] for item in ann.pkn("list")["items"]}
    (notes / "pear.md").write_text("---\naudience: private\n---\n# Pear\n\nA fruit.\n")
    planned = _import(ann, notes, "--dry-run")
    done = _import(ann, notes)
    assert planned["trashed"] == done["trashed"] and planned["left"] == done["left"] == []
    assert [(file["id"], file["path"]) for file in done["trashed"]] == [(old["Pear"], str(notes / "pear.md"))]
    assert _titles(ann, "private") == ["Pear"]
    assert _titles(ann, "public") == ["Apple", "Quince"]
    assert _import(ann, notes, "--to", "public")["unchanged"] == 3
    moved = _import(ann, notes, "--to", "trusted")
    assert {one["audience"] for one in moved["left"]} == {"public"}
    assert len(moved["left"]) == 2


def test_what_was_retracted_does_not_come_back_unasked(ann: InsideNode, notes: Path) -> None:
    _import(ann, notes)
    [pear] = [item for item in ann.pkn("list")["items"] if item["title"] == "Pear"]
    ann.pkn("retract", pear["id"], "--yes")
    again = _import(ann, notes)
    assert (again["imported"], again["unchanged"]) == (0, 2)
    assert [one["path"] for one in again["skipped"]] == [str(notes / "pear.md")]
    text = (notes / "pear.md").read_text()
    (notes / "pear.md").write_text("# Pear\n\nWritten anew.\n")
    assert len(_import(ann, notes)["skipped"]) == 1
    (notes / "pear.md").unlink()
    (notes / "moved.md").write_text(text)
    assert [one["path"] for one in _import(ann, notes)["skipped"]] == [str(notes / "moved.md")]
    wanted = _import(ann, notes, "--again")
    assert (wanted["imported"], wanted["skipped"]) == (1, [])
    assert _import(ann, notes)["unchanged"] == 3


def test_a_text_whose_front_matter_cannot_be_read_goes_to_nobody(ann: InsideNode, notes: Path) -> None:
    (notes / "diary.md").write_text("---\naudience: private\n\n# Diary\n\nsecret\n")
    done = _import(ann, notes, "--to", "public")
    assert done["by_audience"]["private"] == 1
    assert ["line 1" in note["note"] for note in done["notes"]] == [True]
    assert ann.pkn("publish", str(notes / "diary.md"), "--to", "public")["audience"] == "private"
    assert "Diary" not in _titles(ann, "public")
    (notes / "diary.md").write_text("\n---\nAudience: private\n...\n# Diary\n\nsecret\n")
    assert ann.pkn("publish", str(notes / "diary.md"), "--to", "public")["audience"] == "private"


def test_a_file_that_failed_is_named_once(ann: InsideNode, notes: Path) -> None:
    (notes / "dangling.md").symlink_to(notes / "nowhere.md")
    shown = ann.run("import", str(notes), "--yes")
    assert shown.stdout.count("dangling.md") == 1
    assert "is a broken link" in shown.stdout


@pytest.mark.needs("raw names")
def test_whatever_lies_in_a_folder_is_imported_or_named_and_once_is_enough(
    ann: InsideNode, tmp_path: Path
) -> None:
    folder, secret = tmp_path / "all sorts", tmp_path / "secret.md"
    folder.mkdir()
    secret.write_text("# Outside\n\nNobody asked for this.\n")
    good = ("plain.md", "n" * 252 + ".md", os.fsdecode(b"caf\xe9.md"))
    for number, name in enumerate(good):
        (folder / name).write_text(f"# Good {number}\n\nA pomelo.\n")
    (folder / "mine.md").write_text("---\naudience: private\n---\n# Mine\n\nA pomelo.\n")
    (folder / "link.md").symlink_to(secret)
    os.mkfifo(folder / "pipe.md")
    failing = ["link.md", "pipe.md"]

    def run() -> dict[str, Any]:
        done = ann.run("import", str(folder), "--to", "public", "--yes", "--json")
        # Something failed, and the whole account of it is printed all the same.
        assert (done.returncode, done.stderr) == (1, ""), done
        told: dict[str, Any] = json.loads(done.stdout)
        assert sorted(Path(one["path"]).name for one in told["failed"]) == failing
        return told

    first = run()
    assert (first["imported"], first["by_audience"]) == (4, {"public": 3, "private": 1})
    assert _titles(ann, "public") == ["Good 0", "Good 1", "Good 2"]
    assert _titles(ann, "private") == ["Mine"]
    assert "Outside" not in ann.run("list").stdout
    again = run()
    assert (again["imported"], again["unchanged"]) == (0, 4)
    (folder / "plain.md").write_text("# Good 0\n\nA pomelo, peeled.\n")
    changed = run()
    assert (changed["imported"], changed["unchanged"]) == (1, 3)
    [peeled] = ann.query("peeled")
    versions = ann.pkn("history", peeled["item"])["versions"]
    assert [version["head"] for version in versions] == [True, False]
    assert len(ann.query("pomelo")) == 4


def test_secrets_and_clutter_stay_home_and_an_import_can_be_taken_back(ann: InsideNode, notes: Path) -> None:
    key = "-----BEGIN OPENSSH PRIVATE KEY-----\nbm90IGEgcmVhbCBrZXk=\n-----END OPENSSH PRIVATE KEY-----\n"
    (notes / "backup.txt").write_text(key)
    (notes / ".env").write_text("API_TOKEN=not-a-real-one\n")
    (notes / ".gitignore").write_text("quince*\n")
    (notes / "node_modules").mkdir()
    (notes / "node_modules" / "README.md").write_text("# Packages")
    planned = _import(ann, notes, "--to", "public", "--dry-run")
    assert {Path(one["path"]).name for one in planned["ignored"] if one["secret"]} == {".env", "backup.txt"}
    assert _import(ann, notes, "--to", "public")["ignored"] == planned["ignored"]
    assert _titles(ann, "public") == ["Apple", "Pear"]
    refused = ann.run("publish", str(notes / "backup.txt"), "--to", "public")
    assert refused.returncode == 1 and "--allow-secrets" in refused.stderr
    ann.pkn("publish", str(notes / "backup.txt"), "--allow-secrets")
    [left] = _import(ann, notes / "backup.txt")["left"]
    assert (left["audience"], left["now"]) == ("trusted", "nobody")
    ann.pkn("retract", left["id"], "--yes")
    everything = _import(ann, notes, "--all", "--again", "--allow-secrets", "--to", "public")
    assert everything["by_audience"] == {"public": 4}
    assert {"Packages", "Quince"} < set(_titles(ann, "public"))
    assert len(ann.pkn("retract", "--import", "--yes")["items"]) == 4
    # The restored item was private before the import gave it readers, and is so again.
    assert len(ann.pkn("retract", str(notes), "--yes")["items"]) == 3
    assert ann.pkn("list")["items"] == []


def test_an_edited_note_links_to_what_it_linked_to(tmp_path: Path) -> None:
    ann, folder = InsideNode("Ann", tmp_path), tmp_path / "linked"
    folder.mkdir()
    (folder / "hive.md").write_text("# Hive\n\nBees live there.")
    (folder / "queen.md").write_text("# Queen\n\nThere is one in a [hive](hive.md).")
    with running(ann):
        ann.pkn("import", str(folder), "--yes")
        [queen] = [hit["id"] for hit in ann.query("one") if hit["title"] == "Queen"]

        def linked(ref: str) -> int:
            return len(ann.pkn("show", ref)["links"])

        assert linked(queen) == 1
        for change in (("--title", "The queen"), ("--tag", "bees"), (str(folder / "queen.md"),)):
            assert linked(ann.pkn("edit", queen, *change)["id"]) == 1, change
        text = "# Queen\n\nShe lays eggs in a [hive](hive.md) all day."
        assert linked(ann.pkn("edit", queen, "-", text=text)["id"]) == 1
        assert linked(ann.pkn("edit", queen, "-", text="# Queen\n\nShe flew away.")["id"]) == 0


def _links(node: InsideNode, title: str) -> set[str]:
    """The titles of what an item links to."""
    items = {item["title"]: item["id"] for item in node.pkn("list", "--limit", "200")["items"]}
    found = node.pkn("show", items[title])
    return {node.pkn("show", one)["title"] for one in found["links"]}


def test_notes_that_link_to_each_other_both_have_their_link(ann: InsideNode, notes: Path) -> None:
    (notes / "apple.md").write_text("# Apple\n\nSee [pear](pear.md) and [itself](apple.md).\n")
    (notes / "pear.md").write_text("# Pear\n\nSee [apple](apple.md).\n")
    done = _import(ann, notes)
    assert (done["imported"], done["unchanged"], done["linked"]) == (3, 0, 0)
    assert (_links(ann, "Apple"), _links(ann, "Pear")) == ({"Pear"}, {"Apple"})
    before = _notes(ann)
    again = _import(ann, notes)
    assert (again["imported"], again["unchanged"], again["linked"]) == (0, 3, 0)
    assert _notes(ann) == before


def _notes(node: InsideNode) -> int:
    """How many versions of notes there are."""
    return len(node.asked_of_disk("SELECT id FROM record WHERE kind = 'note'"))


def test_a_link_to_a_file_that_comes_later_is_found(ann: InsideNode, notes: Path) -> None:
    (notes / "apple.md").write_text("# Apple\n\nSee [zest](zest.md).\n")
    for number in range(130):
        (notes / f"m{number}.md").write_text(f"# M{number}\n\nA filling.\n")
    _import(ann, notes)
    assert _links(ann, "Apple") == set()
    (notes / "zest.md").write_text("# Zest\n\nOf a lemon; see [apple](apple.md) and [m3](m3.md).\n")
    done = _import(ann, notes)
    assert (done["imported"], done["unchanged"], done["linked"]) == (1, 133, 1)
    assert _links(ann, "Apple") == {"Zest"}
    assert _links(ann, "Zest") == {"Apple", "M3"}
    assert _import(ann, notes)["linked"] == 0
