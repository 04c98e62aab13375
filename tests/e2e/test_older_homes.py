"""Homes that earlier programs wrote open, and keep all that is in them.

`homes/schema-1.tar.gz` was written by the program of schema 1: the garden `ada` (a note of it edited), a note
for trusted people, a file of 70,000 bytes, and a note that was retracted.

`homes/schema-5.tar.gz` has two people who trust each other, and the folder `notes` that Anna imported: notes
for all three audiences (one says `draft: true` and went to trusted people), a file, a public note that was
edited, a question, and a retracted note.

`homes/schema-20.tar.gz` has the same two people and three imported notes, one of them private. Their circle
`choir` has a page of Anna's, with an edit and a comment of Bruno's.

The keys of all of them belong to nobody.
"""

from __future__ import annotations

import contextlib
import sqlite3
import tarfile
from pathlib import Path

import pytest

from tests.support.harness import Node, running, wait_for
from tests.support.homes import HOMES, anna_and_bruno

AUTHOR = "did:key:z6MkeoJgSxh4ptZePDXaLJj266R1j9Avj2znQGBv2mW4QsAG"


@pytest.fixture
def ada(tmp_path: Path) -> Node:
    node = Node("Ada", tmp_path)
    with tarfile.open(HOMES / "schema-1.tar.gz") as archive:
        archive.extractall(tmp_path, filter="data")
    (tmp_path / "home").rename(node.home)
    node.home.chmod(0o700)
    return node


def test_a_home_of_the_first_schema_keeps_its_content(ada: Node) -> None:
    with running(ada):
        assert ada.id == AUTHOR
        status = ada.pkn("status")
        # A record of what makes the person themselves is written soon after the start.
        assert status["items"] == 22
        assert status["records"] in (29, 30)
        assert ada.pkn("verify")["bad"] == []
        assert ada.titles("zeppelins") == ["The boundary layer"]
        [secret] = ada.query("quartz")
        assert "quartz oscillators" in ada.pkn("show", secret["id"])["text"]
        assert ada.query("walrus") == []
        [noise] = ada.pkn("list", "--kind", "file")["items"]
        assert noise["have_payload"] and noise["size"] == 70_000


def test_what_an_older_home_holds_can_be_published_on(ada: Node, tmp_path: Path) -> None:
    with running(ada):
        [hit] = ada.query("zeppelins")
        text = tmp_path / "again.md"
        text.write_text("# The boundary layer\n\nNow without airships.\n")
        ada.pkn("edit", hit["id"], str(text))
        assert ada.query("zeppelins") == []
        assert ada.titles("airships") == ["The boundary layer"]
        assert len(ada.pkn("history", hit["id"])["versions"]) == 3
    with running(ada):
        assert ada.titles("airships") == ["The boundary layer"]


def test_two_friends_of_schema_5_keep_all_they_had_and_go_on(tmp_path: Path) -> None:
    anna, bruno = anna_and_bruno(tmp_path, 5)
    with running(anna, bruno):
        assert anna.pkn("status")["items"] == 8
        assert bruno.pkn("status")["items"] == 7
        assert anna.pkn("verify")["bad"] == []
        assert anna.titles("safe") == ["Ledger"]
        assert bruno.titles("frost") == ["Garlic"]
        assert bruno.titles("walrus") == []
        bruno.connect(anna)
        anna.publish("Sow the medlar pips in autumn.")
        wait_for("the new note to reach the old friend", lambda: bruno.titles("pips") != [])


def test_a_circle_of_schema_20_keeps_all_it_had_and_goes_on(tmp_path: Path) -> None:
    anna, bruno = anna_and_bruno(tmp_path, 20)
    with running(anna, bruno):
        assert (anna.titles("safe"), bruno.titles("safe")) == (["Ledger"], [])
        for node in (anna, bruno):
            assert node.pkn("verify")["bad"] == []
            assert node.titles("frost") == ["Leek"]
            assert node.titles("Thursdays") == node.titles("madrigals") == ["Rehearsals"]
            assert node.titles("walrus") == []
        bruno.connect(anna)
        bruno.publish("The concert is in the orangery.", "--to", "choir")
        wait_for("the new note to reach the circle", lambda: anna.titles("orangery") != [])


def test_a_home_that_waits_for_its_update_is_backed_up_with_its_large_files(
    ada: Node, tmp_path: Path
) -> None:
    [block] = (path for path in ada.home.glob("blocks/*/*") if path.is_file())
    noise = tmp_path / "noise.bin"
    block.rename(noise)
    about = noise.stat()
    with contextlib.closing(sqlite3.connect(ada.home / "pkn.db")) as db, db:
        # As the program of that time kept a file of several MiB.
        db.execute(
            "INSERT INTO own_file (rowid, path, size, mtime_ns) VALUES (1, ?, ?, ?)",
            (bytes(noise), about.st_size, about.st_mtime_ns),
        )
        db.execute("UPDATE block SET place = 2, own_file = 1, position = 0 WHERE place = 1")
    content = noise.read_bytes()
    backup = tmp_path / "ada.backup"
    assert ada.pkn("backup", str(backup))["lost"] == 0
    noise.unlink()
    ada.pkn("restore", str(backup), "--yes")
    with running(ada):
        [item] = ada.pkn("list", "--kind", "file")["items"]
        ada.pkn("get", item["id"], "-o", str(noise))
    assert noise.read_bytes() == content
