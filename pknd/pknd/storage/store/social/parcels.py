"""The list of the parcels that this helper keeps for other people, and their readers' receipts."""

import sqlite3
from collections import defaultdict
from collections.abc import Iterable
from typing import NamedTuple

from pkn_protocol.parcels.room import MAX_DEVICES, Usage
from pkn_protocol.records.ids import AuthorId, DeviceId

_IS_WHOLE = "(sender, name) NOT IN (SELECT sender, name FROM unfinished_parcel)"
_SELECT = f"SELECT sender, name, device, reader, size, expires, {_IS_WHOLE} FROM parcel"  # noqa: S608


class StoredParcel(NamedTuple):
    sender: AuthorId
    name: bytes
    device: DeviceId
    """The device that left it."""
    reader: AuthorId
    size: int
    expires: int
    is_whole: bool


def save_parcel(db: sqlite3.Connection, parcel: StoredParcel, label: bytes) -> None:
    """Add a parcel, or note the progress of an unfinished one."""
    key = (parcel.sender, parcel.name)
    db.execute(
        "INSERT INTO parcel VALUES (?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE SET expires = ?6",
        (*key, parcel.device, parcel.reader, parcel.size, parcel.expires, label),
    )
    if parcel.is_whole:
        db.execute("DELETE FROM unfinished_parcel WHERE sender = ? AND name = ?", key)
    else:
        db.execute("INSERT OR IGNORE INTO unfinished_parcel VALUES (?, ?)", key)


def remove_parcels(db: sqlite3.Connection, parcels: Iterable[StoredParcel]) -> None:
    rows = [(parcel.sender, parcel.name) for parcel in parcels]
    db.executemany("DELETE FROM parcel WHERE sender = ? AND name = ?", rows)


def find_parcel(db: sqlite3.Connection, sender: AuthorId, name: bytes) -> StoredParcel | None:
    row = db.execute(f"{_SELECT} WHERE sender = ? AND name = ?", (sender, name)).fetchone()
    return None if row is None else StoredParcel(*row)


def all_parcels(db: sqlite3.Connection) -> list[StoredParcel]:
    return list(map(StoredParcel._make, db.execute(_SELECT)))


def parcels_from(db: sqlite3.Connection, sender: AuthorId) -> list[StoredParcel]:
    return list(map(StoredParcel._make, db.execute(f"{_SELECT} WHERE sender = ? ORDER BY rowid", (sender,))))


def unconfirmed_parcels(
    db: sqlite3.Connection, readers: tuple[AuthorId, AuthorId], device: DeviceId
) -> list[StoredParcel]:
    """List the parcels for both addresses of a reader that one of her devices has not confirmed."""
    rows = db.execute(
        f"{_SELECT} WHERE reader IN (?, ?) AND {_IS_WHOLE}"  # noqa: S608
        " AND NOT EXISTS (SELECT 1 FROM parcel_receipt AS receipt"
        " WHERE (receipt.sender, receipt.name, receipt.device) = (parcel.sender, parcel.name, ?))"
        " ORDER BY rowid",
        (*readers, device),
    )
    return list(map(StoredParcel._make, rows))


def labels_of(db: sqlite3.Connection, sender: AuthorId) -> dict[bytes, bytes]:
    return dict(db.execute("SELECT name, label FROM parcel WHERE sender = ?", (sender,)))


def receipts_for(db: sqlite3.Connection, sender: AuthorId) -> dict[bytes, list[tuple[DeviceId, bytes]]]:
    """Map the name of each of a sender's parcels to the confirming devices, each with its signature."""
    receipts = defaultdict(list)
    query = "SELECT name, device, signature FROM parcel_receipt WHERE sender = ?"
    for name, device, signature in db.execute(query, (sender,)):
        receipts[name].append((device, signature))
    return receipts


def add_receipt(db: sqlite3.Connection, parcel: StoredParcel, device: DeviceId, signature: bytes) -> None:
    """Keep a receipt, unless the parcel is gone or has as many as it can have slots for its reader."""
    db.execute(
        "INSERT OR IGNORE INTO parcel_receipt SELECT sender, name, ?3, ?4 FROM parcel"
        " WHERE sender = ?1 AND name = ?2"
        " AND (SELECT count(*) FROM parcel_receipt WHERE sender = ?1 AND name = ?2) < ?5",
        (parcel.sender, parcel.name, device, signature, MAX_DEVICES),
    )


def parcel_usage(
    db: sqlite3.Connection, sender: AuthorId | None = None, reader: AuthorId | None = None
) -> Usage:
    """Count the parcels and their bytes with the labels: all, those of a sender, or hers for one reader.

    A removed device's parcels count only among all, or a thief could use up the sender's room.
    """
    row = db.execute(
        "SELECT count(*), coalesce(sum(size + length(label)), 0) FROM parcel"
        " WHERE (?1 IS NULL OR sender = ?1) AND (?2 IS NULL OR reader = ?2)"
        " AND (?1 IS NULL OR device NOT IN (SELECT device FROM device_retraction WHERE author = ?1))",
        (sender, reader),
    ).fetchone()
    return Usage(*row)
