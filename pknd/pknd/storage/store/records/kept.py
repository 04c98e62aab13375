"""Copies of the records that an erasure deletes, until the user's words are safe (SPEC, Pages, Kept words).

The deleting transaction cannot read or sign texts. So it copies the records, and holds on to their blocks.
"""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Collection, Mapping, Sequence

from pkn_protocol.control.sign_offs import READ
from pkn_protocol.pages.history import authors_of, body_of, mergeable_type
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.drops import read_drop
from pkn_protocol.records.hidden import KIND as HIDDEN
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.rosters import name_in
from pkn_protocol.values import value_class
from pknd.storage.store.contents.blocks import is_complete, set_complete
from pknd.storage.store.engine.erasure import erasure_needed
from pknd.storage.store.records.admins import has_admin_right
from pknd.storage.store.records.fields import (
    NAMED_IDS,
)
from pknd.storage.store.records.lookup import COLUMNS, ITEM_KIND_LIST, StoredRecord, decoded, get, held_of_row
from pknd.storage.store.records.recognised import NO_PART
from pknd.storage.store.records.removal import drop_unused_blocks
from pknd.storage.store.records.seen import unseen_versions
from pknd.storage.store.records.sign_offs import sign_offs_on
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.versions import refresh_stale
from pknd.storage.store.settings import OWNER

_WRITTEN = f"{ITEM_KIND_LIST}, 'comment', 'share'"
"""SQL for the kinds of records in which a person writes words."""


@value_class
class Saved:
    """A copied record. `cause` is the retraction or drop that deleted it, if one did."""

    record: Record
    cause: Cid | None
    is_current: bool
    has_content: bool
    borrowed: tuple[int, ...] | None
    """The numbers of the lines that are not the user's, if the versions that showed this are erased."""


def save_before_retraction(db: sqlite3.Connection, retraction: Record, *, is_by_owner: bool) -> None:
    """Copy an item if a retraction is about to delete words that the user did not mean to delete."""
    me, item = OWNER.get(db), retraction.item_id
    if me != retraction.author and not is_by_owner:
        return
    own = _held(db, item, _WRITTEN, me)
    if me == retraction.author:
        unseen = unseen_versions(retraction, [one.record for one in own if one.record.is_item])
        lost = [one for one in own if one.record.id in unseen]
    else:
        lost = [
            one for one in (*own, *_cowritten(db, item, me)) if name_in(one.record.audience or "") is not None
        ]
    if lost:
        _save(db, retraction, lost, with_versions=any(one.record.is_item for one in lost))


def save_signatures(db: sqlite3.Connection, cause: Record, rows: Collection[int]) -> None:
    """Copy the signed texts among `rows` that a writer deletes, if the user asked for or approved any.

    Only the deleting machine spares signed texts, and it may lack the signatures or run an old release.
    """
    me, item = OWNER.get(db), cause.item_id
    if name_in(cause.audience or "") is None or cause.author == me or has_admin_right(db, cause):
        return
    said = [one for one in sign_offs_on(db, item) if one.record.audience == cause.audience]
    if not any(one.mark != READ and one.record.author == me for one in said):
        return
    for one in said:
        base = [held for cid in one.base if (held := get(db, cid)) and held.record.item_id == item]
        if not any(held.rowid in rows for held in base):
            continue
        for record in (cause, one.record, *(held.record for held in base)):
            db.execute(
                "INSERT OR IGNORE INTO kept_record (id, item, block, current) VALUES (?, ?, ?, 0)",
                (record.id, item, record.block),
            )
        db.execute("UPDATE kept_record SET current = 1 WHERE id = ?", (one.record.id,))
        db.executemany(
            "INSERT OR IGNORE INTO kept_block SELECT cid, ? FROM block_use WHERE record = ?",
            [(held.record.id, held.rowid) for held in base if is_complete(db, held.rowid)],
        )


def save_before_drop(db: sqlite3.Connection, drop: Record, rows: Collection[int]) -> None:
    """Copy an item if a drop in a circle deletes the user's records, or versions that these replace.

    After that, nothing else could tell the user's lines from those that a version took over.
    """
    if name_in(drop.audience or "") is None:
        return
    me = OWNER.get(db)
    own = [*_held(db, drop.item_id, _WRITTEN, me), *_cowritten(db, drop.item_id, me)]
    # An ending also deletes what its author wrote on another machine, and has never seen.
    ends = read_drop(drop).ended is not None
    lost = [
        one for one in own if one.rowid in rows and (drop.author != me or (ends and one.record.by != drop.by))
    ]
    is_based = any(
        one.record.is_item
        and one.rowid not in rows
        and not set(one.record.replaces).isdisjoint(drop.replaces)
        for one in own
    )
    if lost or is_based:
        _save(db, drop, lost, with_versions=is_based or any(one.record.is_item for one in lost))


def can_keep(db: sqlite3.Connection) -> bool:
    """Tell whether a database has the tables. Backups and repairs also read older ones."""
    return db.execute("SELECT 1 FROM pragma_table_info('kept_record')").fetchone() is not None


