"""Temporary copies of the records that an erasure deletes, so that the user's own text can be saved.

The transaction that deletes the records cannot read or sign texts. So that transaction copies the records and
keeps their content blocks, and the user's text is saved later. See SPEC, Pages, Rescued words.
"""

import json
import sqlite3
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager

from pkn_protocol.control.sign_offs import READ
from pkn_protocol.pages.history import authors_of, body_of, mergeable_type
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.drops import read_drop
from pkn_protocol.records.hidden import KIND as HIDDEN
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.referrals import is_automatic, is_enclosure, is_kept_note, referral_in
from pkn_protocol.records.rosters import name_in
from pkn_protocol.values import value_class
from pknd.storage.store.contents.blocks import is_complete, set_complete
from pknd.storage.store.engine.erasure import schedule_erasure
from pknd.storage.store.records.admins import has_admin_right
from pknd.storage.store.records.deleting.removal import drop_unused_blocks
from pknd.storage.store.records.deleting.seen_versions import is_unseen_remark, read_seen, unseen_versions
from pknd.storage.store.records.discussion.recognised import NOT_RECOGNISED_PART
from pknd.storage.store.records.discussion.sign_offs import sign_offs_on
from pknd.storage.store.records.fields import (
    NAMED_IDS,
)
from pknd.storage.store.records.items.audience_changes import successor_items
from pknd.storage.store.records.items.owners import proven_owner
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.items.versions import refresh_stale_items
from pknd.storage.store.records.lookup import (
    COLUMNS,
    ITEM_KIND_LIST,
    StoredRecord,
    decode_stored,
    earlier_notices,
    get_record,
    stored_from_row,
)
from pknd.storage.store.settings import OWNER, SAVED_STRANDED_RECORD

_TEXT_RECORD_KINDS_SQL = f"{ITEM_KIND_LIST}, 'comment', 'share'"
"""SQL for the kinds of records in which a person writes words."""


@value_class
class SavedRecord:
    """A temporary copy of a record, made just before an erasure."""

    record: Record
    cause: Cid | None
    """The id of the retraction or `drop` record that deleted the original, or None if none did."""
    is_current: bool
    has_content: bool
    borrowed_lines: tuple[int, ...] | None
    """The numbers of the lines in this version that other people wrote.

    They are stored only once the versions that showed who wrote each line have been erased.
    """


def save_before_retraction(db: sqlite3.Connection, retraction: Record, *, is_by_owner: bool) -> None:
    """Copy an item's records before a retraction deletes words that the user did not mean to delete."""
    me = OWNER.get(db)
    item = retraction.item_id
    if me != retraction.author and not is_by_owner:
        return
    own_records = _read_records(db, item, _TEXT_RECORD_KINDS_SQL, me)
    if is_automatic(retraction) and _is_sent_or_kept_note(db, item):
        lost = [stored for stored in own_records if _is_lost_with_note(stored.record, retraction)]
    elif is_automatic(retraction) and _is_referral(db, item):
        lost = [*own_records, *_cowritten_versions(db, item, me)]
    elif me == retraction.author:
        unseen_version_ids = unseen_versions(
            retraction, [stored.record for stored in own_records if stored.record.is_item]
        )
        lost = [stored for stored in own_records if stored.record.id in unseen_version_ids]
        if any(_is_merged_feed_entry(stored.record) for stored in lost):
            # The user meant to delete one of two copies, and nothing tells which comments she has seen.
            lost += [stored for stored in own_records if not stored.record.is_item]
        else:
            lost += [stored for stored in own_records if is_unseen_remark(stored.record, retraction)]
    else:
        lost = [*own_records, *_cowritten_versions(db, item, me)]
    if lost:
        _save_copies(db, item, retraction, lost, with_versions=any(stored.record.is_item for stored in lost))


def _is_merged_feed_entry(version: Record) -> bool:
    return (version.kind, version.audience) == ("bookmark", "private") and bool(body_of(version).was)


def _is_sent_or_kept_note(db: sqlite3.Connection, item: Cid) -> bool:
    note = get_record(db, item)
    return note is not None and (is_enclosure(note.record) or is_kept_note(note.record))


def _is_referral(db: sqlite3.Connection, item: Cid) -> bool:
    """Tell whether an item is a passed-on question. An erasure may have deleted its first version."""
    return any(referral_in(version.record) for version in _read_records(db, item, "'question'"))


