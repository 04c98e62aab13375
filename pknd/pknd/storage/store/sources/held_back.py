"""Table of the held-back files and folders, which pkn does not publish until the user confirms them.

The table has only hashes, and no paths or texts.
"""

import os
import sqlite3
from collections.abc import Collection, Iterable, Sequence
from enum import StrEnum
from hashlib import blake2b
from pathlib import Path
from typing import NamedTuple

from pkn_protocol.chunks import split_bytes
from pknd.storage.store.rows import select_in
from pknd.storage.store.sources.held_back_texts import forget_held_back_texts

MAX_ROWS = 300_000
"""Limit on the rows of table `kept_back`.

The oldest rows are deleted first. A later scan adds a row again if its file still exists.
"""
MAX_CONTENTS_PER_PATH = 10
"""Limit on the different contents that are remembered for one path.

Without it, a growing log file would push the rows of other files out of the table.
"""
HASH_BYTES = 12


class Reason(StrEnum):
    """The reason why a file was held back."""

    IGNORED = "ignored"
    SECRET = "secret"  # noqa: S105
    TEMPLATE = "template"  # An ignored file whose copies are meant to be filled in.
    NARROWER = "narrower"  # It is published for fewer readers than the files around it.
    DUPLICATE = "twin"  # It had the content, identity or path of such a file.
    RENAMED = "renamed"  # It is or lies in a folder that has the files of a held-back folder.
    DOUBTED = "doubted"  # It is or lies in a folder that appeared when a held-back folder vanished.
    SIMILAR = "similar"  # It has most of the text of a held-back note that vanished.


class Extent(StrEnum):
    """The kind of thing that was held back from publishing.

    It is a single file, a folder whose files have rows of their own, or a folder without rows for its files.
    """

    FILE = "file"
    FOLDER = "folder"  # Its files are remembered too.
    TREE = "tree"  # It is remembered as a whole.


class HeldBackFile(NamedTuple):
    """A row for a file or folder that was held back from publishing.

    A file has one row for each content that it has had. In the comments below, a "yes" is the user's
    confirmation that the file may get more readers.
    """

    place: bytes
    """The hash of the path."""
    content: bytes  # Empty if it was not read, or tells nothing.
    identity: bytes | None
    """The hash of the file's inode and birth time, which survive a renaming."""
    state: bytes | None  # While it is the same, the file is not read again.
    reason: str
    audience: str  # The people who may read it without a yes.
    extent: str
    holds_place: bool  # Any file at this path counts as this one.
    names_readers: bool  # Its text stated an audience even then, so that this is no yes.
    written: int  # When the file got this content, in ns.


_COLUMNS = ", ".join(HeldBackFile._fields)


def hash_path(path: Path | str) -> bytes:
    return blake2b(os.fsencode(path), digest_size=HASH_BYTES, person=b"kept").digest()


def split_hashes(hashes: bytes, size: int = HASH_BYTES) -> tuple[bytes, ...]:
    return tuple(split_bytes(hashes, size))


def has_held_back_files(db: sqlite3.Connection) -> bool:
    return db.execute("SELECT 1 FROM kept_back LIMIT 1").fetchone() is not None


def find_held_back(
    db: sqlite3.Connection, path_hash: bytes, identity: bytes | None, *contents: bytes
) -> list[HeldBackFile]:
    """List the rows that match a file by its path, by its `identity` (inode), or by one of its `contents`."""
    matches = _select_rows(db, "place = ? AND holds_place", path_hash) + _select_rows(
        db, "identity = ?", identity
    )
    for content in set(contents) - {b""}:
        matches += _select_rows(db, "content = ? AND content <> x''", content)
    return matches


def held_back_trees(db: sqlite3.Connection) -> list[HeldBackFile]:
    return _select_rows(db, "extent = 'tree'")


def known_file_states(db: sqlite3.Connection, path_hashes: Sequence[bytes]) -> set[object]:
    return {state for (state,) in select_in(db, "SELECT state FROM kept_back WHERE place IN", path_hashes)}


