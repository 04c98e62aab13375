"""Reading from the store what the user's readers lack, and what she has decided since she left a parcel."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterator, Mapping
from typing import NamedTuple

from pkn_protocol.mailbox.parts import MAX_PAYLOAD_BYTES
from pkn_protocol.parcels.format import MAX_KEYS, Label
from pkn_protocol.parcels.room import LIFETIME_MS, MAX_DEVICES
from pkn_protocol.parcels.sending import Decisions, Due, DueRecord, StoredFacts, is_held_back
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.records.payload import SEALED_CHUNK_BYTES
from pkn_protocol.records.reader_sets import is_reader_set
from pkn_protocol.sync.marks import Mark, OwnRecord
from pknd.social.trust.own_circles import TRUSTED, grantable_epochs
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.admission.removed_devices import removed_devices
from pknd.storage.store.records.sync.deliveries import DELETION_KINDS
from pknd.storage.store.records.sync.left_records import keys_by_reader
from pknd.storage.store.records.sync.marks import met_devices
from pknd.storage.store.rows import select_from_values
from pknd.storage.store.social.circles import circles_of
from pknd.storage.store.social.people import devices_of, untrust_times

_MAX_UNNAMED_BYTES = 32 * 1024 * 1024
"""Largest content for `trusted` that is copied for each friend. They fetch no larger one unasked."""


class Dues(NamedTuple):
    by_reader: dict[AuthorId, Due]
    judged_count: int
    """How often a record was judged for a reader, which measures the work of finding these."""


class _Candidate(NamedTuple):
    """One of the user's sealed records, with all that decides for whom it is due."""

    due: DueRecord
    own: OwnRecord
    facts: StoredFacts
    confirmed_by: frozenset[DeviceId]
    is_open: bool
    """Whether a mark says too little, since a reader with the record may lack its content."""


def read_decisions(db: sqlite3.Connection, me: AuthorId, labels: Collection[Label]) -> Decisions:
    """Read the user's decisions from the store, since the view of people may be a moment older."""
    ids = {cid for label in labels for cid in label.records}
    rows = select_from_values(
        db,
        "SELECT sealed.id, sealed.time, record.kind FROM found CROSS JOIN record AS sealed"
        " ON sealed.id = column1 CROSS JOIN record ON record.rowid = sealed.inner",
        [(cid,) for cid in ids],
    )
    return Decisions(
        me,
        blocked={author for (author,) in db.execute("SELECT author FROM person WHERE trust = 'blocked'")},
        untrusted_at=untrust_times(db),
        removed_devices=removed_devices(db),
        known_tags={tag for (tag,) in db.execute("SELECT tag FROM epoch WHERE author = ?", (me,))},
        stored={cid: StoredFacts(time, kind in DELETION_KINDS) for cid, time, kind in rows},
    )


def read_due(db: sqlite3.Connection, env: Environment, view: PeopleView, helper: AuthorId) -> Dues:
    """Read what each reader lacks. The helper is no reader: it gets its own records over the connection."""
    devices = {reader: slot_devices(db, reader) for reader in view.trusted - {helper}}
    records: dict[AuthorId, list[DueRecord]] = {reader: [] for reader in devices}
    marks = {met.device: met.mark for met in met_devices(db) if met.mark}
    untrusted_at = untrust_times(db)
    judged_count = 0
    for circle, readers in _carried_circles(db, view, helper):
        candidates = list(_read_candidates(db, env, circle)) if readers else []
        judged_count += len(candidates) * len(readers)
        for reader in readers:
            reader_devices = devices.setdefault(reader, slot_devices(db, reader))
            records.setdefault(reader, []).extend(
                candidate.due
                for candidate in candidates
                if not _is_confirmed(candidate, reader_devices, marks)
                if not is_held_back(candidate.facts, untrusted_at.get(reader))
            )
    trusted_tags = frozenset(_carried_tags(db, view.me, TRUSTED))
    confirmed_keys = keys_by_reader(db, view.trusted)
    by_reader = {
        reader: Due(
            frozenset(devices[reader]),
            {record.id: record for record in due_records},
            trusted_tags - confirmed_keys.get(reader, trusted_tags),
        )
        for reader, due_records in records.items()
        if devices[reader]
    }
    return Dues(by_reader, judged_count)


