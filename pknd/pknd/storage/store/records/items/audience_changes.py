"""Index of the items that replace earlier ones after an audience change (SPEC, Records, Moved items)."""

import sqlite3
from collections.abc import Iterable, Sequence
from itertools import islice

from pkn_protocol.pages.history import is_bare_claim
from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.limits import EARLIER_ITEMS
from pkn_protocol.records.model import Item, Record
from pknd.storage.store.records.admins import has_admin_right
from pknd.storage.store.records.items.distinct_versions import distinct_rows_sql
from pknd.storage.store.rows import insert_rows, select_from_values
from pknd.storage.store.settings import OWNER_SQL, WITHDRAWN_ITEM

_REPLACEMENT_CLAIMS_SQL = (
    "moved CROSS JOIN record ON record.rowid = moved.record WHERE record.shown AND record.item <> old"
)
"""SQL for the versions that claim to replace an earlier item, whose id is in the column `old`."""
_MAX_CHAIN_LENGTH = 16
"""Limit on the items that are visited when following a chain of replacements from an old id.

Peers can make such chains of any length.
"""


def index_audience_changes(db: sqlite3.Connection, items: Sequence[tuple[int, Item]]) -> None:
    """Index which earlier items each version claims to replace. `items` has (rowid, body) pairs."""
    if rows := [(old_item, row) for row, item in items for old_item in item.was]:
        insert_rows(db, "INSERT INTO moved (old, record)", 2, rows, suffix="ON CONFLICT DO NOTHING")
        for old_item, _ in rows:
            transfer_source_files(db, old_item)
        for row in {row for _, row in rows}:
            _advance_source_files(db, row)


def _advance_source_files(db: sqlite3.Connection, row: int) -> None:
    """Let a version that only claims a duplicate count as its file's version, since it is no edit."""
    blocks = db.execute(
        "SELECT DISTINCT new.block, old.block FROM record AS new CROSS JOIN source ON source.item = new.item"
        " CROSS JOIN record AS old ON old.id = source.record"
        " WHERE new.rowid = ? AND new.shown AND old.shown AND new.author = old.author",
        (row,),
    )
    for new_block, old_block in blocks.fetchall():
        new, old = decode_record(new_block), decode_record(old_block)
        if is_bare_claim(old, new):
            query = "UPDATE source SET record = ? WHERE item = ? AND record = ?"
            db.execute(query, (new.id, new.item_id, old.id))


def replacement_of(db: sqlite3.Connection, old: Cid) -> Cid | None:
    """Return the item that has replaced an old item, or None.

    An item with a current version has not moved.
    """
    successors = successor_items(db, old)
    return successors[0] if successors and not has_head(db, old) else None


def replacement_or_trashed(db: sqlite3.Connection, old: Cid) -> Cid | None:
    """Return the item that has replaced an old item, even if the replacement is now in the trash.

    `replacement_of` returns None in that case, which makes the trashed item seem erased.
    """
    successors, visited = _follow_moves(db, old)
    if not successors and visited[1:]:
        query = "SELECT 1 FROM item_state WHERE item = ? AND trashed NOT NULL"
        successors = [item for item in visited if db.execute(query, (item,)).fetchone()]
    return successors[0] if successors and successors[0] != old and not has_head(db, old) else None


def current_item_id(db: sqlite3.Connection, item: Cid) -> Cid:
    """Return the id that an item has after all its audience changes, even if it is now in the trash."""
    return replacement_or_trashed(db, item) or item


def current_item_ids(db: sqlite3.Connection, items: Iterable[Cid]) -> dict[Cid, Cid]:
    """Map each id to its `current_item_id`. One query first finds the few ids that may have moved."""
    identity_mapping = {item: item for item in items}
    query = "SELECT column1 FROM found WHERE EXISTS (SELECT 1 FROM moved WHERE old = column1)"
    return identity_mapping | {
        old_item: current_item_id(db, old_item)
        for (old_item,) in select_from_values(db, query, [(item,) for item in identity_mapping])
    }


def replacement_in_range(db: sqlite3.Connection, low: bytes, high: bytes) -> Cid | None:
    """Return the replacement of the old item whose id lies between `low` and `high`.

    The id of a retracted version also finds that version's item. Return None unless exactly one replacement
    is found.
    """
    rows = db.execute(
        "SELECT old FROM moved WHERE old BETWEEN ?1 AND ?2 UNION SELECT item FROM retracted_record"
        " CROSS JOIN retracted USING (retraction) WHERE id BETWEEN ?1 AND ?2",
        (low, high),
    )
    replacements = {new for (old,) in rows.fetchall() if (new := replacement_or_trashed(db, old))}
    return replacements.pop() if len(replacements) == 1 else None


def successor_items(db: sqlite3.Connection, old: Cid) -> list[Cid]:
    """List the current items that replace an old item, newest first.

    Only claims by the old item's owner, or by an admin of its circle, count.
    """
    return _follow_moves(db, old)[0]


