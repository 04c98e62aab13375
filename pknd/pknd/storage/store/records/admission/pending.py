"""A removed device's unlisted writing, which is kept without effect until its author answers (SPEC, Removal).

Such a record is summed and passed on like any other, and has its content. But its row has the kind `PENDING`
and is in no index, so the rest of the store sees it as deleted. To release it, the store ingests it anew.
"""

import sqlite3
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

from pkn_protocol.records.drops import is_ancestry_record
from pkn_protocol.records.hidden import KIND as HIDDEN
from pkn_protocol.records.hidden import about_of
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.model import ABOUT_KINDS, ITEM_KINDS, Comment, Item, Record, Retraction, Unknown
from pkn_protocol.records.recognised import is_recognised_part
from pknd.storage.store.engine.erasure import schedule_erasure
from pknd.storage.store.records.admission.insertion import (
    NewRow,
    add_payloads,
    insert_records,
    next_rowid,
    scope_of,
)
from pknd.storage.store.records.admission.rejections import DEVICE_REMOVED, IngestOutcome, IngestStatus
from pknd.storage.store.records.admission.removed_devices import (
    all_listed_ids,
    is_disowned,
    is_listed_as_valid,
    is_void,
)
from pknd.storage.store.records.deleting.drops import find_forbidding_drop
from pknd.storage.store.records.deleting.removal import drop_unused_blocks, remove_records
from pknd.storage.store.records.deleting.retract import remark_retraction, retraction_against
from pknd.storage.store.records.lookup import PENDING, decode_stored
from pknd.storage.store.records.sync.sums import pending_usage_of
from pknd.storage.store.settings import DEVICE

_WRITING_KINDS = ITEM_KINDS | ABOUT_KINDS | {"retraction", "drop", "place", "hidden", "relayed", "recovery"}
"""The kinds that are pending if no removal lists them. The others give rights, and are void."""
MAX_PENDING_RECORDS = 2000
"""Limit on the pending records that peers may bring of one author. Those that were held before all stay."""
_UPKEEP = "upkeep"
"""The column `withheld_record.kind` of a record that pkn wrote by itself, and about which it does not ask."""

_HAS_EFFECT_SQL = f"""
pending.kind <> '{_UPKEEP}'
AND (pending.kind <> 'retraction'
    OR EXISTS (SELECT 1 FROM record WHERE item = pending.item AND +kind NOT IN ('retraction', 'recovery'))
    OR EXISTS (SELECT 1 FROM record LEFT JOIN withheld_record AS target ON target.record = record.rowid
        WHERE id = pending.item AND coalesce(target.kind, record.kind) NOT IN ('recovery', '{_UPKEEP}'))
    OR EXISTS (SELECT 1 FROM withheld_record AS target
        WHERE target.item = pending.item AND target.kind NOT IN ('retraction', '{_UPKEEP}')))
"""  # noqa: S608
"""Leaves out upkeep, and retractions that would delete no writing."""


class Writing(NamedTuple):
    """A record with the seals in which it came. A public record has none."""

    record: Record
    seals: Sequence[Record]
    received: int
    blocks: Sequence[bytes] = ()
    is_complete: bool = False

    @property
    def wire_records(self) -> Sequence[Record]:
        return self.seals or [self.record]


def may_be_pending(db: sqlite3.Connection, record: Record) -> bool:
    """Tell whether a removed device's unlisted record is kept without effect, and not void."""
    is_writing = record.kind in _WRITING_KINDS and record.understood
    return is_writing and record.by != DEVICE.get(db) and not is_disowned(db, record)


def has_room_for_pending(db: sqlite3.Connection, author: AuthorId) -> bool:
    return pending_usage_of(db, author).records < MAX_PENDING_RECORDS


class PendingRoom:
    """The room for further pending records during one transaction, which counts each author's only once."""

    def __init__(self, db: sqlite3.Connection) -> None:
        self._db = db
        self._used: dict[AuthorId, int] = {}

    def try_take(self, author: AuthorId) -> bool:
        if author not in self._used:
            self._used[author] = pending_usage_of(self._db, author).records
        self._used[author] += 1
        return self._used[author] <= MAX_PENDING_RECORDS


