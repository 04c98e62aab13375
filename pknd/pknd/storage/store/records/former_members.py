"""The rule by which records of a circle's former members are withheld (SPEC, Keeping a circle's work).

The row of a withheld record is not `understood`. So it has no effect, and keeps its content.
"""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record
from pknd.storage.store.records.lookup import COLUMNS, Held, held_of_row

DELETING_KINDS = ("retraction", "drop")
"""Kinds of records that name ids to be deleted, and have no text."""


def former_members(db: sqlite3.Connection) -> dict[tuple[AuthorId, str], bytes]:
    """Return the digest of the departure records that were applied, by person and circle."""
    rows = db.execute("SELECT author, circle, parts FROM former_member")
    return {(author, circle): parts for author, circle, parts in rows}


def applied_floor(db: sqlite3.Connection, circle: str, person: AuthorId) -> int | None:
    """Return the time up to which a former member's records count without being listed."""
    query = "SELECT listed_from - 1 FROM former_member WHERE author = ? AND circle = ? AND listed_from > 0"
    row = db.execute(query, (person, circle)).fetchone()
    return None if row is None else int(row[0])


def is_withheld(db: sqlite3.Connection, record: Record, sealed_in: Cid | None = None) -> bool:
    """Tell whether a record must have no effect. `sealed_in` is a record around it that is not stored yet."""
    deletes = record.kind in DELETING_KINDS
    left = db.execute("SELECT circle, listed_from FROM former_member WHERE author = ?", (record.author,))
    for circle, listed_from in left.fetchall():
        if record.audience == circle:
            must_be_listed = deletes or (listed_from is not None and record.time >= listed_from)
            if must_be_listed and not _is_listed(db, record, circle, sealed_in):
                return True
        elif deletes and _is_in(db, record.item, circle):
            return True
    return False


def withheld_of(db: sqlite3.Connection, author: AuthorId) -> list[Held]:
    """List the records of a person that are withheld now, oldest first."""
    rows = db.execute(
        f"SELECT {COLUMNS} FROM record INDEXED BY record_without_effect"  # noqa: S608
        " WHERE author = ? AND NOT understood ORDER BY time",
        (author,),
    )
    return [held for held in map(held_of_row, rows) if held.record.understood]


def _is_listed(db: sqlite3.Connection, record: Record, circle: str, sealed_in: Cid | None) -> bool:
    row = db.execute(
        "SELECT 1 FROM listed_record WHERE author = ? AND circle = ? AND id IN (SELECT ? UNION ALL"
        " SELECT id FROM record WHERE inner = (SELECT rowid FROM record WHERE id = ?))",
        (record.author, circle, sealed_in, record.id),
    )
    return row.fetchone() is not None


def _is_in(db: sqlite3.Connection, item: Cid | None, circle: str) -> bool:
    row = db.execute("SELECT 1 FROM record WHERE (item = ?1 OR id = ?1) AND audience = ?2", (item, circle))
    return row.fetchone() is not None