def _is_lost_with_note(own_record: Record, retraction: Record) -> bool:
    """Tell whether a record has the user's own words, which go only because a rule deletes their note."""
    if not own_record.is_item:
        return True
    is_copy_of_others = body_of(own_record).derived_from is not None and not own_record.replaces
    return not is_copy_of_others and own_record.id not in (read_seen(retraction) or ())


def check_old_items_again(db: sqlite3.Connection, item: Cid) -> None:
    """Queue the notices of the old items that have the user's words, before their successor `item` goes."""
    me = OWNER.get(db)
    for notice in earlier_notices(db, item):
        if notice.record.author != me and _read_words(db, notice.record.item_id, me):
            db.execute("INSERT OR IGNORE INTO unchecked_notice VALUES (?)", (notice.rowid,))


def save_words_after_move(db: sqlite3.Connection, notice: Record) -> None:
    """Copy the user's comments on an item that another person's "This has moved" notice has ended.

    If the new item was deleted, copy the user's versions too.
    """
    me = OWNER.get(db)
    if notice.author == me:
        return
    query = "SELECT 1 FROM retracted WHERE item = ? AND owner"
    is_deleted = any(db.execute(query, (new_item,)).fetchone() for new_item in body_of(notice).links)
    words = [
        stored for stored in _read_words(db, notice.item_id, me) if is_deleted or not stored.record.is_item
    ]
    _save_stranded_records(db, notice.item_id, notice, words)


def _read_words(db: sqlite3.Connection, item: Cid, me: bytes | None) -> list[StoredRecord]:
    return [*_read_records(db, item, f"{ITEM_KIND_LIST}, 'comment'", me), *_cowritten_versions(db, item, me)]


@contextmanager
def saving_work_on_void_versions(
    db: sqlite3.Connection, removal: Record, void_versions: Collection[Record]
) -> Iterator[None]:
    """Copy the user's words that no list shows once the body has deleted a removed device's versions.

    The versions are copied before, since they tell whose lines are whose. Only the items' new states tell
    which of the user's own records are stranded.
    """
    me = OWNER.get(db)
    void_ids = {version.id for version in void_versions}
    items = sorted({version.item_id for version in void_versions})
    refresh_stale_items(db)
    counted_ids = set[Cid]()
    for item in items:
        own_versions = _read_records(db, item, ITEM_KIND_LIST, me)
        written = [stored for stored in own_versions if stored.record.id not in void_ids]
        cowritten = _cowritten_versions(db, item, me)
        if written or cowritten:
            lost = [stored for stored in cowritten if stored.record.id in void_ids]
            _save_copies(db, item, removal, lost, with_versions=True)
            counted_ids.update(stored.record.id for stored in (*written, *cowritten) if stored.shown)
    yield
    for item in items:
        versions = _read_records(db, item, ITEM_KIND_LIST)
        if uncounted := [
            stored for stored in versions if stored.record.id in counted_ids and not stored.shown
        ]:
            _save_copies(db, item, removal, uncounted, with_versions=False)
        if not state_of(db, item).heads and not successor_items(db, item):
            _save_stranded_records(db, item, removal, _read_records(db, item, "'comment', 'share'", me))


def _save_stranded_records(
    db: sqlite3.Connection, item: Cid, cause: Record, records: Sequence[StoredRecord]
) -> None:
    """Copy records that are in no list. They are not deleted, so each is marked and copied only once."""
    unsaved = [
        stored
        for stored in records
        if stored.shown and not SAVED_STRANDED_RECORD.of(stored.record.id).exists(db)
    ]
    if unsaved:
        _save_copies(db, item, cause, unsaved, with_versions=any(stored.record.is_item for stored in unsaved))
    for stored in unsaved:
        SAVED_STRANDED_RECORD.of(stored.record.id).put(db, b"")


