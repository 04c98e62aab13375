"""Table of the fingerprints of held-back notes. Like the table of held-back files, it has only hashes."""

import sqlite3
from collections.abc import Collection, Iterable
from typing import NamedTuple

MAX_TEXTS = 20_000
"""Limit on the rows of table `kept_text`. The oldest are deleted first."""


class HeldBackText(NamedTuple):
    """The fingerprint of the last text that a held-back note had."""

    place: bytes
    """The hash of the path."""
    parents: bytes
    """The joined hashes of the paths above it, the outermost first. They show where to look for the note."""
    audience: str  # The people who may read it without a yes.
    hash_key: bytes
    """The key of the phrases' hashes. Each row has it, since a restore may join rows of two databases."""
    sample: bytes
    """The joined hashes of some of its phrases."""


_COLUMNS = ", ".join(HeldBackText._fields)


def choose_hash_key(db: sqlite3.Connection) -> bytes:
    """Return the key for new fingerprints. They share one, so that a new note is hashed only once."""
    query = "SELECT coalesce((SELECT hash_key FROM kept_text LIMIT 1), randomblob(16))"
    return bytes(db.execute(query).fetchone()[0])


def list_held_back_text_places(db: sqlite3.Connection) -> list[tuple[bytes, bytes]]:
    """List `place` and `parents` of each note."""
    return [(place, parents) for place, parents in db.execute("SELECT place, parents FROM kept_text")]


def get_held_back_texts(db: sqlite3.Connection, places: Iterable[bytes]) -> list[HeldBackText]:
    query = f"SELECT {_COLUMNS} FROM kept_text WHERE place = ?"  # noqa: S608
    return [HeldBackText(*row) for place in places for row in db.execute(query, (place,))]


def remember_held_back_texts(db: sqlite3.Connection, texts: Collection[HeldBackText], now: int) -> None:
    """Store fingerprints, and delete the oldest beyond the limit."""
    if not texts:
        return
    db.executemany(
        f"REPLACE INTO kept_text ({_COLUMNS}, seen) VALUES (?, ?, ?, ?, ?, ?)",  # noqa: S608
        [(*text, now) for text in texts],
    )
    if (surplus_row_count := db.execute("SELECT count(*) FROM kept_text").fetchone()[0] - MAX_TEXTS) > 0:
        db.execute(
            "DELETE FROM kept_text WHERE place IN (SELECT place FROM kept_text ORDER BY seen LIMIT ?)",
            (surplus_row_count,),
        )


def forget_held_back_texts(db: sqlite3.Connection, places: Iterable[bytes]) -> None:
    db.executemany("DELETE FROM kept_text WHERE place = ?", [(place,) for place in places])
