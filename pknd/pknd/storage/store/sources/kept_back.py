"""Memory of the files and folders that were kept back. It holds hashes, and no path or text."""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Collection, Iterable, Sequence
from enum import StrEnum
from hashlib import blake2b
from pathlib import Path
from typing import NamedTuple

from pknd.storage.store.rows import select_in

MAX_ROWS = 300_000
"""Rows of a home. The oldest go first, and a scan adds those again whose files are still there."""
MAX_CONTENTS = 10
"""Contents of one path, so that a growing log file pushes out no other file."""
MARK_BYTES = 12


class Reason(StrEnum):
    IGNORED = "ignored"
    SECRET = "secret"  # noqa: S105
    TEMPLATE = "template"  # An ignored file whose copies are meant to be filled in.
    NARROWER = "narrower"  # It is published for fewer readers than the files around it.
    TWIN = "twin"  # It had the content, identity or path of such a file.


class Extent(StrEnum):
    FILE = "file"
    FOLDER = "folder"  # Its files are remembered too.
    TREE = "tree"  # It is remembered as a whole.


class Kept(NamedTuple):
    """One content of a file that was kept back, or a folder."""

    place: bytes
    content: bytes  # Empty if it was not read, or tells nothing.
    identity: bytes | None
    state: bytes | None  # While it is the same, the file is not read again.
    reason: str
    audience: str  # The people who may read it without a yes.
    extent: str
    holds_place: bool  # Any file at this path counts as this one.
    names_readers: bool  # Its text stated an audience even then, so that this is no yes.
    written: int  # When the file got this content, in ns.


_COLUMNS = ", ".join(Kept._fields)


def place_of(path: Path | str) -> bytes:
    return blake2b(os.fsencode(path), digest_size=MARK_BYTES, person=b"kept").digest()


def has_kept(db: sqlite3.Connection) -> bool:
    return db.execute("SELECT 1 FROM kept_back LIMIT 1").fetchone() is not None


def kept_like(db: sqlite3.Connection, place: bytes, identity: bytes | None, *contents: bytes) -> list[Kept]:
    """List the rows with this path, this identity or one of these contents."""
    found = _rows(db, "place = ? AND holds_place", place) + _rows(db, "identity = ?", identity)
    for content in set(contents) - {b""}:
        found += _rows(db, "content = ? AND content <> x''", content)
    return found


def kept_trees(db: sqlite3.Connection) -> list[Kept]:
    return _rows(db, "extent = 'tree'")


def known_states(db: sqlite3.Connection, places: Sequence[bytes]) -> set[object]:
    return {state for (state,) in select_in(db, "SELECT state FROM kept_back WHERE place IN", places)}


def remember(db: sqlite3.Connection, rows: Collection[Kept], now: int) -> None:
    if not rows:
        return
    known = select_in(db, "SELECT DISTINCT place FROM kept_back WHERE place IN", [row.place for row in rows])
    changed = [(place, MAX_CONTENTS) for (place,) in known]
    # A renamed file takes its identity along.
    db.executemany(
        "UPDATE kept_back SET identity = NULL, state = NULL WHERE identity = ? AND place <> ?",
        [(row.identity, row.place) for row in rows] if has_kept(db) else [],
    )
    db.executemany(
        f"INSERT INTO kept_back ({_COLUMNS}, seen) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)"  # noqa: S608
        " ON CONFLICT DO UPDATE SET identity = excluded.identity, state = excluded.state,"
        " reason = excluded.reason, audience = excluded.audience, extent = excluded.extent,"
        " holds_place = excluded.holds_place, written = min(written, excluded.written),"
        " seen = excluded.seen",
        [(*row, now) for row in sorted(rows, key=lambda row: row.place)],
    )
    db.executemany(
        "DELETE FROM kept_back WHERE place = ?1 AND content NOT IN"
        " (SELECT content FROM kept_back WHERE place = ?1 ORDER BY seen DESC, written DESC LIMIT ?2)",
        changed,
    )
    if (spare := db.execute("SELECT count(*) FROM kept_back").fetchone()[0] - MAX_ROWS) > 0:
        # Files that were never read are the least likely to be somebody's notes.
        db.execute(
            "DELETE FROM kept_back WHERE (place, content) IN (SELECT place, content FROM kept_back"
            " ORDER BY extent <> 'file' OR content <> x'', seen LIMIT ?)",
            (spare,),
        )


def release(
    db: sqlite3.Connection,
    place: bytes,
    audience: str,
    identity: bytes | None = None,
    contents: Iterable[bytes] = (),
) -> None:
    """Let the file or folder at a place go on with `audience`. Its `contents` had a yes.

    Its other contents stay known, since a checkout may bring them back. If its `identity` is given, an
    earlier file of this path stays known too.
    """
    lasts = "reason = 'narrower' AND audience = :audience"
    values = {"place": place, "audience": audience, "identity": identity}
    own = "place = :place" if identity is None else "identity = :identity"
    db.execute(f"UPDATE kept_back SET identity = NULL WHERE {own} AND NOT ({lasts})", values)  # noqa: S608
    db.execute("UPDATE kept_back SET state = NULL, holds_place = 0 WHERE place = ?", (place,))
    db.execute("DELETE FROM kept_back WHERE place = ? AND content = x'' AND identity IS NULL", (place,))
    for content in contents:
        db.execute(
            "DELETE FROM kept_back WHERE content = ? AND content <> x'' AND NOT holds_place", (content,)
        )


def release_published(db: sqlite3.Connection, files: Iterable[tuple[Path, bytes, str]]) -> None:
    """Release files that are published now, given as (path, digest, audience). Call it before `put_sources`.

    A version that only repeats its file's last digest did not read the file, and so is no yes.
    """
    for path, digest, audience in files if has_kept(db) else ():
        place = place_of(path)
        if db.execute("SELECT 1 FROM kept_back WHERE place = ?", (place,)).fetchone() is None:
            continue
        repeated = "SELECT 1 FROM source WHERE path = ? AND digest = ?"
        if db.execute(repeated, (os.fsencode(path), digest)).fetchone() is None:
            release(db, place, audience)


def copy_kept(source: sqlite3.Connection, target: sqlite3.Connection) -> None:
    """Let another database know what was kept back, if both have the table."""
    table = "SELECT 1 FROM sqlite_master WHERE name = 'kept_back'"
    if source.execute(table).fetchone() and target.execute(table).fetchone():
        target.executemany(
            "INSERT OR REPLACE INTO kept_back VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
            source.execute("SELECT * FROM kept_back"),
        )


def _rows(db: sqlite3.Connection, where: str, *values: bytes | None) -> list[Kept]:
    return [Kept(*row) for row in db.execute(f"SELECT {_COLUMNS} FROM kept_back WHERE {where}", values)]  # noqa: S608