def save_signatures(db: sqlite3.Connection, cause: Record, rows: Collection[int]) -> None:
    """Copy the signed-off versions among `rows`, with their sign-offs, before `cause` deletes them.

    This happens only if `cause` is by another writer without admin rights, and if the user has requested a
    sign-off of the item or approved the item.

    Normally the deleting device spares signed-off versions. But that device may lack the sign-offs, or run an
    old release.
    """
    me = OWNER.get(db)
    item = cause.item_id
    if name_in(cause.audience or "") is None or cause.author == me or has_admin_right(db, cause):
        return
    sign_offs = [
        sign_off for sign_off in sign_offs_on(db, item) if sign_off.record.audience == cause.audience
    ]
    if not any(sign_off.mark != READ and sign_off.record.author == me for sign_off in sign_offs):
        return
    for sign_off in sign_offs:
        signed_versions = [
            version
            for cid in sign_off.base
            if (version := get_record(db, cid)) and version.record.item_id == item
        ]
        if not any(version.rowid in rows for version in signed_versions):
            continue
        for record in (cause, sign_off.record, *(version.record for version in signed_versions)):
            db.execute(
                "INSERT OR IGNORE INTO kept_record (id, item, block, current) VALUES (?, ?, ?, 0)",
                (record.id, item, record.block),
            )
        db.execute("UPDATE kept_record SET current = 1 WHERE id = ?", (sign_off.record.id,))
        db.executemany(
            "INSERT OR IGNORE INTO kept_block SELECT cid, ? FROM block_use WHERE record = ?",
            [
                (version.record.id, version.rowid)
                for version in signed_versions
                if is_complete(db, version.rowid)
            ],
        )


def save_before_drop(db: sqlite3.Connection, drop: Record, rows: Collection[int]) -> None:
    """Copy an item's records before a `drop` record deletes any of the user's records.

    Also copy them if the drop deletes a version on which one of the user's versions is based. After that
    deletion, nothing else could tell the user's own lines from the lines that the user's version inherited.
    """
    me = OWNER.get(db)
    # Outside circles, nobody else can delete the user's own item.
    if name_in(drop.audience or "") is None and proven_owner(db, drop.item_id) == me:
        return
    own_records = [
        *_read_records(db, drop.item_id, _TEXT_RECORD_KINDS_SQL, me),
        *_cowritten_versions(db, drop.item_id, me),
    ]
    # An ending also deletes what its author wrote on another machine, and has never seen.
    drop_ends_item = read_drop(drop).ended is not None
    lost = [
        stored
        for stored in own_records
        if stored.rowid in rows and (drop.author != me or (drop_ends_item and stored.record.by != drop.by))
    ]
    loses_base = any(
        stored.record.is_item
        and stored.rowid not in rows
        and not set(stored.record.replaces).isdisjoint(drop.replaces)
        for stored in own_records
    )
    if lost or loses_base:
        _save_copies(
            db,
            drop.item_id,
            drop,
            lost,
            with_versions=loses_base or any(stored.record.is_item for stored in lost),
        )


def has_rescue_tables(db: sqlite3.Connection) -> bool:
    """Tell whether a database has table `kept_record`. Backups and repairs also read older databases."""
    return db.execute("SELECT 1 FROM pragma_table_info('kept_record')").fetchone() is not None


def _save_copies(
    db: sqlite3.Connection, item: Cid, cause: Record, lost: Sequence[StoredRecord], *, with_versions: bool
) -> None:
    me = OWNER.get(db)
    if me is None:
        # In a store that has no owner yet, all words are other people's.
        return
    refresh_stale_items(db)
    readable_version_ids = state_of(db, item).readable_versions
    deleted_rowids = {stored.rowid for stored in lost}
    already_saved_ids = {cid for (cid,) in db.execute("SELECT id FROM kept_record WHERE item = ?", (item,))}
    versions_and_drops = _read_records(db, item, f"{ITEM_KIND_LIST}, '{DROP}'") if with_versions else []
    for stored in (*lost, *_read_records(db, item, f"'{HIDDEN}'", me), *versions_and_drops):
        record = stored.record
        db.execute(
            "INSERT INTO kept_record VALUES (?, ?, ?, ?, ?,"
            " (SELECT numbers FROM borrowed_lines WHERE record = ?))"
            " ON CONFLICT (id) DO UPDATE"
            " SET cause = coalesce(cause, excluded.cause), current = excluded.current",
            (
                record.id,
                item,
                record.block,
                cause.id if stored.rowid in deleted_rowids else None,
                record.id in readable_version_ids if record.is_item else stored.shown,
                stored.rowid,
            ),
        )
        is_needed = record.is_item and (
            stored.rowid in deleted_rowids or (record.id not in already_saved_ids and mergeable_type(record))
        )
        if is_needed and is_complete(db, stored.rowid):
            db.execute(
                "INSERT OR IGNORE INTO kept_block SELECT cid, ? FROM block_use WHERE record = ?",
                (record.id, stored.rowid),
            )
    # A device's removal belongs to no item, so `saved_records` reads its original.
    if cause.item == item:
        db.execute(
            "INSERT OR IGNORE INTO kept_record VALUES (?, ?, ?, NULL, 0, NULL)", (cause.id, item, cause.block)
        )


