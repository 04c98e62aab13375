"""Homes in a past or awkward state: restored, written by a release, or on a full disk."""

import asyncio
import os
import sqlite3
import subprocess
import sys
import tarfile
from contextlib import closing
from pathlib import Path

from pknd.storage.backup.create import make_backup
from pknd.storage.backup.restore import restore
from pknd.storage.home import Home
from pknd.storage.store.engine.migration import MIGRATIONS
from pknd.storage.store.records.admission.ingest import ingest
from pknd.storage.store.records.discussion.remarks import IS_REMARK
from pknd.storage.store.records.recomputation import RECOMPUTATIONS, recompute
from pknd.storage.store.sources.held_back import hash_path
from tests.support.empty_store import new_store
from tests.support.harness import AnyNode, Node
from tests.support.inside import Inside
from tests.support.people import NOW, Person

HOMES = Path(__file__).parents[1] / "e2e" / "homes"
VERAS_WORDS = (
    "stay project remember indicate total venture myself virus burden garlic area mountain"
    " warm genre happy style over great dove reveal find forget stool alarm"
)
"""They open `vectors-108.backup`."""


async def back_up(person: Inside) -> None:
    await asyncio.to_thread(
        make_backup,
        Home(person.folder),
        person.folder.with_suffix(".backup"),
        with_files=True,
        now=person.now(),
        random_bytes=os.urandom,
        progress=lambda *_: None,
    )


def go_back(person: Inside) -> None:
    file = person.folder.with_suffix(".backup")
    restore(Home(person.folder), file, secret="", replace=True, now=person.now(), progress=lambda *_: None)


def unpack(name: str, folder: Path) -> None:
    """Extract one of the homes that earlier programs wrote."""
    with tarfile.open(HOMES / f"{name}.tar.gz") as archive:
        archive.extractall(folder)


def relocate_notes(home: Path, notes: Path) -> None:
    """Point an unpacked home at the new place of the folder that it follows."""
    old_folder = "/tmp/pkn-homes/notes"
    moves = {old_folder: notes} | {f"{old_folder}/{file.name}": file for file in notes.iterdir()}
    with closing(sqlite3.connect(home / "pkn.db")) as db, db:
        for old, new in moves.items():
            for table in ("source", "followed_folder"):
                db.execute(f"UPDATE {table} SET path = ? WHERE path = ?", (os.fsencode(new), old.encode()))
            hashes = (hash_path(old).hex(), hash_path(new).hex())
            db.execute("UPDATE setting SET key = replace(key, ?, ?)", hashes)


def anna_and_bruno(tmp_path: Path, schema: int) -> tuple[Node, Node]:
    unpack(f"schema-{schema}", tmp_path)
    for name in ("anna", "bruno"):
        (tmp_path / name).chmod(0o700)
    return Node("Anna", tmp_path), Node("Bruno", tmp_path)


_KILLED_UPGRADE = """
import itertools, os, pathlib, sqlite3, sys
from pknd.storage.store.engine.database import open_database
from pknd.storage.store.records import recomputation

home, statement, occurrence = sys.argv[1:]
connect, count = sqlite3.connect, itertools.count(1)

def traced(*arguments, **options):
    db = connect(*arguments, **options)
    db.set_trace_callback(lambda sql: statement in sql and next(count) == int(occurrence) and os._exit(9))
    return db

sqlite3.connect, recomputation._BATCH_RECORDS = traced, 5
open_database(pathlib.Path(home, "pkn.db"))
"""


def kill_in_migration(home: Path, statement: str = "INTO item_state", *, occurrence: int = 1) -> None:
    """Begin to upgrade a home, and die without clean-up at an SQL statement."""
    command = [sys.executable, "-P", "-c", _KILLED_UPGRADE, str(home), statement, str(occurrence)]
    assert subprocess.run(command, check=False).returncode == 9


async def filled_home(home: Path, person: Person, *, notes: int = 60) -> None:
    """Leave a closed store with notes and a backup of them."""
    store = new_store(home)

    def fill(db: sqlite3.Connection) -> None:
        person.join(db)
        for number in range(notes):
            ingest(db, person.note(f"Note {number}", excerpt="x" * 500, time=NOW + number), now=NOW)

    await store.write(fill)
    await store.back_up()
    await store.close()


def occupy(volume: Path) -> Path:
    """A file that takes all the room that is left."""
    path = volume / "ballast"
    with path.open("wb", buffering=0) as file:
        try:
            while True:
                file.write(bytes(4096))
        except OSError:
            return path


def undo_migration(db: sqlite3.Connection) -> None:
    """Leave remarks and states as the migrations leave those of schema 8, for the next opening."""
    db.execute(f"UPDATE record SET shown = 0 WHERE {IS_REMARK}")
    db.execute("DELETE FROM rating")
    db.execute("DELETE FROM item_state")
    db.executemany("INSERT INTO recomputation (name) VALUES (?)", [(name,) for name in RECOMPUTATIONS])


def repeat_migration(db: sqlite3.Connection, number: int) -> None:
    db.executescript(MIGRATIONS[number - 1].read_text("utf-8"))
    recompute(db)


def forget_deleted_rows(db: sqlite3.Connection) -> None:
    """Let the next record take the row of a deleted one, as after a deletion by a release up to 0.9.0."""
    db.execute("UPDATE last_deleted_record SET serial = 0")


def garbage(path: Path) -> None:
    path.write_bytes(b"not a database " * 1000)


def damage(node: AnyNode, table: str) -> None:
    [(offset,)] = node.asked_of_disk(
        "SELECT (rootpage - 1) * page_size FROM sqlite_schema, pragma_page_size WHERE name = ?", table
    )
    with (node.home / "pkn.db").open("r+b") as file:
        file.seek(offset)
        file.write(bytes(512))
