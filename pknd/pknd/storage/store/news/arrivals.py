"""Queue of items and comments not yet checked for news (SPEC, On disk).

Rowids cannot give the order, since SQLite reuses the newest one after a deletion.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.values import value_class
from pknd.storage.store.rows import insert_rows

_IS_JOIN = "instr({}.block, CAST('fjoined' AS BLOB) || x'f5')"
"""SQL that finds the encoded field `joined: true`."""
IN_JOIN = (
    "EXISTS (SELECT 1 FROM replaced CROSS JOIN record AS later ON later.rowid = replaced.record"  # noqa: S608
    f" WHERE replaced.old = record.id AND later.head AND {_IS_JOIN.format('later')})"
)
"""SQL for the versions that a current join has merged. A join is no news, so they stay news."""


def note_arrivals(db: sqlite3.Connection, rowids: Sequence[int]) -> None:
    """Queue items or comments in order, within the transaction that stores them."""
    insert_rows(db, "INSERT INTO arrival (record)", 1, [(rowid,) for rowid in rowids])


def last_arrival(db: sqlite3.Connection) -> int:
    """Return the highest arrival number ever used, or 0."""
    row = db.execute("SELECT seq FROM sqlite_sequence WHERE name = 'arrival'").fetchone()
    return 0 if row is None else int(row[0])


@value_class
class Came:
    """An arrival with its record's columns.

    `later` marks a later version, `derived` a possible cutting, and `mentions` possible mentions.
    """

    seq: int
    rowid: int
    author: AuthorId
    kind: str
    item: Cid
    time: int
    later: bool
    head: bool
    shown: bool
    derived: bool = False
    mentions: bool = False
    is_join: bool = False


def arrivals_after(db: sqlite3.Connection, seq: int, *, limit: int) -> list[Came]:
    """List the remaining arrivals after `seq`, in order."""
    rows = db.execute(
        f"SELECT seq, record, author, kind, item, time, item <> id, head OR {IN_JOIN}, shown,"  # noqa: S608
        " instr(block, CAST('derived_from' AS BLOB)), instr(block, CAST('mentions' AS BLOB)),"
        f" {_IS_JOIN.format('record')} FROM arrival"
        " JOIN record ON record.rowid = arrival.record WHERE seq > ? ORDER BY seq LIMIT ?",
        (seq, limit),
    )
    return [
        Came(number, rowid, AuthorId(author), kind, Cid(item), time, *map(bool, told))
        for number, rowid, author, kind, item, time, *told in rows
    ]


def forget_arrivals(db: sqlite3.Connection, upto: int) -> None:
    """Drop the checked arrivals through `upto`."""
    db.execute("DELETE FROM arrival WHERE seq <= ?", (upto,))