def slot_devices(db: sqlite3.Connection, person: AuthorId) -> list[DeviceId]:
    return devices_of(db, person)[:MAX_DEVICES]


def _carried_circles(
    db: sqlite3.Connection, view: PeopleView, helper: AuthorId
) -> Iterator[tuple[str, frozenset[AuthorId]]]:
    """List the user's circles whose records go into parcels, each with its readers."""
    for circle in circles_of(db, view.me):
        if only_member(circle) or is_reader_set(circle):
            yield circle, view.readers(circle) - view.blocked - {helper}
    if helper not in view.trusted:
        # A trusted helper reads these records, and passes them on itself. Any other would need a copy for
        # each friend, so only those get one whom it is known to serve.
        teams = (people for people in view.colleagues.values() if helper in people)
        yield TRUSTED, view.trusted & frozenset[AuthorId]().union(*teams)


def _carried_tags(db: sqlite3.Connection, me: AuthorId, circle: str) -> list[bytes]:
    """List the keys that a grant can give, even if a new key comes first."""
    return [epoch.key.tag for epoch in grantable_epochs(db, me, circle)][: MAX_KEYS - 1]


def _read_candidates(db: sqlite3.Connection, env: Environment, circle: str) -> Iterator[_Candidate]:
    now = env.now()
    for tag in _carried_tags(db, env.keys.author, circle):
        rows = db.execute(
            "SELECT sealed.rowid, sealed.id, sealed.time, sealed.expires, length(sealed.block),"
            " sealed.signer = ?3, record.kind, record.head, size, complete, stage NOT NULL,"
            " (SELECT group_concat(hex(device)) FROM record_receipt WHERE record = sealed.rowid)"
            " FROM record AS sealed CROSS JOIN record ON record.rowid = sealed.inner"
            " LEFT JOIN payload ON payload.record = record.rowid"
            " LEFT JOIN undelivered ON undelivered.record = record.rowid"
            " WHERE sealed.wire AND sealed.scope = ?1 AND sealed.author = ?2 AND +record.audience = ?4"
            " AND (sealed.expires IS NULL OR sealed.expires > ?5)",
            (tag, env.keys.author, env.keys.device, circle, now),
        )
        for row in rows:
            serial, cid, time, expires, length, is_from_here, kind, is_head = row[:8]
            size, is_complete, is_undelivered, confirmed_by = row[8:]
            is_recent = time > now - LIFETIME_MS
            # This device has no marks for what readers got from the user's other devices.
            if not (is_from_here or is_undelivered or is_recent):
                continue
            if circle == TRUSTED and (size or 0) > _MAX_UNNAMED_BYTES:
                continue
            if is_head and is_complete == 0 and size <= MAX_PAYLOAD_BYTES:
                continue
            has_payload = bool(is_complete) and size <= (MAX_PAYLOAD_BYTES if is_head else SEALED_CHUNK_BYTES)
            payload_bytes = size if has_payload else 0
            is_large = payload_bytes > SEALED_CHUNK_BYTES
            lacks_content = is_undelivered or (is_reader_set(circle) and kind == "file" and is_recent)
            yield _Candidate(
                DueRecord(cid, tag, circle, length + payload_bytes, circle != TRUSTED, has_payload, is_large),
                OwnRecord(serial, cid, tag, time, expires, is_standing=False),
                StoredFacts(time, kind in DELETION_KINDS),
                frozenset(DeviceId(bytes.fromhex(key)) for key in (confirmed_by or "").split(",") if key),
                is_open=has_payload and bool(is_head and lacks_content),
            )


def _is_confirmed(
    candidate: _Candidate, devices: Collection[DeviceId], marks: Mapping[DeviceId, Mark]
) -> bool:
    if not candidate.confirmed_by.isdisjoint(devices):
        return True
    return not candidate.is_open and any(
        device in marks and marks[device].covers(candidate.own) for device in devices
    )
