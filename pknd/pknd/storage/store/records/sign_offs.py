"""Lookup of sign-offs (SPEC, Sign-offs). Their rows are never `shown`, and count if they are understood."""

from __future__ import annotations

import sqlite3

from pkn_protocol.control.sign_offs import APPROVED, PLEASE_READ, READ, REQUEST_ENDED
from pkn_protocol.records.cbor import encode
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.sign_offs.marks import SignOff, sign_off_of
from pknd.storage.store.records.admins import has_admin_right
from pknd.storage.store.records.lookup import COLUMNS, Held, decoded, get, held_of_row

MARKED = "kind = 'comment' AND instr(block, CAST('dmark' AS BLOB))"
"""SQL for comments that may have a mark, which must match the index `record_marked`."""
_RARE = (PLEASE_READ, REQUEST_ENDED, APPROVED)
ASKING = (
    "kind = 'comment' AND (instr(block, CAST('dmarkkplease-read' AS BLOB))"
    " OR instr(block, CAST('dmarkmrequest-ended' AS BLOB)) OR instr(block, CAST('dmarkhapproved' AS BLOB)))"
)
"""The same for the rare marks and the index `record_asking`, which spares a view hundreds of signatures."""


def is_sign_off(block: bytes) -> bool:
    return b"dmark" in block and sign_off_of(decoded(block)) is not None


def marked(
    db: sqlite3.Connection, item: Cid, mark: str, *, author: AuthorId | None = None, naming: Cid | None = None
) -> list[Held]:
    """List the comments on an item that have a mark. `naming` spares those that lack an id the decoding."""
    field = encode("mark") + encode(mark)
    if author is not None:
        index, among = "record_marked", f"{MARKED} AND author = ?2"
    else:
        index, among = ("record_asking", ASKING) if mark in _RARE else ("record_marked", MARKED)
    rows = db.execute(
        f"SELECT {COLUMNS} FROM record INDEXED BY {index} WHERE item = ?1 AND {among}"  # noqa: S608
        " AND understood AND instr(block, ?3) AND instr(block, ?4)",
        (item, author, field, naming or field),
    )
    found = map(held_of_row, rows)
    return [one for one in found if isinstance(body := one.record.body, Comment) and body.mark == mark]


def asked_items(db: sqlite3.Connection) -> list[Cid]:
    """List the items that may have a request."""
    query = f"SELECT DISTINCT item FROM record INDEXED BY record_asking WHERE {ASKING}"  # noqa: S608
    return [Cid(item) for (item,) in db.execute(query)]


def device_record(db: sqlite3.Connection, author: AuthorId, device: bytes) -> Record | None:
    """Find the record that joins a device to its person."""
    row = db.execute("SELECT record FROM device WHERE device = ? AND author = ?", (device, author)).fetchone()
    held = None if row is None else get(db, row[0])
    return None if held is None else held.record


def sign_offs_on(db: sqlite3.Connection, item: Cid) -> list[SignOff]:
    """List an item's signatures, its approvals that count, and the first records of its requests."""
    found = (
        sign_off_of(one.record) for mark in (READ, APPROVED, PLEASE_READ) for one in marked(db, item, mark)
    )
    return [
        one
        for one in filter(None, found)
        if one.mark == READ or one.is_first or (one.mark == APPROVED and has_admin_right(db, one.record))
    ]