def _follow_moves(db: sqlite3.Connection, old: Cid) -> tuple[list[Cid], list[Cid]]:
    """Follow the chain of an item's replacements, and return two lists.

    The first list has the replacements that have a current version. The second has `old`, and the items
    passed on the way that have no current version.
    """
    successors = list[Cid]()
    visited = [old]
    for earlier_item in islice(visited, _MAX_CHAIN_LENGTH):
        replacement_claims = db.execute(
            f"SELECT item, author FROM {_REPLACEMENT_CLAIMS_SQL} AND old = ?"  # noqa: S608
            " GROUP BY item, author ORDER BY min(time) DESC, item",
            (earlier_item,),
        ).fetchall()
        owner = _find_owner(db, earlier_item) if replacement_claims else None
        for item, author in replacement_claims:
            if item not in visited and (author == owner or _is_admin_of(db, earlier_item, author)):
                # An admin's claim on a still earlier item may be invalid, so follow the items in between.
                (successors if has_head(db, item) else visited).append(item)
        if successors:
            break
    return list(dict.fromkeys(successors)), visited


def is_private_now(db: sqlite3.Connection, old: Cid) -> bool:
    """Tell whether a private item has taken an item's place."""
    query = "SELECT 1 FROM record WHERE item = ? AND head AND audience = 'private'"
    return any(db.execute(query, (item,)).fetchone() for item in successor_items(db, old))


def earlier_items(db: sqlite3.Connection, item: Cid) -> list[Cid]:
    """List all the old ids that an item has replaced, also while it is in the trash."""
    found = [old for old in _claimed_ids(db, item) if replacement_or_trashed(db, old) == item]
    # A version names only so many ids, and these name the rest.
    for later in found if len(found) >= EARLIER_ITEMS else ():
        found += [
            old
            for old in _claimed_ids(db, later)
            if old != item and old not in found and _is_ended_by_same_owner(db, old, later, item)
        ]
    return found


def _claimed_ids(db: sqlite3.Connection, item: Cid) -> list[Cid]:
    query = f"SELECT DISTINCT old FROM moved WHERE record IN ({distinct_rows_sql('?1')})"  # noqa: S608
    return [old for (old,) in db.execute(query, (item,)).fetchall()]


def _is_ended_by_same_owner(db: sqlite3.Connection, old: Cid, later: Cid, item: Cid) -> bool:
    """Tell whether `later` may claim an old id, which no other item than `item` has replaced."""
    owner = _find_owner(db, old)
    is_ended = not has_head(db, old) and replacement_or_trashed(db, old) in (None, item)
    return is_ended and owner is not None and owner == _find_owner(db, later)


def has_head(db: sqlite3.Connection, item: Cid) -> bool:
    return db.execute("SELECT 1 FROM record WHERE item = ? AND head LIMIT 1", (item,)).fetchone() is not None


def redirect_notice_of(db: sqlite3.Connection, item: Cid) -> Record | None:
    """Find the redirect notice that an audience change left in an old item."""
    if has_head(db, item):
        return None
    query = "SELECT block FROM record WHERE item = ? AND +shown AND is_notice ORDER BY time DESC LIMIT 1"
    row = db.execute(query, (item,)).fetchone()
    return None if row is None else decode_record(row[0])


def notices_signed_by(db: sqlite3.Connection, device: bytes) -> list[Cid]:
    rows = db.execute(
        "SELECT id FROM record INDEXED BY record_notice WHERE is_notice AND signer = ?", (device,)
    )
    return [Cid(cid) for (cid,) in rows]


def retractions_of(db: sqlite3.Connection, item: Cid) -> list[Record]:
    rows = db.execute("SELECT block FROM record WHERE item = ? AND +kind = 'retraction'", (item,))
    return [decode_record(block) for (block,) in rows]


def live_items_with_notice(db: sqlite3.Connection, owner: bytes) -> list[Cid]:
    """List a person's items that have a current version, although a notice says that they have moved."""
    rows = db.execute(
        "SELECT DISTINCT item FROM record INDEXED BY record_notice CROSS JOIN item_state USING (item)"
        " WHERE is_notice AND live AND owner = ?",
        (owner,),
    )
    return [Cid(item) for (item,) in rows]


def restored_original(db: sqlite3.Connection, item: Cid) -> Cid | None:
    """Return the item that had moved to `item`, if that move was undone."""
    row = db.execute(
        "SELECT record.item FROM link CROSS JOIN record ON record.rowid = link.record"
        " CROSS JOIN item_state ON item_state.item = record.item"
        " WHERE target IN (?1, substr(?1, 5, 8)) AND +is_notice AND +record.shown AND live"
        " AND record.author = item_state.owner"
        " AND record.author IN (SELECT author FROM retracted WHERE item = ?1 AND owner)",
        (item,),
    ).fetchone()
    return None if row is None else Cid(row[0])


def unchecked_notices(db: sqlite3.Connection) -> list[Cid]:
    """List the redirect notices from other devices that this device has yet to check.

    Such a notice may have been written without knowledge of an edit that was made on this device.
    """
    return [
        cid
        for (cid,) in db.execute("SELECT id FROM unchecked_notice CROSS JOIN record ON record.rowid = record")
    ]


