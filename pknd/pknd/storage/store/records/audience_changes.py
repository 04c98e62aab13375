"""Index of the items that replace earlier ones after an audience change (SPEC, Records, Moved items)."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Sequence
from itertools import islice

from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item, Record
from pknd.storage.store.records.admins import has_admin_right
from pknd.storage.store.records.distinct import distinct_rows
from pknd.storage.store.rows import insert_rows, select_found
from pknd.storage.store.settings import OWNER_SQL, WITHDRAWN_ITEM

_CLAIMS = "moved CROSS JOIN record ON record.rowid = moved.record WHERE record.shown AND record.item <> old"
_MAX_CHAIN_LENGTH = 16
"""Limit on the items without a head through which an old id leads on. Peers can make chains of any length."""


def index_audience_changes(db: sqlite3.Connection, items: Sequence[tuple[int, Item]]) -> None:
    """Note the earlier items that some versions name, each with its row."""
    if rows := [(old, row) for row, item in items for old in item.was]:
        insert_rows(db, "INSERT INTO moved (old, record)", 2, rows, then="ON CONFLICT DO NOTHING")
        for old, _ in rows:
            hand_over_files(db, old)


def new_item_of(db: sqlite3.Connection, old: Cid) -> Cid | None:
    """Find the item that an id means now. An item with a current version stays where it is."""
    found = later_items(db, old)
    return found[0] if found and not has_head(db, old) else None


def shown_item_of(db: sqlite3.Connection, old: Cid) -> Cid | None:
    """Like `new_item_of`, but also find an item that lies in the trash, so that it does not seem erased."""
    found, passed = _successors(db, old)
    if not found and passed[1:]:
        query = "SELECT 1 FROM item_state WHERE item = ? AND trashed NOT NULL"
        found = [item for item in passed if db.execute(query, (item,)).fetchone()]
    return found[0] if found and found[0] != old and not has_head(db, old) else None


def present_id(db: sqlite3.Connection, item: Cid) -> Cid:
    """Follow an item's moves, also into the trash."""
    return shown_item_of(db, item) or item


def present_ids(db: sqlite3.Connection, items: Iterable[Cid]) -> dict[Cid, Cid]:
    """Map ids to their `present_id`. Few are named by a later item, and one query finds those."""
    found = {item: item for item in items}
    named = "SELECT column1 FROM found WHERE EXISTS (SELECT 1 FROM moved WHERE old = column1)"
    return found | {old: present_id(db, old) for (old,) in select_found(db, named, [(one,) for one in found])}


def new_item_within(db: sqlite3.Connection, low: bytes, high: bytes) -> Cid | None:
    """Find the replacement of the one item in a range of ids. A retracted version stands for its item."""
    rows = db.execute(
        "SELECT old FROM moved WHERE old BETWEEN ?1 AND ?2 UNION SELECT item FROM retracted_record"
        " CROSS JOIN retracted USING (retraction) WHERE id BETWEEN ?1 AND ?2",
        (low, high),
    )
    found = {new for (old,) in rows.fetchall() if (new := shown_item_of(db, old))}
    return found.pop() if len(found) == 1 else None


def later_items(db: sqlite3.Connection, old: Cid) -> list[Cid]:
    """List the current items in which an item's owner, or an admin of its circle, names it. Newest first."""
    return _successors(db, old)[0]


def _successors(db: sqlite3.Connection, old: Cid) -> tuple[list[Cid], list[Cid]]:
    """Follow an item's moves. Return the current items, and the passed ones from `old` on."""
    found, passed = list[Cid](), [old]
    for earlier in islice(passed, _MAX_CHAIN_LENGTH):
        claims = db.execute(
            f"SELECT item, author FROM {_CLAIMS} AND old = ?"  # noqa: S608
            " GROUP BY item, author ORDER BY min(time) DESC, item",
            (earlier,),
        ).fetchall()
        owner = _owner(db, earlier) if claims else None
        for item, author in claims:
            if item not in passed and (author == owner or _is_admin_of(db, earlier, author)):
                # An admin's claim on a still earlier item may not count, so the items between lead on.
                (found if has_head(db, item) else passed).append(item)
        if found:
            break
    return list(dict.fromkeys(found)), passed


def is_private_now(db: sqlite3.Connection, old: Cid) -> bool:
    """Tell whether a private item has taken an item's place."""
    query = "SELECT 1 FROM record WHERE item = ? AND head AND audience = 'private'"
    return any(db.execute(query, (item,)).fetchone() for item in later_items(db, old))


def earlier_items(db: sqlite3.Connection, item: Cid) -> list[Cid]:
    """List the ids that lead to an item, also while it lies in the trash."""
    rows = db.execute(f"SELECT DISTINCT old FROM moved WHERE record IN ({distinct_rows('?1')})", (item,))  # noqa: S608
    return [old for (old,) in rows.fetchall() if shown_item_of(db, old) == item]


