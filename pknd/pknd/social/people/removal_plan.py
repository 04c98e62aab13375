"""Choice of the records that stay valid when one of the user's devices is removed."""

from __future__ import annotations

import sqlite3
from collections import deque
from dataclasses import field

from pkn_protocol.control.device_removal import RemoveDeviceRequest, SignedRecord
from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.ids import Cid, DeviceId, cid_text, did_key
from pkn_protocol.records.model import (
    ABOUT_KINDS,
    ITEM_KINDS,
    STANDING_KINDS,
    Comment,
    Item,
    Profile,
    Record,
    Vouch,
)
from pkn_protocol.records.reader_sets import is_reader_set
from pkn_protocol.values import dataclass, value_class
from pknd.storage.keys.secrets import Keys
from pknd.storage.store.records.admission.removed_devices import ids_listed_as_valid
from pknd.storage.store.social.own_settings import stored_settings

_TALLIED_RECORD_KINDS = ITEM_KINDS | ABOUT_KINDS | STANDING_KINDS
_MAX_SHOWN_RECORDS = 20
_MAX_TITLE_CHARS = 200


@value_class
class Cutoff:
    """The latest date and the latest arrival time that a record may have to stay valid.

    Both are in ms since 1970. None means no limit.
    """

    time: int | None
    received: int | None

    def keeps(self, time: int, received: int) -> bool:
        return (self.time is None or time <= self.time) and (
            self.received is None or received <= self.received
        )


@dataclass(slots=True)
class RecordTally:
    """A count of records, with the last few that arrived, for showing to the user.

    Only records of a kind in `_TALLIED_RECORD_KINDS` are counted.
    """

    count: int = 0
    last: deque[SignedRecord] = field(default_factory=lambda: deque(maxlen=_MAX_SHOWN_RECORDS))

    def add(self, record: Record, received: int) -> None:
        if record.kind in _TALLIED_RECORD_KINDS:
            self.count += 1
            title = _title(record)[:_MAX_TITLE_CHARS]
            self.last.appendleft(SignedRecord(cid_text(record.id), record.kind, title, record.time, received))


@dataclass(slots=True)
class RemovalPlan:
    """A removed device's records, sorted into those that stay valid and those that are deleted."""

    cutoff: Cutoff
    valid_ids: set[Cid] = field(default_factory=set)
    """Ids that the removal must list as still valid. Ids that an earlier removal lists are left out."""
    void_ids: set[Cid] = field(default_factory=set)
    """Ids of the records that become invalid and are deleted."""
    kept: RecordTally = field(default_factory=RecordTally)
    deleted: RecordTally = field(default_factory=RecordTally)
    late_arrivals: int = 0
    """Number of `deleted` records that are dated before the device was lost, but arrived too late."""
    missing_contents: int = 0
    """Number of current items among the `kept` records whose content is not on this machine."""


def choose_cutoff(request: RemoveDeviceRequest, *, this_device_added: int) -> Cutoff:
    """Choose the limits on date and arrival time for a removed device's records.

    A thief who has the lost device can backdate records, but cannot make them arrive here earlier. Arrival
    times are such evidence only if this device was added before the other device was lost.
    """
    since = request.since
    uses_arrival_time = since is not None and this_device_added < since and not request.by_date
    return Cutoff(since, since if uses_arrival_time else request.as_of)


def plan_removal(db: sqlite3.Connection, keys: Keys, device: DeviceId, cutoff: Cutoff) -> RemovalPlan:
    """Sort the stored records of a device into those that stay valid and those that do not."""
    plan = RemovalPlan(cutoff)
    already_listed = ids_listed_as_valid(db, keys.author, device)
    incomplete_rows = set(
        db.execute(
            "SELECT record FROM payload JOIN record ON record.rowid = record WHERE head AND NOT complete"
        )
    )
    rows = db.execute(
        "SELECT rowid, (SELECT id FROM record AS seal WHERE seal.inner = record.rowid AND +kind = 'sealed')"
        " FROM record WHERE author = ? AND signer = ? ORDER BY received, time",
        (keys.author, device),
    )
    for rowid, sealed_id in rows:
        block, received = db.execute(
            "SELECT block, received FROM record WHERE rowid = ?", (rowid,)
        ).fetchone()
        record = decode_record(block)
        if record.id in already_listed or sealed_id in already_listed or cutoff.keeps(record.time, received):
            plan.kept.add(record, received)
            plan.missing_contents += (rowid,) in incomplete_rows
            # The sealed record stands for an item in it. A remark may be passed on without its seal.
            # The readers of a set may have the item in another seal than this device.
            if sealed_id is None or not record.is_item or is_reader_set(record.audience):
                plan.valid_ids.add(record.id)
        else:
            plan.void_ids.add(record.id)
            plan.deleted.add(record, received)
            plan.late_arrivals += (
                record.kind in _TALLIED_RECORD_KINDS
                and cutoff.time is not None
                and record.time <= cutoff.time
            )
    for cid, retraction, time, received in db.execute(
        "SELECT id, retraction, time, received FROM erased_record"
    ):
        if retraction in plan.void_ids and cutoff.keeps(time, received):
            plan.valid_ids.add(cid)
    for setting, _, received in stored_settings(db).values():
        if setting.record.by == device and cutoff.keeps(setting.record.time, received or 0):
            plan.valid_ids.add(setting.record.id)
    plan.valid_ids -= already_listed
    return plan


def _title(record: Record) -> str:
    match record.body:
        case Item(title=text) | Comment(text=text) | Profile(name=text):
            return text
        case Vouch(person=person):
            return did_key(person)
        case _:
            return ""
