"""Counts of the user's items and drafts that no other computer is known to have."""

from __future__ import annotations

import sqlite3
from typing import NamedTuple

from pkn_protocol.records.ids import AuthorId
from pknd.storage.store.records.admission.removed_devices import removed_devices
from pknd.storage.store.records.sync.deliveries import DeliveryStage
from pknd.storage.store.records.sync.marks import met_devices

# A comparison proves only that a peer has a record. Contents up to these sizes follow it at once.
_MAX_OWN_FOLLOWING_BYTES = 1024 * 1024
_MAX_PUBLIC_FOLLOWING_BYTES = 64 * 1024
_PUBLIC_SCOPE = b""


class ComparedSerials(NamedTuple):
    """The rowids up to which the user's other computer has all records, and a peer the public ones."""

    own: int
    public: int


def read_compared_serials(db: sqlite3.Connection, me: AuthorId) -> ComparedSerials:
    removed = removed_devices(db)
    own_serial = 0
    public_serial = 0
    for device, author, _, mark in met_devices(db):
        if mark is None or mark.floor is not None or (author, device) in removed:
            continue
        if author == me:
            own_serial = max(own_serial, mark.serial)
        elif _PUBLIC_SCOPE in mark.scopes:
            public_serial = max(public_serial, mark.serial)
    return ComparedSerials(own_serial, public_serial)


def count_items_only_here(
    db: sqlite3.Connection, me: AuthorId, serials: ComparedSerials, *, after: int
) -> int:
    """Count the user's items above the rowid `after`, except those that another computer has.

    Entries of feeds do not count, since they can be fetched again. A parcel at a helper is no copy,
    since a new computer could not open it.
    """
    # After a backup, the few later rows are found sooner than all of the user's.
    author = "+author" if after else "author"
    row = db.execute(
        "SELECT count(DISTINCT item) FROM record LEFT JOIN payload ON payload.record = record.rowid"  # noqa: S608
        " LEFT JOIN undelivered ON undelivered.record = record.rowid"
        f" WHERE {author} = :me AND record.rowid > :after AND head AND shown AND NOT has_feed"
        " AND expires IS NULL AND complete IS NOT 0"
        " AND CASE WHEN audience <> 'private' THEN stage = :local OR (stage = :helper"
        "  AND NOT (record.rowid <= :own AND coalesce(size, 0) <= :own_bytes) AND NOT EXISTS (SELECT 1"
        "  FROM record AS sealed CROSS JOIN left_record ON left_record.record = sealed.rowid"
        "  WHERE sealed.inner = record.rowid AND reader IS NULL))"
        " ELSE NOT (record.rowid <= :own AND coalesce(size, 0) <= :own_bytes) AND NOT"
        " (audience IS NULL AND record.rowid <= :public AND coalesce(size, 0) <= :public_bytes) END",
        {
            "me": me,
            "after": after,
            "local": DeliveryStage.LOCAL,
            "helper": DeliveryStage.HELPER,
            "own_bytes": _MAX_OWN_FOLLOWING_BYTES,
            "public_bytes": _MAX_PUBLIC_FOLLOWING_BYTES,
            **serials._asdict(),
        },
    ).fetchone()
    return int(row[0])


def count_drafts(db: sqlite3.Connection, *, after: int) -> int:
    """Count the private drafts that were changed after a time. Drafts never leave their computer."""
    return int(db.execute("SELECT count(*) FROM private_draft WHERE time > ?", (after,)).fetchone()[0])


def has_own_items(db: sqlite3.Connection, me: AuthorId) -> bool:
    query = "SELECT 1 FROM record WHERE author = ? AND head AND shown LIMIT 1"
    return db.execute(query, (me,)).fetchone() is not None