def has_head(db: sqlite3.Connection, item: Cid) -> bool:
    return db.execute("SELECT 1 FROM record WHERE item = ? AND head LIMIT 1", (item,)).fetchone() is not None


def notice_of(db: sqlite3.Connection, item: Cid) -> Record | None:
    """Find the redirect notice that an audience change left in an old item."""
    if has_head(db, item):
        return None
    query = "SELECT block FROM record WHERE item = ? AND +shown AND is_notice ORDER BY time DESC LIMIT 1"
    row = db.execute(query, (item,)).fetchone()
    return None if row is None else decode_record(row[0])


def unchecked_notices(db: sqlite3.Connection) -> list[Cid]:
    """List the notices that may have missed an edit of this machine."""
    return [
        cid
        for (cid,) in db.execute("SELECT id FROM unchecked_notice CROSS JOIN record ON record.rowid = record")
    ]


def forget_notice(db: sqlite3.Connection, notice: Cid) -> None:
    db.execute(
        "DELETE FROM unchecked_notice WHERE record = (SELECT rowid FROM record WHERE id = ?)", (notice,)
    )


def hand_over_files(db: sqlite3.Connection, old: Cid) -> None:
    """Point an old item's source files at its replacement, whichever machine changed the audience."""
    if db.execute("SELECT 1 FROM source WHERE item = ?", (old,)).fetchone() and (new := new_item_of(db, old)):
        db.execute("UPDATE source SET item = ?, record = ? WHERE item = ?", (new, first_held(db, new), old))
        # A notice stays behind only if no reader lost the item.
        if is_withdrawn(db, old) or notice_of(db, old) is None:
            WITHDRAWN_ITEM.of(new).put(db, b"")


def is_withdrawn(db: sqlite3.Connection, item: Cid) -> bool:
    """Tell whether a file's item was taken from its earlier readers by hand, and not by an import."""
    return WITHDRAWN_ITEM.of(item).exists(db)


def first_held(db: sqlite3.Connection, new: Cid) -> Cid:
    """Find the earliest held version of an item that took another's place."""
    [version] = db.execute(
        "SELECT id FROM record CROSS JOIN moved ON moved.record = record.rowid"
        " WHERE item = ? AND shown ORDER BY id <> item, time LIMIT 1",
        (new,),
    ).fetchone()
    return Cid(version)


def return_files(db: sqlite3.Connection, item: Cid, version: Record) -> None:
    """Give an item's files back to a version of the earlier item. They count as changed."""
    db.execute(
        "UPDATE source SET item = ?, record = ?, digest = x'' WHERE item = ?",
        (version.item_id, version.id, item),
    )


def _is_admin_of(db: sqlite3.Connection, item: Cid, person: bytes) -> bool:
    """Tell whether a person is an admin of an item's circle, or wrote its last version as one."""
    row = db.execute(
        "SELECT lists IS NULL, iif(record.author = ?2, block, NULL) FROM item_state"
        " CROSS JOIN admin ON admin.circle = item_state.circle AND admin.author = ?2"
        " CROSS JOIN record ON record.rowid = item_state.record WHERE item_state.item = ?1",
        (item, person),
    ).fetchone()
    return row is not None and bool(row[0] or (row[1] and has_admin_right(db, decode_record(row[1]))))


def _owner(db: sqlite3.Connection, item: Cid) -> bytes | None:
    """Find the owner of an item, whose `was` counts for it."""
    proven = db.execute(
        "SELECT author FROM record WHERE id = ?1"  # noqa: S608
        " UNION ALL SELECT author FROM retracted WHERE item = ?1 AND owner"
        f" UNION ALL SELECT author FROM {_CLAIMS} AND old = ?1 AND author = {OWNER_SQL}",
        (item,),
    ).fetchone()
    if proven is not None:
        return bytes(proven[0])
    if (notice := notice_of(db, item)) is not None:
        return notice.author
    # New readers never had the item, and anybody can name an id. So the claim must be the only one,
    # and must not put anything into a text that its author did not write on.
    claims = db.execute(
        f"SELECT DISTINCT author FROM {_CLAIMS} AND old = ?1"  # noqa: S608
        " AND (author IN (SELECT author FROM near) OR instr(audience, '/')) AND NOT EXISTS"
        " (SELECT 1 FROM link CROSS JOIN record AS text ON text.rowid = link.record"
        "  WHERE target IN (?1, substr(?1, 5, 8)) AND text.head AND NOT EXISTS (SELECT 1 FROM record AS own"
        "   WHERE own.item = text.item AND +own.author = record.author AND own.shown"
        "   AND +own.kind IN (text.kind, 'page')))",
        (item,),
    ).fetchall()
    return claims[0][0] if len(claims) == 1 else None
