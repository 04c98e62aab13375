"""Rules by which the store rejects an incoming record."""

import sqlite3
from enum import StrEnum

from pkn_protocol.reconciliation.sums import REFUSED_AHEAD_MS
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Device, DeviceRetraction, Record, Retraction, Sealed
from pkn_protocol.records.relayed import ABOUT_OR_RELAYED_KINDS
from pkn_protocol.sync.wants import BELOW_FLOOR, TOO_FAR_AHEAD
from pkn_protocol.values import value_class
from pknd.storage.store.records.admission.removed_devices import (
    is_listed_as_valid,
    is_removal_complete,
    removed_at,
)
from pknd.storage.store.records.deleting.drops import find_forbidding_drop
from pknd.storage.store.records.deleting.retract import (
    accept_claimed_owner,
    extend_to_all_versions,
    remark_retraction,
    retraction_against,
    revoke_false_ownership,
)
from pknd.storage.store.records.lookup import CLOCK_CORRECTION_MS
from pknd.storage.store.records.quotas.floors import Floor, floor_of

DROPPED = "dropped"
DEVICE_REMOVED = "its device was removed"
CORRECTED_KINDS = ("grant", "departure", "place", "relayed", "copies")
"""Kinds of record whose time can be corrected (SPEC, Records, Corrected times).

The correction is a copy of the record with an earlier time. The copy replaces the original.
"""


class IngestStatus(StrEnum):
    ADDED = "added"
    KNOWN = "known"
    RETRACTED = "retracted"
    REFUSED = "refused"
    UNKNOWN_DEVICE = "unknown-device"


@value_class
class IngestOutcome:
    """The result of offering one record to the store."""

    status: IngestStatus
    rowid: int = 0
    """The row of the record that other records cite. For a sealed record this is the inner record's row."""
    reason: str = ""
    retraction_id: Cid | None = None
    """The id of the retraction or `drop` record that forbids storing the offered record."""
    removed_count: int = 0
    """The number of records that were deleted, if the offered record is a retraction."""


class RejectionCache:
    """Cache of authors' floors, devices' owners and device removals, for checking one batch of records."""

    def __init__(self, db: sqlite3.Connection) -> None:
        self._db = db
        self._floors_by_author: dict[AuthorId, Floor | None] = {}
        self._authors: dict[bytes, bytes | None] = {}
        self._is_removed_by_signer: dict[tuple[bytes, bytes], bool] = {}

    def floor_of(self, author: AuthorId) -> Floor | None:
        if author not in self._floors_by_author:
            self._floors_by_author[author] = floor_of(self._db, author)
        return self._floors_by_author[author]

    def author_of(self, device: bytes) -> bytes | None:
        if device not in self._authors:
            row = self._db.execute("SELECT author FROM device WHERE device = ?", (device,)).fetchone()
            self._authors[device] = None if row is None else row[0]
        return self._authors[device]

    def removed_device_rejection(self, record: Record, sealed_in: Cid | None) -> IngestOutcome | None:
        """Return a rejection if the device that signed a record was removed.

        Return None if the device's removal, or the author's departure from a circle, lists the record as
        still valid.
        """
        signer = (record.author, record.by)
        if signer not in self._is_removed_by_signer:
            self._is_removed_by_signer[signer] = removed_at(self._db, *signer) is not None
        if not self._is_removed_by_signer[signer] or is_listed_as_valid(self._db, record, sealed_in):
            return None
        if is_removal_complete(self._db, *signer):
            return IngestOutcome(IngestStatus.REFUSED, reason=DEVICE_REMOVED)
        # A missing part of the removal may list the record. So it waits for standing records, like a record
        # of an unknown device.
        return IngestOutcome(IngestStatus.UNKNOWN_DEVICE, reason=DEVICE_REMOVED)


