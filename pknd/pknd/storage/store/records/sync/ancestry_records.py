"""Lookup of the records that the user's ancestry records have yet to name (SPEC, Pages, The past)."""

# ruff: noqa: S608 (the SQL is put together from constants)
import sqlite3
from collections.abc import Iterable

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.recognised import RECOGNISED_MARK
from pknd.storage.store.records.items.owners import DROPS
from pknd.storage.store.records.lookup import COLUMNS, StoredRecord, stored_from_row
from pknd.storage.store.records.sync.past import may_become_past_sql
from pknd.storage.store.rows import select_in


def has_items_lacking_ancestry(db: sqlite3.Connection) -> bool:
    return db.execute("SELECT 1 FROM unbridged_item").fetchone() is not None


def take_items_lacking_ancestry(db: sqlite3.Connection, limit: int) -> list[Cid]:
    """Remove some items from the queue of those that may need an ancestry record, and return them."""
    query = (
        "DELETE FROM unbridged_item WHERE item IN (SELECT item FROM unbridged_item LIMIT ?) RETURNING item"
    )
    return [Cid(item) for (item,) in db.execute(query, (limit,)).fetchall()]


def items_to_merge(db: sqlite3.Connection) -> list[Cid]:
    """List the items outside teams that have several present versions, one of them by the user."""
    return [Cid(item) for (item,) in db.execute("SELECT item FROM unjoined_item")]


def lost_ancestors(db: sqlite3.Connection, version: Record) -> list[Cid]:
    """List the versions that a version's ancestors name, and that the version itself no longer names."""
    rows = select_in(
        db,
        "SELECT DISTINCT old FROM record CROSS JOIN replaced ON replaced.record = record.rowid WHERE id IN",
        version.replaces,
    )
    return sorted({Cid(cid) for (cid,) in rows}.difference(version.replaces))


def unnamed_among(db: sqlite3.Connection, ids: Iterable[Cid], me: AuthorId) -> list[Cid]:
    """Return those of `ids` that no drop by the user names, in their order."""
    ids = list(ids)
    rows = select_in(db, f"SELECT old, author FROM {DROPS} AND old IN", ids)
    named_ids = {cid for cid, author in rows if author == me}
    return [cid for cid in ids if cid not in named_ids]


def present_comments(db: sqlite3.Connection, item: Cid) -> list[StoredRecord]:
    """List the comments on an item that a new reader may get, apart from recognised words."""
    rows = db.execute(
        f"SELECT {COLUMNS} FROM record WHERE item = ? AND kind = 'comment' AND NOT past AND understood"
        f" AND mark IS NOT '{RECOGNISED_MARK}' AND {may_become_past_sql()}",
        (item,),
    )
    return [stored_from_row(row) for row in rows]