def check_notices_again(db: sqlite3.Connection, item: Cid) -> None:
    db.execute(
        "INSERT OR IGNORE INTO unchecked_notice SELECT rowid FROM record WHERE item = ? AND is_notice",
        (item,),
    )


def mark_notice_checked(db: sqlite3.Connection, notice: Cid) -> None:
    db.execute(
        "DELETE FROM unchecked_notice WHERE record = (SELECT rowid FROM record WHERE id = ?)", (notice,)
    )


def transfer_source_files(db: sqlite3.Connection, old: Cid) -> None:
    """Make the files from which an old item was imported belong to the item's replacement.

    This also applies if another machine changed the audience. An item that a mark has parted from its file
    keeps its row beside the file's new item, so that it can return.
    """
    query = "SELECT 1 FROM source WHERE item = ?"
    if db.execute(query, (old,)).fetchone() and (new := replacement_of(db, old)):
        is_marked = db.execute(f"{query} AND cause = 'marked'", (old,)).fetchone()
        if is_marked and db.execute(query, (new,)).fetchone():
            return
        db.execute(
            "UPDATE source SET item = ?, record = ? WHERE item = ?", (new, first_stored_version(db, new), old)
        )
        # A notice stays behind only if no reader lost the item.
        if is_withdrawn(db, old) or redirect_notice_of(db, old) is None:
            WITHDRAWN_ITEM.of(new).put(db, b"")


def is_withdrawn(db: sqlite3.Connection, item: Cid) -> bool:
    """Tell whether an imported file's item lost readers because its audience was changed by hand.

    An audience change that an import made does not count.
    """
    return WITHDRAWN_ITEM.of(item).exists(db)


def first_stored_version(db: sqlite3.Connection, new: Cid) -> Cid:
    """Return the earliest stored version of an item that has replaced another item."""
    [version] = db.execute(
        "SELECT id FROM record CROSS JOIN moved ON moved.record = record.rowid"
        " WHERE item = ? AND shown ORDER BY id <> item, time LIMIT 1",
        (new,),
    ).fetchone()
    return Cid(version)


def restore_source_files(db: sqlite3.Connection, item: Cid, version: Record) -> None:
    """Make the files from which `item` was imported belong to an earlier item again.

    `version` is a version of the earlier item. The files then count as changed since their import.
    """
    db.execute(
        "UPDATE source SET item = ?, record = ?, digest = x'' WHERE item = ?",
        (version.item_id, version.id, item),
    )


def _is_admin_of(db: sqlite3.Connection, item: Cid, person: bytes) -> bool:
    """Tell whether a person is an admin of an item's circle, or wrote the item's last version as an admin."""
    row = db.execute(
        "SELECT lists IS NULL, iif(record.author = ?2, block, NULL) FROM item_state"
        " CROSS JOIN admin ON admin.circle = item_state.circle AND admin.author = ?2"
        " CROSS JOIN record ON record.rowid = item_state.record WHERE item_state.item = ?1",
        (item, person),
    ).fetchone()
    return row is not None and bool(row[0] or (row[1] and has_admin_right(db, decode_record(row[1]))))


def _find_owner(db: sqlite3.Connection, item: Cid) -> bytes | None:
    """Find the owner of an old item, or return None if the owner is unknown.

    The owner has the right to declare, in a version's field `was`, that a new item replaces the old item.
    """
    proven_owner_row = db.execute(
        "SELECT author FROM record WHERE id = ?1"  # noqa: S608
        " UNION ALL SELECT author FROM retracted WHERE item = ?1 AND owner"
        f" UNION ALL SELECT author FROM {_REPLACEMENT_CLAIMS_SQL} AND old = ?1 AND author = {OWNER_SQL}",
        (item,),
    ).fetchone()
    if proven_owner_row is not None:
        return bytes(proven_owner_row[0])
    if (notice := redirect_notice_of(db, item)) is not None:
        return notice.author
    # New readers never had the item, and anybody can name an id. So the claim must be the only one,
    # and must not put anything into a text that its author did not write on.
    claiming_author_rows = db.execute(
        f"SELECT DISTINCT author FROM {_REPLACEMENT_CLAIMS_SQL} AND old = ?1"  # noqa: S608
        " AND (author IN (SELECT author FROM near) OR instr(audience, '/')) AND NOT EXISTS"
        " (SELECT 1 FROM link CROSS JOIN record AS text ON text.rowid = link.record"
        "  WHERE target IN (?1, substr(?1, 5, 8)) AND text.head AND NOT EXISTS (SELECT 1 FROM record AS own"
        "   WHERE own.item = text.item AND +own.author = record.author AND own.shown"
        "   AND +own.kind IN (text.kind, 'page')))",
        (item,),
    ).fetchall()
    return claiming_author_rows[0][0] if len(claiming_author_rows) == 1 else None
