"""Index of links between items, in both directions."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Sequence

from pkn_protocol.records.ids import Cid, ShortId, short_id, short_id_range
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.targets import ITSELF, NOWHERE, unpack_targets
from pknd.storage.store.records.audience_changes import new_item_within, present_id, present_ids
from pknd.storage.store.records.distinct import distinct_records, distinct_rows
from pknd.storage.store.rows import insert_rows, select_found

_NAMES = (
    "SELECT substr(?1, 5, 8) AS name, author, id = item AS is_proven"  # noqa: S608
    f" FROM {distinct_records('?1')} AND shown"
    " UNION SELECT handle, author, 0 FROM handle CROSS JOIN record ON handle.record = record.rowid"
    f" WHERE handle.record IN ({distinct_rows('?1')}) AND shown"
)
LINKING = (
    "record.rowid IN (SELECT link.record FROM link WHERE target = ?1"  # noqa: S608
    f" UNION SELECT link.record FROM ({_NAMES}) AS named CROSS JOIN link ON target = name"
    " CROSS JOIN record AS linking ON linking.rowid = link.record"
    " WHERE is_proven OR named.author IN"
    f" (SELECT author FROM {distinct_records('linking.item')} AND shown AND kind IN (linking.kind, 'page')))"
)
"""SQL for the records that link to the item ?1: by its id, its short id or its handle."""


def index_links(db: sqlite3.Connection, items: Sequence[tuple[int, Item]]) -> None:
    """Note the links and handles of items, each with its row."""
    rows = [(target, row) for row, item in items for target in (*item.links, *_further(item))]
    insert_rows(db, "INSERT INTO link (target, record)", 2, rows, then="ON CONFLICT DO NOTHING")
    index_handles(db, items)


def index_handles(db: sqlite3.Connection, items: Sequence[tuple[int, Item]]) -> None:
    if handles := [(row, item.handle) for row, item in items if item.handle is not None]:
        insert_rows(db, "INSERT INTO handle (record, handle)", 2, handles, then="ON CONFLICT DO NOTHING")


def linked_ids(db: sqlite3.Connection, record: Record) -> tuple[Cid, ...]:
    """List the items that a record links to: its `links`, and the other `targets` that are held."""
    if not isinstance(item := record.body, Item):
        return ()
    further = _further(item)
    stated, found = present_ids(db, item.links), target_items(db, record, further)
    return tuple(dict.fromkeys((*stated.values(), *filter(None, map(found.get, further)))))


def linking_items(db: sqlite3.Connection, item: Cid) -> dict[Cid, bool]:
    """Find the items that have ever linked to an item, each with whether a current version does."""
    query = f"SELECT record.item, max(head) FROM record NOT INDEXED WHERE {LINKING} GROUP BY 1"  # noqa: S608
    return {Cid(other): bool(is_current) for other, is_current in db.execute(query, (item,))}


def target_items(db: sqlite3.Connection, record: Record, targets: Iterable[bytes]) -> dict[bytes, Cid]:
    """Find the items that short ids or handles in a record's table mean."""
    ranges = {one: short_id_range(ShortId(one)) for one in targets if one not in (NOWHERE, ITSELF)}
    found: dict[bytes, Cid] = {}
    for cid in record.body.links if isinstance(record.body, Item) else ():
        if (ends := ranges.get(short_id(cid))) and ends[0] <= cid <= ends[1]:
            found.setdefault(short_id(cid), cid)
    firsts = select_found(
        db,
        "SELECT item FROM found CROSS JOIN record ON id BETWEEN column1 AND column2"
        " WHERE +id = +item AND +shown",
        [ends for one, ends in ranges.items() if one not in found],
    )
    for (item,) in firsts:
        found.setdefault(short_id(item), item)
    present = present_ids(db, found.values())
    others = {one: item for one in ranges.keys() - found.keys() if (item := _other_item(db, record, one))}
    return {ITSELF: record.item_id} | {one: present[item] for one, item in found.items()} | others


def _other_item(db: sqlite3.Connection, record: Record, target: bytes) -> Cid | None:
    """Find the item of a handle, or of a short id whose first version is not held."""
    low, high = short_id_range(ShortId(target))
    # Anybody can copy a handle, or sign a later version of an item whose id they made up.
    row = db.execute(
        "SELECT item FROM record NOT INDEXED WHERE rowid IN (SELECT record FROM handle WHERE handle = ?1"  # noqa: S608
        " UNION SELECT record FROM version WHERE item BETWEEN ?2 AND ?3 AND is_distinct)"
        f" AND shown AND author IN (SELECT author FROM {distinct_records('?4')}"
        " AND shown AND kind IN (?5, 'page'))"
        " ORDER BY author <> ?6, author IS NOT (SELECT author FROM record WHERE id = ?4), time, id"
        " LIMIT 1",
        (target, low, high, record.item_id, record.kind, record.author),
    ).fetchone()
    return new_item_within(db, low, high) if row is None else present_id(db, row[0])


def _further(item: Item) -> list[bytes]:
    if not item.targets:
        return []
    known = {ITSELF, NOWHERE, *map(short_id, item.links)}
    return [target for target in dict.fromkeys(unpack_targets(item.targets).values()) if target not in known]