def _read_records(
    db: sqlite3.Connection, item: Cid, kinds: str, author: bytes | None = None
) -> list[StoredRecord]:
    rows = db.execute(
        f"SELECT {COLUMNS} FROM record WHERE item = ? AND +kind IN ({kinds}) AND coalesce(author = ?, 1)"  # noqa: S608
        f" AND (understood OR kind <> '{DROP}') AND {NOT_RECOGNISED_PART}",
        (item, author),
    )
    return [stored_from_row(row) for row in rows]


def _cowritten_versions(db: sqlite3.Connection, item: Cid, me: bytes | None) -> list[StoredRecord]:
    """List other people's versions that name the user as a co-writer, or that inherited the user's lines.

    Outside circles, a version names the user only for an accepted suggestion, which itself has the words.
    """
    rows = db.execute(
        f"SELECT {COLUMNS}, rowid IN (SELECT record FROM borrowed_lines) AS is_heir"  # noqa: S608
        " FROM record WHERE item = ?1 AND +understood AND +author <> ?2"
        f" AND (is_heir OR +kind = 'page' AND ?2 IN {NAMED_IDS})",
        (item, me),
    )
    candidates = ((stored_from_row(row[:-1]), row[-1]) for row in rows)
    return [
        version
        for version, inherits_lines in candidates
        if inherits_lines or (me in authors_of(version.record) and name_in(version.record.audience or ""))
    ]


def saved_items(db: sqlite3.Connection) -> list[Cid]:
    return [Cid(item) for (item,) in db.execute("SELECT DISTINCT item FROM kept_record")]


def has_lost_records(db: sqlite3.Connection) -> bool:
    """Tell whether any of the temporary copies is of a deleted record that the user wrote or co-wrote."""
    return db.execute("SELECT 1 FROM kept_record WHERE cause IS NOT NULL LIMIT 1").fetchone() is not None


def saved_records(db: sqlite3.Connection, item: Cid) -> list[SavedRecord]:
    """Read the copies of one item's records, and any device removal that caused them, oldest first."""
    rows = db.execute(
        "SELECT block, cause, current, EXISTS (SELECT 1 FROM kept_block WHERE version = id), borrowed"
        " FROM kept_record WHERE item = ?1"
        " UNION ALL SELECT block, NULL, 0, 0, NULL FROM record"
        " WHERE id IN (SELECT cause FROM kept_record WHERE item = ?1) AND +item IS NULL",
        (item,),
    )
    copies = [
        SavedRecord(
            decode_stored(block),
            cause,
            bool(is_current),
            bool(has_content),
            line_numbers_json and tuple(json.loads(line_numbers_json)),
        )
        for block, cause, is_current, has_content, line_numbers_json in rows
    ]
    return sorted(copies, key=lambda saved: (saved.record.time, saved.record.id))


def transfer_blocks(db: sqlite3.Connection, version: Record, copy: Record) -> None:
    """Make the content blocks of a deleted version belong to `copy`, a stored record with equal payload."""
    if body_of(version).payload is None:
        return
    [row] = db.execute("SELECT rowid FROM record WHERE id = ?", (copy.id,)).fetchone()
    db.execute(
        "INSERT OR IGNORE INTO block_use (cid, record) SELECT cid, ? FROM kept_block WHERE version = ?",
        (row, version.id),
    )
    set_complete(db, row)


def erase_saved_records(
    db: sqlite3.Connection, item: Cid, borrowed_lines: Mapping[Cid, Sequence[int]]
) -> None:
    """Erase the temporary copies of an item's records.

    `borrowed_lines` is stored first. It maps each remaining version of the item to the numbers of the lines
    that the user did not write.
    """
    db.executemany(
        "INSERT OR REPLACE INTO borrowed_lines SELECT rowid, ? FROM record WHERE id = ?",
        [(json.dumps(line_numbers), version) for version, line_numbers in borrowed_lines.items()],
    )
    blocks = db.execute(
        "DELETE FROM kept_block WHERE version IN (SELECT id FROM kept_record WHERE item = ?) RETURNING cid",
        (item,),
    ).fetchall()
    db.execute("DELETE FROM kept_record WHERE item = ?", (item,))
    drop_unused_blocks(db, {cid for (cid,) in blocks})
    schedule_erasure(db)