def remember_held_back(db: sqlite3.Connection, rows: Collection[HeldBackFile], now: int) -> None:
    """Store rows of held-back files, and delete the oldest beyond the limits."""
    if not rows:
        return
    known_paths = select_in(
        db, "SELECT DISTINCT place FROM kept_back WHERE place IN", [row.place for row in rows]
    )
    paths_to_trim = [(path_hash, MAX_CONTENTS_PER_PATH) for (path_hash,) in known_paths]
    # A renamed file keeps its identity, so the rows of its old path lose it.
    db.executemany(
        "UPDATE kept_back SET identity = NULL, state = NULL WHERE identity = ? AND place <> ?",
        [(row.identity, row.place) for row in rows] if has_held_back_files(db) else [],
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
        paths_to_trim,
    )
    if (surplus_row_count := db.execute("SELECT count(*) FROM kept_back").fetchone()[0] - MAX_ROWS) > 0:
        # Files that were never read are the least likely to be somebody's notes.
        db.execute(
            "DELETE FROM kept_back WHERE (place, content) IN (SELECT place, content FROM kept_back"
            " ORDER BY extent <> 'file' OR content <> x'', seen LIMIT ?)",
            (surplus_row_count,),
        )


def release_held_back(
    db: sqlite3.Connection,
    path_hash: bytes,
    audience: str,
    identity: bytes | None = None,
    contents: Iterable[bytes] = (),
) -> None:
    """Stop holding back the file or folder at a path, now that it may be published to `audience`.

    `contents` are the hashes of the contents that the user has confirmed. The file's other contents are still
    remembered as held back, since a checkout may bring them back.

    If `identity` (the hash of the file's inode) is given, a different file that had this path earlier is
    still remembered too.
    """
    still_applies = "reason = 'narrower' AND audience = :audience"
    values = {"place": path_hash, "audience": audience, "identity": identity}
    is_this_file = "place = :place" if identity is None else "identity = :identity"
    db.execute(f"UPDATE kept_back SET identity = NULL WHERE {is_this_file} AND NOT ({still_applies})", values)  # noqa: S608
    db.execute("UPDATE kept_back SET state = NULL, holds_place = 0 WHERE place = ?", (path_hash,))
    db.execute("DELETE FROM kept_back WHERE place = ? AND content = x'' AND identity IS NULL", (path_hash,))
    forget_held_back_texts(db, [path_hash])
    for content in contents:
        db.execute(
            "DELETE FROM kept_back WHERE content = ? AND content <> x'' AND NOT holds_place", (content,)
        )


def release_published(db: sqlite3.Connection, files: Iterable[tuple[Path, bytes, str]]) -> None:
    """Stop holding back the files that are being published, given as (path, digest, audience).

    Call this before `put_sources`.

    A file stays held back if its digest is the same as at its last publication. The new version was then made
    without reading the file, and so confirms nothing.
    """
    for path, digest, audience in files if has_held_back_files(db) else ():
        path_hash = hash_path(path)
        if db.execute("SELECT 1 FROM kept_back WHERE place = ?", (path_hash,)).fetchone() is None:
            continue
        same_digest_query = "SELECT 1 FROM source WHERE path = ? AND gone = 0 AND digest = ?"
        if db.execute(same_digest_query, (os.fsencode(path), digest)).fetchone() is None:
            release_held_back(db, path_hash, audience)


def copy_held_back(source: sqlite3.Connection, target: sqlite3.Connection) -> None:
    """Copy the tables of held-back files, folders and texts to another database, as far as both have them."""
    query = "SELECT count(*) FROM pragma_table_info(?)"
    for table in ("kept_back", "kept_folder", "kept_text"):
        column_count = source.execute(query, (table,)).fetchone()[0]
        if column_count and target.execute(query, (table,)).fetchone()[0]:
            target.executemany(
                f"INSERT OR REPLACE INTO {table} VALUES ({', '.join('?' * column_count)})",  # noqa: S608
                source.execute(f"SELECT * FROM {table}"),  # noqa: S608
            )


def _select_rows(db: sqlite3.Connection, where: str, *values: bytes | None) -> list[HeldBackFile]:
    return [
        HeldBackFile(*row)
        for row in db.execute(f"SELECT {_COLUMNS} FROM kept_back WHERE {where}", values)  # noqa: S608
    ]