def rejection_of(
    record: Record, inner: Record | None, now: int, cache: RejectionCache
) -> IngestOutcome | None:
    """Return the reason to reject a record, or None. Retractions are checked by `rejection_if_retracted`."""
    if record.audience is not None:
        return IngestOutcome(IngestStatus.REFUSED, reason="it is for a circle and was not sealed")
    if inner is not None and not isinstance(record.body, Sealed):
        return IngestOutcome(IngestStatus.REFUSED, reason="nothing is sealed in it")
    # A device's dates decide nothing, and the author key that could correct them may be on paper.
    if record.time > now + REFUSED_AHEAD_MS and not isinstance(record.body, Device | DeviceRetraction):
        return IngestOutcome(IngestStatus.REFUSED, reason=TOO_FAR_AHEAD)
    if record.expires is not None and record.expires <= now:
        return IngestOutcome(IngestStatus.REFUSED, reason="expired")
    if not (record.is_standing or record.kind == "grant"):
        floor = cache.floor_of(record.author)
        if floor is not None and (record.time, record.id) < (floor.time, floor.id):
            return IngestOutcome(IngestStatus.REFUSED, reason=BELOW_FLOOR)
    rejection = _device_rejection(record, cache)
    if rejection is None and inner is not None:
        if inner.audience is None:
            return IngestOutcome(IngestStatus.REFUSED, reason="a record without an audience was sealed")
        rejection = _device_rejection(inner, cache, record.id)
    return rejection


def _device_rejection(
    record: Record, cache: RejectionCache, sealed_in: Cid | None = None
) -> IngestOutcome | None:
    if isinstance(record.body, DeviceRetraction):
        return None
    device = record.body.device if isinstance(record.body, Device) else record.by
    device_owner = cache.author_of(device)
    if device_owner is not None and device_owner != record.author:
        return IngestOutcome(IngestStatus.REFUSED, reason="the device belongs to another author")
    if device_owner is None and not isinstance(record.body, Device):
        return IngestOutcome(IngestStatus.UNKNOWN_DEVICE)
    return cache.removed_device_rejection(record, sealed_in)


def rejection_if_retracted(
    db: sqlite3.Connection, record: Record, inner: Record | None = None
) -> IngestOutcome | None:
    """Return a rejection if the record, or the record sealed in it, was retracted."""
    rejection = _retraction_rejection(db, record)
    return rejection if rejection is not None or inner is None else _retraction_rejection(db, inner)


def _has_corrected_copy(db: sqlite3.Connection, record: Record) -> bool:
    row = db.execute(
        "SELECT 1 FROM replaced CROSS JOIN record ON record.rowid = replaced.record"
        " WHERE old = ? AND author = ? AND kind = ? AND time < ? AND understood",
        (record.id, record.author, record.kind, record.time - CLOCK_CORRECTION_MS),
    )
    return row.fetchone() is not None


def _retraction_rejection(db: sqlite3.Connection, record: Record) -> IngestOutcome | None:
    if record.kind in CORRECTED_KINDS and _has_corrected_copy(db, record):
        return IngestOutcome(IngestStatus.REFUSED, reason="its time was corrected")
    if isinstance(record.body, Retraction) or not (record.is_item or record.item is not None):
        return None
    if record.item is None:
        revoke_false_ownership(db, record)
    else:
        accept_claimed_owner(db, record)
    retraction_id = retraction_against(db, record.item_id, record.author) or remark_retraction(db, record)
    if retraction_id is None:
        drop = find_forbidding_drop(db, record)
        return (
            None
            if drop is None
            else IngestOutcome(IngestStatus.RETRACTED, reason=DROPPED, retraction_id=drop)
        )
    if record.id == record.item_id:
        # This proves that the item's owner made the retraction.
        extend_to_all_versions(db, record.item_id, record.author)
    elif record.kind in ABOUT_OR_RELAYED_KINDS:
        # Remember the id, so that it is not fetched from other peers.
        db.execute(
            "INSERT OR IGNORE INTO retracted_record (id, retraction) VALUES (?, ?)",
            (record.id, retraction_id),
        )
    return IngestOutcome(IngestStatus.RETRACTED, retraction_id=retraction_id)
