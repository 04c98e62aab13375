"""Deletion and permanent refusal of dropped versions (SPEC, Records, Dropped versions)."""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.hidden import KIND as HIDDEN
from pkn_protocol.records.hidden import about_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pknd.storage.store.engine.erasure import erasure_needed
from pknd.storage.store.records.hidden import hidden_records
from pknd.storage.store.records.lookup import BY_KNOWN, OWNER, get
from pknd.storage.store.records.owners import DROPS
from pknd.storage.store.records.removal import Removal, remove_records
from pknd.storage.store.records.retract import note_erased
from pknd.storage.store.records.versions import refresh_item
from pknd.storage.store.settings import get_setting


def apply_drop(db: sqlite3.Connection, drop: Record) -> Removal:
    """Delete the versions that a stored `drop` names, as far as its author wrote them."""
    item = drop.item_id
    gone = {
        cid: held.rowid
        for cid in drop.replaces
        if (held := get(db, cid)) is not None
        and held.record.is_item
        and (held.record.author, held.record.item_id) == (drop.author, item)
    }
    is_own = get_setting(db, OWNER) == drop.author
    db.execute("UPDATE record SET shown = ? WHERE id = ?", (is_own or item in gone, drop.id))
    rows = list(gone.values())
    if is_own:
        rows += [one.rowid for cid in drop.replaces for one in hidden_records(db, item, cid)]
        note_erased(db, drop, rows)
    if (kept := about_of(drop)) is not None:
        # Otherwise the file would come again as a new item.
        db.executemany(
            "UPDATE source SET record = ? WHERE item = ? AND record = ?", [(kept, item, cid) for cid in gone]
        )
    removal = remove_records(db, rows)
    if rows:
        erasure_needed(db)
    refresh_item(db, item)
    return removal


def drop_against(db: sqlite3.Connection, record: Record) -> Cid | None:
    """Find the drop that forbids a version, or its hidden comments. A first version proves its owner."""
    version = record.id if record.is_item else about_of(record) if record.kind == HIDDEN else None
    row = db.execute(
        f"SELECT id FROM {DROPS} AND old = ? AND item = ? AND author = ? LIMIT 1",  # noqa: S608
        (version, record.item_id, record.author),
    ).fetchone()
    if row is None:
        return None
    if record.item is None:
        db.execute("UPDATE record SET shown = 1 WHERE id = ?", row)
        refresh_item(db, record.id)
    return Cid(row[0])


def dropped_versions(db: sqlite3.Connection, item: Cid) -> set[Cid]:
    """Return the ids that the drops of an item name, and that are not held."""
    rows = db.execute(
        "SELECT old FROM record CROSS JOIN replaced ON replaced.record = record.rowid"
        " WHERE item = ? AND +kind = ? AND NOT EXISTS (SELECT 1 FROM record WHERE id = old)",
        (item, DROP),
    )
    return {Cid(cid) for (cid,) in rows}


def items_of_dropped(db: sqlite3.Connection, low: bytes, high: bytes) -> list[Cid]:
    """Find up to two items with a dropped version in a range of ids. A stranger could name any id."""
    query = (
        f"SELECT DISTINCT item FROM {DROPS} AND old >= ? AND old <= ?"  # noqa: S608
        f" AND item NOT NULL AND {BY_KNOWN} LIMIT 2"
    )
    return [Cid(item) for (item,) in db.execute(query, (low, high))]
