"""Lookup of sign-offs (SPEC, Sign-offs). Their rows are never `shown`, and count if they are understood."""

from __future__ import annotations

import sqlite3

from pkn_protocol.control.sign_offs import APPROVED, PLEASE_READ, READ
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record
from pkn_protocol.sign_offs.marks import SignOff, parse_sign_off
from pknd.storage.store.records.admins import has_admin_right
from pknd.storage.store.records.fields import (
    NAMED_IDS,
)
from pknd.storage.store.records.lookup import COLUMNS, StoredRecord, get, held_of_row


def marked(
    db: sqlite3.Connection, item: Cid, mark: str, *, author: AuthorId | None = None, naming: Cid | None = None
) -> list[StoredRecord]:
    """List the comments on an item that have a mark. With `naming`, only the answers to that request."""
    index, by_author = ("record_mark", "1") if author is None else ("record_marked", "author = ?2")
    rows = db.execute(
        f"SELECT {COLUMNS} FROM record INDEXED BY {index} WHERE item = ?1 AND {by_author} AND mark = ?3"  # noqa: S608
        f" AND understood AND (?4 IS NULL OR ?4 IN {NAMED_IDS})",
        (item, author, mark, naming),
    )
    return list(map(held_of_row, rows))


def asked_items(db: sqlite3.Connection) -> list[Cid]:
    """List the items that may have a request."""
    query = "SELECT DISTINCT item FROM record INDEXED BY record_mark WHERE mark = ?"
    return [Cid(item) for (item,) in db.execute(query, (PLEASE_READ,))]


def device_record(db: sqlite3.Connection, author: AuthorId, device: bytes) -> Record | None:
    """Find the record that joins a device to its person."""
    row = db.execute("SELECT record FROM device WHERE device = ? AND author = ?", (device, author)).fetchone()
    held = None if row is None else get(db, row[0])
    return None if held is None else held.record


def sign_offs_on(db: sqlite3.Connection, item: Cid) -> list[SignOff]:
    """List an item's signatures, its approvals that count, and the first records of its requests."""
    found = (
        parse_sign_off(one.record) for mark in (READ, APPROVED, PLEASE_READ) for one in marked(db, item, mark)
    )
    return [
        one
        for one in filter(None, found)
        if one.mark == READ
        or one.starts_request
        or (one.mark == APPROVED and has_admin_right(db, one.record))
    ]