def store_rejected_as_pending(
    db: sqlite3.Connection,
    outer: Record,
    inner: Record | None,
    outcome: IngestOutcome,
    *,
    now: int,
    room: PendingRoom | None = None,
) -> int | None:
    """Keep a record if `ingest` has refused it only for its device's removal. Return its row, or None."""
    record = inner or outer
    if (outcome.status, outcome.reason) != (IngestStatus.REFUSED, DEVICE_REMOVED) or bool(inner) != bool(
        record.audience
    ):
        return None
    if is_listed_as_valid(db, record, outer.id) or not may_be_pending(db, record) or _is_deleted(db, record):
        return None
    if outer.by != record.by and (is_void(db, outer) or not is_void(db, record)):
        return None
    query = "SELECT rowid, kind FROM record WHERE id = ?"
    if db.execute(query, (outer.id,)).fetchone() is not None:
        return None
    existing = db.execute(query, (record.id,)).fetchone()
    if existing is not None and existing[1] != PENDING:
        return None  # It is valid in another seal.
    if room is not None and not room.try_take(record.author):
        return None
    if existing is None:
        return put_pending(db, Writing(record, [outer] if inner else [], now))
    insert_records(db, [NewRow(next_rowid(db), outer, scope_of(outer), now, wire=True, inner=existing[0])])
    return int(existing[0])


def put_pending(db: sqlite3.Connection, writing: Writing) -> int:
    """Store a record without effect, and return its row."""
    record = writing.record
    rowid = next_rowid(db)
    # The row gets the record's bytes and period, but none of the fields by which it could be found.
    blank = replace(record, kind=PENDING, body=Unknown(), item=None, replaces=(), extra={}, understood=False)
    scope = scope_of(writing.wire_records[0])
    row = NewRow(rowid, blank, scope, writing.received, wire=not writing.seals, summed_as=record)
    seal_rows = [
        NewRow(seal_rowid, seal, scope_of(seal), writing.received, wire=True, inner=rowid)
        for seal_rowid, seal in enumerate(writing.seals, rowid + 1)
    ]
    insert_records(db, [row, *seal_rows])
    is_upkeep = record.kind == "recovery" or is_ancestry_record(record)
    item = record.item_id if record.is_item else record.item
    db.execute(
        "INSERT INTO withheld_record VALUES (?, ?, ?, ?, ?, ?)",
        (rowid, record.author, record.by, _UPKEEP if is_upkeep else record.kind, item, _whole_of(record)),
    )
    if isinstance(record.body, Item):
        add_payloads(db, [row], [(rowid, record.body)])
        restore_content(db, rowid, writing)
    return rowid


def _whole_of(record: Record) -> Cid | None:
    """Return the record along with which a part is deleted, such as the version of hidden comments."""
    if isinstance(record.body, Comment):
        return record.body.about if is_recognised_part(record) else None
    return about_of(record) if record.kind == HIDDEN or is_ancestry_record(record) else None


def read_writing(db: sqlite3.Connection, rowid: int) -> Writing:
    block, received, is_complete = db.execute(
        "SELECT block, received, complete FROM record LEFT JOIN payload ON payload.record = record.rowid"
        " WHERE record.rowid = ?",
        (rowid,),
    ).fetchone()
    seals = db.execute("SELECT block FROM record WHERE inner = ? AND +kind = 'sealed'", (rowid,)).fetchall()
    blocks = [cid for (cid,) in db.execute("SELECT cid FROM block_use WHERE record = ?", (rowid,))]
    decoded_seals = [decode_stored(seal) for (seal,) in seals]
    return Writing(decode_stored(block), decoded_seals, received, blocks, bool(is_complete))


def take_out(db: sqlite3.Connection, rowids: Collection[int]) -> list[Writing]:
    """Delete records but not their blocks, so that they can be stored anew. End with `drop_left_blocks`."""
    writings = [read_writing(db, rowid) for rowid in rowids]
    db.executemany("DELETE FROM block_use WHERE record = ?", [(rowid,) for rowid in rowids])
    remove_records(db, rowids)
    return writings


def restore_content(db: sqlite3.Connection, rowid: int, writing: Writing) -> None:
    """Give the new row of a record that was taken out its blocks back."""
    query = "INSERT OR IGNORE INTO block_use (cid, record) SELECT cid, ? FROM block WHERE cid = ?"
    db.executemany(query, [(rowid, cid) for cid in writing.blocks])
    [count] = db.execute("SELECT count(*) FROM block_use WHERE record = ?", (rowid,)).fetchone()
    if writing.is_complete and count >= len(writing.blocks):
        db.execute("UPDATE payload SET complete = 1 WHERE record = ?", (rowid,))


def drop_left_blocks(db: sqlite3.Connection, writings: Iterable[Writing]) -> None:
    drop_unused_blocks(db, {cid for writing in writings for cid in writing.blocks})


def listed_rows(db: sqlite3.Connection, author: AuthorId) -> list[int]:
    """List an author's pending rows that a list has made valid since, oldest first."""
    rows = db.execute(
        "SELECT record.rowid, device, record.id, coalesce(seal.id, record.id), coalesce(seal.signer, device)"
        " FROM withheld_record AS pending CROSS JOIN record ON record.rowid = pending.record"
        " LEFT JOIN record AS seal ON seal.inner = record.rowid AND +seal.kind = 'sealed'"
        " WHERE pending.author = ? ORDER BY record.time",
        (author,),
    ).fetchall()
    listed_ids = {device: all_listed_ids(db, author, device) for device in {row[1] for row in rows}}
    listed = (
        rowid
        for rowid, device, cid, outer_id, sealer in rows
        if outer_id in listed_ids[device] or (cid in listed_ids[device] and sealer != device)
    )
    return list(dict.fromkeys(listed))


