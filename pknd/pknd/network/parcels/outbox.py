"""The sender's side: keeping her parcels at one connected helper up to date.

`pkn_protocol.parcels.sending` has the rules. Withdrawals come first, and are judged again before each piece
of a new parcel.
"""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Collection, Mapping, Sequence
from contextlib import aclosing
from functools import partial

from pkn_protocol.channel import messages as m
from pkn_protocol.mailbox.files import BadFile
from pkn_protocol.mailbox.parts import MAX_PAYLOAD_BYTES
from pkn_protocol.parcels.format import Label, is_receipt, open_label
from pkn_protocol.parcels.room import LIFETIME_MS, SMALL_BYTES
from pkn_protocol.parcels.sending import (
    Decisions,
    Due,
    DueRecord,
    LeftParcel,
    Plan,
    has_due,
    is_spare,
    plan_parcels,
)
from pkn_protocol.records.ids import AuthorId, Cid
from pknd.network.parcels.dependencies import ParcelDependencies, chosen_helpers
from pknd.network.parcels.due import Backlog, read_decisions, read_due
from pknd.network.parcels.link import HelperLink, Listing
from pknd.network.parcels.packing import Packed, UnreadablePayload, pack, read_pieces
from pknd.network.parcels.unpacking import take_own_parcel
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.sync.deliveries import record_receipts
from pknd.storage.store.records.sync.left_records import (
    LeftRecord,
    add_key_receipts,
    add_record_receipts,
    deliver_unlocked,
    replace_left_records,
)
from pknd.storage.store.social.people import devices_of

DECISION_TOPICS = (Topic.PEOPLE, Topic.SETTINGS, Topic.REMOVALS, Topic.OWN_STATE)
"""The changes after which a parcel may have to go."""
_DOUBT_SECONDS = 60.0
"""Pause after a parcel has vanished. Another device may have withdrawn it, and its reason is on the way."""


