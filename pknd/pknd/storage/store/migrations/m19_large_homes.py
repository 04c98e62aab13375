"""Indexes that keep everyday reads from going through all records or blocks."""

from __future__ import annotations

from sqlite_utils import Database


def large_homes(db: Database) -> None:
    # Without the time SQLite prefers `record_author` for a person's newest profile or grant, and reads all
    # their records. The last two columns let it count items without reading any.
    db.execute("DROP INDEX record_kind")
    db.execute("CREATE INDEX record_kind ON record(kind, author, time, head, shown)")
    db.execute("CREATE INDEX block_file ON block(place, size) WHERE place = 1")