def delete_disowned(db: sqlite3.Connection, author: AuthorId, device: DeviceId, ids: Iterable[Cid]) -> None:
    query = (
        "SELECT record.rowid FROM record CROSS JOIN withheld_record AS pending ON record = record.rowid"
        " WHERE id = ? AND pending.author = ? AND device = ?"
    )
    _erase(db, [rowid for cid in ids for (rowid,) in db.execute(query, (cid, author, device)).fetchall()])


def delete_retracted(db: sqlite3.Connection, target: Cid) -> None:
    """Delete the pending records that a valid retraction or drop of the item or remark `target` forbids."""
    rows = db.execute(
        "SELECT rowid, block FROM record WHERE rowid IN (SELECT record FROM withheld_record WHERE item = ?1)"
        " OR (id = ?1 AND +kind = ?2)",
        (target, PENDING),
    ).fetchall()
    _erase(db, [rowid for rowid, block in rows if _is_deleted(db, decode_stored(block))])


def _is_deleted(db: sqlite3.Connection, record: Record) -> bool:
    if isinstance(record.body, Retraction) or not (record.is_item or record.item):
        return False
    retraction = retraction_against(db, record.item_id, record.author) or remark_retraction(db, record)
    return (retraction or find_forbidding_drop(db, record)) is not None


def _erase(db: sqlite3.Connection, rowids: Sequence[int]) -> None:
    if rowids:
        remove_records(db, rowids)
        schedule_erasure(db)


def count_asked(db: sqlite3.Connection) -> dict[tuple[AuthorId, DeviceId], int]:
    """Count for each removed device the changes that wait for its owner's answer."""
    counts: dict[tuple[AuthorId, DeviceId], int] = {}
    for (author,) in db.execute("SELECT DISTINCT author FROM withheld_record").fetchall():
        rows = db.execute(
            "SELECT device, count(*) FROM withheld_record AS pending"  # noqa: S608
            f" WHERE author = ? AND {_is_asked_sql(db, author)} GROUP BY device",
            (author,),
        )
        counts |= {(author, device): count for device, count in rows}
    return counts


def asked_rows(db: sqlite3.Connection, author: AuthorId, device: DeviceId) -> dict[Cid, int]:
    """Map the ids of the changes that `count_asked` counts to their rows, oldest first."""
    rows = db.execute(
        "SELECT id, change.rowid FROM withheld_record AS pending"  # noqa: S608
        " CROSS JOIN record AS change ON change.rowid = pending.record"
        f" WHERE pending.author = ? AND device = ? AND {_is_asked_sql(db, author)} ORDER BY time, id",
        (author, device),
    )
    return dict(rows)


def _is_asked_sql(db: sqlite3.Connection, author: AuthorId) -> str:
    """Select what has an effect. If the rest takes half the room, select all, since only a no frees that."""
    query = f"SELECT count(*) FROM withheld_record AS pending WHERE author = ? AND {_HAS_EFFECT_SQL}"  # noqa: S608
    [effective_count] = db.execute(query, (author,)).fetchone()
    is_flooded = pending_usage_of(db, author).records - effective_count > MAX_PENDING_RECORDS // 2
    return "1" if is_flooded else _HAS_EFFECT_SQL


def parts_of(
    db: sqlite3.Connection, author: AuthorId, device: DeviceId, ids: Collection[Cid]
) -> list[Record]:
    """Read the pending hidden comments, ancestry records and recognised words of some records."""
    query = "SELECT record, part_of FROM withheld_record WHERE author = ? AND device = ?"
    rows = db.execute(query, (author, device)).fetchall()
    return [read_writing(db, rowid).record for rowid, whole in rows if whole in ids]


def find_pending(db: sqlite3.Connection, cid: Cid) -> Record | None:
    row = db.execute("SELECT block FROM record WHERE id = ? AND +kind = ?", (cid, PENDING)).fetchone()
    return None if row is None else decode_stored(row[0])


def pending_recovery_records(db: sqlite3.Connection, author: AuthorId) -> list[Record]:
    """List an author's pending recovery records, in the order of their arrival."""
    rows = db.execute(
        "SELECT block FROM withheld_record AS pending CROSS JOIN record ON record.rowid = pending.record"
        " WHERE pending.author = ? AND pending.kind = ? ORDER BY record.rowid",
        (author, _UPKEEP),
    )
    records = (decode_stored(block) for (block,) in rows)
    return [record for record in records if record.kind == "recovery"]