class Outbox:
    """The user's parcels at one helper, for the time of a connection. Its methods must take turns."""

    def __init__(self, deps: ParcelDependencies, link: HelperLink) -> None:
        self._deps = deps
        self._env = deps.env
        self._store = deps.env.store
        self._link = link
        self._parcels: dict[bytes, LeftParcel] = {}
        self._taken_names: set[bytes] = set()
        self._noted_records: set[LeftRecord] | None = None
        self._unreadable: set[Cid] = set()
        self._backlog: Backlog | None = None
        self._judged_at = -1
        """The count of changes at which the parcels were last judged."""
        self.refused_sizes: dict[AuthorId, int] = {}
        """By reader, the smallest parcel for which the helper had no room since the last listing."""
        self.connected_readers: Collection[AuthorId] = ()
        self.resume_times: dict[AuthorId, float] = {}
        """By reader, the monotonic time until which nothing is left for her."""

    async def read_listing(self, listing: Listing) -> None:
        """Take the helper's list: store its receipts, and withdraw the parcels that are not the user's."""
        parcels = await asyncio.to_thread(self._open_labels, listing.left)
        newly_confirmed = [
            parcel
            for name, parcel in parcels.items()
            if parcel.confirmed_by and self._parcels.get(name) != parcel
        ]
        for name, parcel in self._parcels.items():
            if name not in parcels and parcel.device == self._env.keys.device:
                self.resume_times[parcel.label.reader] = self._env.monotonic() + _DOUBT_SECONDS
        self._taken_names &= parcels.keys()
        self.refused_sizes.clear()
        # A label that this device cannot open may hide something that the user has taken back.
        await self._link.withdraw({entry.name for entry in listing.left} - parcels.keys())
        if newly_confirmed:
            await self._store.write(partial(self._store_receipts, parcels=newly_confirmed))
        self._parcels = parcels

    async def withdraw_outdated(self) -> None:
        """Withdraw the parcels that the user's later decisions forbid."""
        decisions = await self._withdraw_forbidden()
        unknown = [
            parcel
            for parcel in self._parcels.values()
            if decisions.lack_record(parcel.label) and self._may_have_news(parcel)
        ]
        for parcel in unknown:
            await take_own_parcel(self._deps, self._link, parcel.name, parcel.size)
            self._taken_names.add(parcel.name)
        if unknown:
            await self._withdraw_forbidden()
        await self._note_left_records()

    async def leave_due(self) -> int:
        """Leave what readers lack, and withdraw what they no longer need. Return `Dues.judged_count`."""
        if not self._may_leave():
            return 0
        view = self._deps.people.view
        dues, judged_count, self._backlog = await self._store.read(
            lambda db: read_due(db, self._env, view, self._link.helper, self._backlog)
        )
        await self._withdraw(
            [parcel.name for parcel, due in self._own_parcels(dues) if is_spare(parcel, due)]
        )
        # The helper need not learn of what a connected reader fetches herself.
        self.connected_readers = dues.keys() & self._deps.network.connected_authors()
        now = self._env.monotonic()
        self.resume_times = {reader: time for reader, time in self.resume_times.items() if time > now}
        readers = sorted(dues.keys() - self.connected_readers - self.resume_times.keys())
        refused_before = dict(self.refused_sizes)
        await self._leave_planned({reader: dues[reader] for reader in readers}, refused_before)
        if refused := [
            reader for reader, size in self.refused_sizes.items() if refused_before.get(reader) != size
        ]:
            await self._make_room(dues)
            for reader in refused:
                del self.refused_sizes[reader]
            await self._leave_planned({reader: dues[reader] for reader in refused}, refused)
        await self._note_left_records()
        return judged_count

    def _may_leave(self) -> bool:
        is_stopped = self._store.pause.is_active or self._deps.people.is_this_device_removed
        return self._deps.may_leave_with(self._link.helper) and not is_stopped

    def _open_labels(self, entries: Sequence[m.OwnParcel]) -> dict[bytes, LeftParcel]:
        removed_devices = self._deps.people.view.removed_devices
        parcels = {}
        for entry in entries:
            try:
                cover, label = open_label(entry.label, self._env.keys.device_key)
            except BadFile:
                continue
            if cover.author != self._env.keys.author:
                continue
            confirmed_by = frozenset(
                device
                for device, signature in entry.receipts
                if (label.reader, device) not in removed_devices and is_receipt(label, device, signature)
            )
            parcels[entry.name] = LeftParcel(
                entry.name, entry.size, cover.device, cover.time, label, confirmed_by
            )
        return parcels

    def _store_receipts(self, db: sqlite3.Connection, parcels: Sequence[LeftParcel]) -> None:
        for parcel in parcels:
            label = parcel.label
            devices = parcel.confirmed_by.intersection(devices_of(db, label.reader))
            for device in devices:
                add_record_receipts(db, device, label.records)
                add_key_receipts(db, device, label.keys)
            if devices:
                record_receipts(db, _without_oversized(db, label.records))
        deliver_unlocked(db, self._deps.people.view.trusted)

    async def _withdraw_forbidden(self, pending: Label | None = None) -> Decisions:
        self._judged_at = self._store.changes.count(*DECISION_TOPICS)
        labels = [parcel.label for parcel in self._parcels.values()] + ([pending] if pending else [])
        decisions = await self._store.read(lambda db: read_decisions(db, self._env.keys.author, labels))
        await self._withdraw(
            [name for name, parcel in self._parcels.items() if self._must_go(parcel, decisions)]
        )
        return decisions

    def _must_go(self, parcel: LeftParcel, decisions: Decisions) -> bool:
        label = parcel.label
        helper = self._link.helper
        view = self._deps.people.view
        if decisions.forbid(label) or (decisions.lack_record(label) and not self._may_have_news(parcel)):
            return True
        if parcel.device == self._env.keys.device:
            has_lost_keys = bool(label.keys) and label.reader not in view.trusted
            return has_lost_keys or not self._deps.may_leave_with(helper)
        # Another device may know of a consent or a trust that this one has not heard of.
        is_rejected = helper in decisions.untrusted_at and helper not in chosen_helpers(view)
        return is_rejected or self._deps.consent is False

    def _may_have_news(self, parcel: LeftParcel) -> bool:
        """Tell whether a record that only the parcel has may be unknown to this device, and not deleted."""
        return parcel.name not in self._taken_names and not self._is_remembered(parcel)

    def _is_remembered(self, parcel: LeftParcel) -> bool:
        """Tell whether this device has left a parcel, and has not returned to an earlier state since."""
        rollback = self._store.pause.rollback
        is_forgotten = rollback is not None and parcel.time <= rollback.time
        return parcel.device == self._env.keys.device and not is_forgotten

    def _own_parcels(self, dues: Mapping[AuthorId, Due]) -> list[tuple[LeftParcel, Due]]:
        """List the parcels that this device may replace, each with what its reader lacks."""
        parcels = filter(self._is_remembered, self._parcels.values())
        return [(parcel, dues[parcel.label.reader]) for parcel in parcels if parcel.label.reader in dues]

    async def _withdraw(self, names: Collection[bytes]) -> None:
        await self._link.withdraw(names)
        for name in names:
            self._parcels.pop(name, None)
            self.refused_sizes.clear()

    async def _make_room(self, dues: Mapping[AuthorId, Due]) -> None:
        """Withdraw the parcels that wait only for readers' further devices, if a refused one may then fit."""
        delivered = [parcel for parcel, due in self._own_parcels(dues) if not has_due(parcel, due)]
        smallest_size = min(self.refused_sizes.values())
        if smallest_size <= max(SMALL_BYTES, sum(parcel.size for parcel in delivered)):
            await self._link.withdraw([parcel.name for parcel in delivered])
            for parcel in delivered:
                del self._parcels[parcel.name]

    async def _leave_planned(self, dues: Mapping[AuthorId, Due], tight_readers: Collection[AuthorId]) -> None:
        def make_plans(parcels: Sequence[LeftParcel]) -> dict[AuthorId, Plan]:
            plans = {}
            for reader, due in dues.items():
                left = [parcel for parcel in parcels if parcel.label.reader == reader]
                plans[reader] = plan_parcels(
                    due, left, self._env.keys.device, is_tight=reader in tight_readers
                )
            return plans

        plans = await asyncio.to_thread(make_plans, list(self._parcels.values()))
        parcels = [(reader, records) for reader, plan in plans.items() for records in plan.parcels]
        # One reader's film must not hold up the answer for another.
        parcels.sort(key=lambda parcel: _is_large(parcel[1]))
        unserved = set()
        for reader, records in parcels:
            if _is_large(records):
                await self._note_left_records()
            if not await self._leave(reader, dues[reader], records):
                unserved.add(reader)
        await self._withdraw([name for reader in plans.keys() - unserved for name in plans[reader].replaced])

    async def _leave(self, reader: AuthorId, due: Due, records: Sequence[DueRecord]) -> bool:
        """Leave one parcel, and tell whether the helper has it now."""
        readable = [record for record in records if record.id not in self._unreadable]
        size = sum(record.size for record in readable)
        if (records and not readable) or size >= self.refused_sizes.get(reader, m.PARCEL_BYTES):
            return False
        packed = await pack(self._deps, reader, due, readable, self._unreadable)
        if packed is None or not await self._is_still_allowed(packed.label, is_new=True):
            return False
        is_taken = await self._upload(packed)
        if is_taken:
            device = self._env.keys.device
            self._parcels[packed.name] = LeftParcel(
                packed.name, packed.size, device, self._env.now(), packed.label
            )
        elif is_taken is not None:
            self.refused_sizes[reader] = size
        return bool(is_taken)

    async def _upload(self, packed: Packed) -> bool | None:
        """Send a parcel, and tell whether the helper took it. Return None if this side gave it up."""
        if not await self._link.ask(
            m.Leave(packed.name, packed.label.reader, packed.size, packed.sealed_label)
        ):
            return False
        try:
            async with aclosing(read_pieces(self._env, packed)) as pieces:
                async for piece in pieces:
                    if not await self._is_still_allowed(packed.label):
                        break
                    if not await self._link.ask(m.Piece(piece)):
                        return False
                else:
                    return True
        except UnreadablePayload:
            self._unreadable.update(packed.label.records)
        # An empty piece makes the helper delete the others.
        await self._link.ask(m.Piece(b""))
        return None

    async def _is_still_allowed(self, label: Label, *, is_new: bool = False) -> bool:
        if is_new or self._judged_at != self._store.changes.count(*DECISION_TOPICS):
            decisions = await self._withdraw_forbidden(label)
            if decisions.forbid(label) or decisions.lack_record(label):
                return False
        return self._may_leave()

    async def _note_left_records(self) -> None:
        records = set[LeftRecord]()
        for parcel in self._parcels.values():
            label = parcel.label
            ids = [*label.records, *([None] if label.keys else [])]
            records.update(LeftRecord(label.reader, cid, parcel.time + LIFETIME_MS) for cid in ids)
        if records == self._noted_records:
            return

        def note(db: sqlite3.Connection) -> None:
            whole = set(_without_oversized(db, {record.id for record in records if record.id}))
            left = [record for record in records if record.id is None or record.id in whole]
            replace_left_records(db, self._link.helper, self._link.device, left)

        await self._store.write(note)
        self._noted_records = records


def _is_large(records: Sequence[DueRecord]) -> bool:
    return any(record.is_large for record in records)


def _without_oversized(db: sqlite3.Connection, sealed_ids: Collection[Cid]) -> list[Cid]:
    """Leave out the records whose payloads are too large for a parcel, which has only their summaries."""
    query = "SELECT 1 FROM record JOIN payload ON payload.record = record.inner WHERE id = ? AND size > ?"
    return [cid for cid in sealed_ids if not db.execute(query, (cid, MAX_PAYLOAD_BYTES)).fetchone()]
