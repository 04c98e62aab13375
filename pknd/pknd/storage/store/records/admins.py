"""Lookup of the records that were written with admin rights in their circle (SPEC, Pages, Erasing)."""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record


def has_admin_right(db: sqlite3.Connection, record: Record) -> bool:
    """Tell whether a stored record's author is an admin, or was one and a departure lists the record."""
    row = db.execute(
        "SELECT 1 FROM admin WHERE circle = ?1 AND author = ?2 AND (lists IS NULL OR EXISTS ("
        " SELECT 1 FROM admin_record WHERE circle = ?1 AND author = ?2 AND id IN"
        " (SELECT id FROM record WHERE inner = (SELECT rowid FROM record WHERE id = ?3))))",
        (record.audience, record.author, record.id),
    )
    return row.fetchone() is not None


def stored_admins(db: sqlite3.Connection) -> dict[tuple[str, AuthorId], bytes | None]:
    """Map each (circle, admin) to None, or for a former admin to the digest of their departure records."""
    return {
        (circle, author): departure_digest
        for circle, author, departure_digest in db.execute("SELECT * FROM admin")
    }


def put_admin(
    db: sqlite3.Connection,
    circle: str,
    person: AuthorId,
    departure_digest: bytes | None,
    listed_ids: set[Cid],
) -> None:
    """Store a person as a circle's admin, or with `departure_digest` as a former admin.

    `listed_ids` are the sealed records that keep their admin right.
    """
    db.execute("INSERT OR REPLACE INTO admin VALUES (?, ?, ?)", (circle, person, departure_digest))
    db.execute("DELETE FROM admin_record WHERE circle = ? AND author = ?", (circle, person))
    db.executemany("INSERT INTO admin_record VALUES (?, ?, ?)", [(circle, person, cid) for cid in listed_ids])