def _save(
    db: sqlite3.Connection, cause: Record, lost: Sequence[StoredRecord], *, with_versions: bool
) -> None:
    item, me = cause.item_id, OWNER.get(db)
    refresh_stale(db)
    readable, deleted = state_of(db, item).readable_versions, {one.rowid for one in lost}
    copied = {cid for (cid,) in db.execute("SELECT id FROM kept_record WHERE item = ?", (item,))}
    others = _held(db, item, f"{ITEM_KIND_LIST}, '{DROP}'") if with_versions else []
    for one in (*lost, *_held(db, item, f"'{HIDDEN}'", me), *others):
        record = one.record
        db.execute(
            "INSERT INTO kept_record VALUES (?, ?, ?, ?, ?,"
            " (SELECT numbers FROM borrowed_lines WHERE record = ?))"
            " ON CONFLICT (id) DO UPDATE"
            " SET cause = coalesce(cause, excluded.cause), current = excluded.current",
            (
                record.id,
                item,
                record.block,
                cause.id if one.rowid in deleted else None,
                record.id in readable if record.is_item else one.shown,
                one.rowid,
            ),
        )
        is_needed = record.is_item and (
            one.rowid in deleted or (record.id not in copied and mergeable_type(record))
        )
        if is_needed and is_complete(db, one.rowid):
            db.execute(
                "INSERT OR IGNORE INTO kept_block SELECT cid, ? FROM block_use WHERE record = ?",
                (record.id, one.rowid),
            )
    db.execute(
        "INSERT OR IGNORE INTO kept_record VALUES (?, ?, ?, NULL, 0, NULL)", (cause.id, item, cause.block)
    )


def _held(db: sqlite3.Connection, item: Cid, kinds: str, author: bytes | None = None) -> list[StoredRecord]:
    rows = db.execute(
        f"SELECT {COLUMNS} FROM record WHERE item = ? AND +kind IN ({kinds}) AND coalesce(author = ?, 1)"  # noqa: S608
        f" AND (understood OR kind <> '{DROP}') AND {NO_PART}",
        (item, author),
    )
    return [held_of_row(row) for row in rows]


def _cowritten(db: sqlite3.Connection, item: Cid, me: bytes | None) -> list[StoredRecord]:
    """List others' versions that name the user as a co-writer, or inherited the user's lines."""
    rows = db.execute(
        f"SELECT {COLUMNS}, rowid IN (SELECT record FROM borrowed_lines) AS is_heir"  # noqa: S608
        " FROM record WHERE item = ?1 AND +understood AND +author <> ?2"
        f" AND (is_heir OR +kind = 'page' AND ?2 IN {NAMED_IDS})",
        (item, me),
    )
    found = ((held_of_row(row[:-1]), row[-1]) for row in rows)
    return [one for one, is_heir in found if is_heir or me in authors_of(one.record)]


def saved_items(db: sqlite3.Connection) -> list[Cid]:
    return [Cid(item) for (item,) in db.execute("SELECT DISTINCT item FROM kept_record")]


def has_losses(db: sqlite3.Connection) -> bool:
    """Tell whether any saved record is a deleted one of the user."""
    return db.execute("SELECT 1 FROM kept_record WHERE cause IS NOT NULL LIMIT 1").fetchone() is not None


def saved_records(db: sqlite3.Connection, item: Cid) -> list[Saved]:
    """Read the copies of one item's records, oldest first."""
    rows = db.execute(
        "SELECT block, cause, current, EXISTS (SELECT 1 FROM kept_block WHERE version = id), borrowed"
        " FROM kept_record WHERE item = ?",
        (item,),
    )
    found = [
        Saved(decoded(block), cause, bool(current), bool(is_there), numbers and tuple(json.loads(numbers)))
        for block, cause, current, is_there, numbers in rows
    ]
    return sorted(found, key=lambda one: (one.record.time, one.record.id))


def hand_over_content(db: sqlite3.Connection, version: Record, copy: Record) -> None:
    """Give a deleted version's blocks to a stored copy with the same payload."""
    if body_of(version).payload is None:
        return
    [row] = db.execute("SELECT rowid FROM record WHERE id = ?", (copy.id,)).fetchone()
    db.execute(
        "INSERT OR IGNORE INTO block_use (cid, record) SELECT cid, ? FROM kept_block WHERE version = ?",
        (row, version.id),
    )
    set_complete(db, row)


def forget_saved(db: sqlite3.Connection, item: Cid, borrowed: Mapping[Cid, Sequence[int]]) -> None:
    """Erase the copies of an item's records. `borrowed` has line numbers of the remaining versions."""
    db.executemany(
        "INSERT OR REPLACE INTO borrowed_lines SELECT rowid, ? FROM record WHERE id = ?",
        [(json.dumps(numbers), version) for version, numbers in borrowed.items()],
    )
    blocks = db.execute(
        "DELETE FROM kept_block WHERE version IN (SELECT id FROM kept_record WHERE item = ?) RETURNING cid",
        (item,),
    ).fetchall()
    db.execute("DELETE FROM kept_record WHERE item = ?", (item,))
    drop_unused_blocks(db, {cid for (cid,) in blocks})
    erasure_needed(db)
