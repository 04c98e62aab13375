"""Queue of items and comments not yet checked for news (SPEC, On disk).

Rowids cannot give the order, since SQLite reuses the newest one after a deletion.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.values import value_class
from pknd.storage.store.rows import insert_rows

IS_MERGED_BY_JOIN = (
    "EXISTS (SELECT 1 FROM replaced CROSS JOIN record AS later ON later.rowid = replaced.record"
    " WHERE replaced.old = record.id AND later.head AND later.is_join)"
)
"""SQL condition for the versions that a current join has merged. A join is not news, so they stay news."""


def queue_arrivals(db: sqlite3.Connection, rowids: Sequence[int]) -> None:
    """Queue items or comments in order, within the transaction that stores them."""
    insert_rows(db, "INSERT INTO arrival (record)", 1, [(rowid,) for rowid in rowids])


def last_arrival_seq(db: sqlite3.Connection) -> int:
    """Return the highest arrival number ever used, or 0."""
    row = db.execute("SELECT seq FROM sqlite_sequence WHERE name = 'arrival'").fetchone()
    return 0 if row is None else int(row[0])


@value_class
class QueuedArrival:
    """A queued item or comment that is not yet checked for news, with its record's columns.

    `is_head` is also true for a version that a current join has merged.
    """

    seq: int
    rowid: int
    author: AuthorId
    kind: str
    item: Cid
    time: int
    audience: str | None
    is_later_version: bool
    is_head: bool
    is_shown: bool
    is_cutting: bool = False
    has_mentions: bool = False
    is_join: bool = False
    is_text: bool = False
    """Whether the record arrived earlier, and is queued again because the index has now read its text."""


def arrivals_after(db: sqlite3.Connection, seq: int, *, limit: int) -> list[QueuedArrival]:
    """List the remaining arrivals after `seq`, in order."""
    rows = db.execute(
        "SELECT seq, record, author, kind, item, time, audience, item <> id, head OR "  # noqa: S608
        f"{IS_MERGED_BY_JOIN}, shown,"
        " is_derived, has_mentions, is_join, is_text FROM arrival"
        " JOIN record ON record.rowid = arrival.record WHERE seq > ? ORDER BY seq LIMIT ?",
        (seq, limit),
    )
    return [
        QueuedArrival(number, rowid, AuthorId(author), kind, Cid(item), time, audience, *map(bool, flags))
        for number, rowid, author, kind, item, time, audience, *flags in rows
    ]


def delete_arrivals(db: sqlite3.Connection, last_seq: int) -> None:
    """Delete the checked arrivals, up to and including `last_seq`."""
    db.execute("DELETE FROM arrival WHERE seq <= ?", (last_seq,))
