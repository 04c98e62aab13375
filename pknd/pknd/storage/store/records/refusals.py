"""Rules for refusing a record."""

from __future__ import annotations

import sqlite3
from enum import StrEnum

from pkn_protocol.reconciliation.sums import REFUSED_AHEAD_MS
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Device, DeviceRetraction, Record, Retraction, Sealed
from pkn_protocol.records.relayed import ABOUT_OR_RELAYED_KINDS
from pkn_protocol.sync.wants import BELOW_FLOOR, TOO_FAR_AHEAD
from pkn_protocol.values import value_class
from pknd.storage.store.records.drops import drop_against
from pknd.storage.store.records.floors import Floor, floor_of
from pknd.storage.store.records.lookup import CORRECTION_MS
from pknd.storage.store.records.removed_devices import is_complete, is_listed, removed_at
from pknd.storage.store.records.retract import (
    doubt_other_owners,
    obey_claimed_owner,
    owner_has_come,
    remark_retraction,
    retraction_against,
)

DROPPED = "dropped"
DEVICE_REMOVED = "its device was removed"
CORRECTED_KINDS = ("grant", "departure", "place", "relayed", "copies")
"""A record of these kinds gives way to a copy with an earlier time (SPEC, Records, Corrected times)."""


class Status(StrEnum):
    ADDED = "added"
    KNOWN = "known"
    RETRACTED = "retracted"
    REFUSED = "refused"
    UNKNOWN_DEVICE = "unknown-device"


@value_class
class Outcome:
    """The result of an ingest.

    `rowid` is the cited record's, so the inner one if sealed. `by` is the forbidding retraction. `removed`
    counts the records that a retraction deleted.
    """

    status: Status
    rowid: int = 0
    reason: str = ""
    by: Cid | None = None
    removed: int = 0


class Facts:
    """Cache of floors, device owners and removals for a batch."""

    def __init__(self, db: sqlite3.Connection) -> None:
        self._db = db
        self._floors: dict[AuthorId, Floor | None] = {}
        self._authors: dict[bytes, bytes | None] = {}
        self._removed: dict[tuple[bytes, bytes], bool] = {}

    def floor_of(self, author: AuthorId) -> Floor | None:
        if author not in self._floors:
            self._floors[author] = floor_of(self._db, author)
        return self._floors[author]

    def author_of(self, device: bytes) -> bytes | None:
        if device not in self._authors:
            row = self._db.execute("SELECT author FROM device WHERE device = ?", (device,)).fetchone()
            self._authors[device] = None if row is None else row[0]
        return self._authors[device]

    def removal_against(self, record: Record, sealed_in: Cid | None) -> Outcome | None:
        """Return the refusal that a device's removal causes, if any."""
        signer = (record.author, record.by)
        if signer not in self._removed:
            self._removed[signer] = removed_at(self._db, *signer) is not None
        if not self._removed[signer] or is_listed(self._db, record, sealed_in):
            return None
        if is_complete(self._db, *signer):
            return Outcome(Status.REFUSED, reason=DEVICE_REMOVED)
        # A missing part may list it. It waits for standing records, like a record of an unknown device.
        return Outcome(Status.UNKNOWN_DEVICE, reason=DEVICE_REMOVED)


def refusal_of(record: Record, inner: Record | None, now: int, facts: Facts) -> Outcome | None:
    """Return a record's refusal, if any, apart from retractions."""
    if record.audience is not None:
        return Outcome(Status.REFUSED, reason="it is for a circle and was not sealed")
    if inner is not None and not isinstance(record.body, Sealed):
        return Outcome(Status.REFUSED, reason="nothing is sealed in it")
    # A device's dates decide nothing, and the author key that could correct them may be on paper.
    if record.time > now + REFUSED_AHEAD_MS and not isinstance(record.body, Device | DeviceRetraction):
        return Outcome(Status.REFUSED, reason=TOO_FAR_AHEAD)
    if record.expires is not None and record.expires <= now:
        return Outcome(Status.REFUSED, reason="expired")
    if not (record.is_standing or record.kind == "grant"):
        floor = facts.floor_of(record.author)
        if floor is not None and (record.time, record.id) < (floor.time, floor.id):
            return Outcome(Status.REFUSED, reason=BELOW_FLOOR)
    refusal = _device_refusal(record, facts)
    if refusal is None and inner is not None:
        if inner.audience is None:
            return Outcome(Status.REFUSED, reason="a record without an audience was sealed")
        refusal = _device_refusal(inner, facts, record.id)
    return refusal


def _device_refusal(record: Record, facts: Facts, sealed_in: Cid | None = None) -> Outcome | None:
    if isinstance(record.body, DeviceRetraction):
        return None
    device = record.body.device if isinstance(record.body, Device) else record.by
    joined = facts.author_of(device)
    if joined is not None and joined != record.author:
        return Outcome(Status.REFUSED, reason="the device belongs to another author")
    if joined is None and not isinstance(record.body, Device):
        return Outcome(Status.UNKNOWN_DEVICE)
    return facts.removal_against(record, sealed_in)


def retracted(db: sqlite3.Connection, record: Record, inner: Record | None = None) -> Outcome | None:
    """Return a refusal if the record or its inner one was retracted."""
    refusal = _retraction_refusal(db, record)
    return refusal if refusal is not None or inner is None else _retraction_refusal(db, inner)


def _is_corrected(db: sqlite3.Connection, record: Record) -> bool:
    row = db.execute(
        "SELECT 1 FROM replaced CROSS JOIN record ON record.rowid = replaced.record"
        " WHERE old = ? AND author = ? AND kind = ? AND time < ? AND understood",
        (record.id, record.author, record.kind, record.time - CORRECTION_MS),
    )
    return row.fetchone() is not None


def _retraction_refusal(db: sqlite3.Connection, record: Record) -> Outcome | None:
    if record.kind in CORRECTED_KINDS and _is_corrected(db, record):
        return Outcome(Status.REFUSED, reason="its time was corrected")
    if isinstance(record.body, Retraction) or not (record.is_item or record.item is not None):
        return None
    if record.item is None:
        doubt_other_owners(db, record)
    else:
        obey_claimed_owner(db, record)
    by = retraction_against(db, record.item_id, record.author) or remark_retraction(db, record)
    if by is None:
        drop = drop_against(db, record)
        return None if drop is None else Outcome(Status.RETRACTED, reason=DROPPED, by=drop)
    if record.id == record.item_id:
        # This proves that the item's owner made the retraction.
        owner_has_come(db, record.item_id, record.author)
    elif record.kind in ABOUT_OR_RELAYED_KINDS:
        # Remember the id, so that it is not fetched from other peers.
        db.execute("INSERT OR IGNORE INTO retracted_record (id, retraction) VALUES (?, ?)", (record.id, by))
    return Outcome(Status.RETRACTED, by=by)
