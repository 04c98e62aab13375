"""Receipts for the user's records, which connected peers give on request (SPEC, Keeping, Receipts).

Each connection has a loop that lists the pending records, asks the peer for receipts, and stores them.
`Receipts.answer` is the other side of that request.
"""

import asyncio
import sqlite3
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial
from itertools import batched
from typing import NamedTuple

from pkn_protocol.channel import messages as m
from pkn_protocol.records.ids import AuthorId, Cid, dag_cbor_cid
from pkn_protocol.records.reader_sets import is_reader_set
from pknd.base import log
from pknd.base.tasks import Tasks
from pknd.base.wakeup import Wakeup
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed
from pknd.network.channel.fetching import fetch_records
from pknd.social.trust.own_circles import TRUSTED
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.records.sync import deliveries
from pknd.storage.store.records.sync.deliveries import (
    PUBLIC_AUDIENCE,
    DeliveryStage,
    PendingDelivery,
    ReceiptState,
)
from pknd.storage.store.records.sync.left_records import (
    add_record_receipts,
    deliver_unlocked,
    note_read_by_helper,
    read_by_helper,
)

_PEER_FETCH_GRACE_SECONDS = 0.3
"""Time for the peer to store a new record and fetch its text."""
_FIRST_RETRY_SECONDS = 0.5
_MAX_RETRY_SECONDS = 600.0
_PAUSE_SECONDS_PER_RECORD = 0.002
"""Pause after a round for each record in it, so that the requests do not slow down a large import."""
_REPLY_TIMEOUT_SECONDS = 10.0
_READER_STALL_THRESHOLD_MS = 15_000
"""Time without progress after which a reader counts as stalled. One who wants a text fetches it sooner."""
_OWN_COPY_STAGE_RECEIPTS = {
    (DeliveryStage.LOCAL, m.Receipt.HELD),
    (DeliveryStage.LOCAL, m.Receipt.WAITING),
    (DeliveryStage.UNKNOWN, m.Receipt.WAITING),
}
"""Pairs of a stage and an own device's receipt which show that only the user's devices have a record."""


class _Backlog(NamedTuple):
    """Number of records that a peer was last asked for, and since when it has been that many."""

    size: int
    since: int


class Receipts:
    """Service that asks connected peers to confirm the user's records, and answers their requests."""

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        may_see: Callable[[Connection, bytes], bool],
    ) -> None:
        self._store = env.store
        self._people = people
        self._may_see = may_see
        self._wakeups: dict[Connection, Wakeup] = {}
        self._now = env.now
        self._backlogs: dict[Connection, _Backlog] = {}

    def find_stalled_readers(self) -> dict[AuthorId, int]:
        """Return the connected people who have long confirmed no pending record, each with its start."""
        return {
            connection.peer.author: backlog.since
            for connection, backlog in self._backlogs.items()
            if backlog.size and self._now() - backlog.since > _READER_STALL_THRESHOLD_MS
        }

    @asynccontextmanager
    async def serving(self, connection: Connection) -> AsyncIterator[None]:
        """Ask a peer for receipts while it is connected."""
        wakeup = self._store.changes.wakeup(Topic.UNDELIVERED, Topic.PEOPLE)
        self._wakeups[connection] = wakeup
        tasks = Tasks()
        tasks.begin(self._poll_receipts(connection, wakeup))
        try:
            yield
        finally:
            del self._wakeups[connection]
            self._backlogs.pop(connection, None)
            await tasks.stop()

    def retry_now(self, only_connection: Connection | None = None) -> None:
        """Ask one peer or all peers again soon, for example when a peer fetches a content."""
        for connection, wakeup in self._wakeups.items():
            if only_connection in (None, connection):
                wakeup.set()

    async def ask_all(self, seconds: float) -> None:
        """Ask all connected peers for receipts now, and wait at most `seconds`."""
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await asyncio.gather(*(self._collect_receipts(connection) for connection in self._wakeups))

    async def answer(self, connection: Connection, request: m.Arrived) -> m.Holds:
        """Tell an author which of their records this machine has stored."""
        author = connection.peer.author
        states = await self._store.read(
            lambda db: [deliveries.receipt_state_of(db, cid, author) for cid in request.ids]
        )
        return m.Holds(bytes(self._receipt_for(connection, state) for state in states))

    def _receipt_for(self, connection: Connection, state: ReceiptState | None) -> m.Receipt:
        if state is None or not self._may_see(connection, state.scope):
            return m.Receipt.MISSING
        # Only the user's own devices learn whether the record has reached another person.
        if connection.peer.author != self._people.view.me:
            return m.Receipt.HELD
        if not state.is_current or state.stage == DeliveryStage.UNKNOWN:
            return m.Receipt.HELD
        return m.Receipt.DELIVERED if state.stage is None else m.Receipt.WAITING

    async def _poll_receipts(self, connection: Connection, wakeup: Wakeup) -> None:
        """Ask a peer after each change, and at growing intervals while records are pending."""
        backoff = _FIRST_RETRY_SECONDS
        while True:
            await asyncio.sleep(_PEER_FETCH_GRACE_SECONDS)
            pending_count = await self._collect_receipts(connection)
            if pending_count != self._backlogs.get(connection, _Backlog(0, 0)).size:
                self._backlogs[connection] = _Backlog(pending_count, self._now())
            await asyncio.sleep(pending_count * _PAUSE_SECONDS_PER_RECORD)
            timeout = backoff if pending_count else None
            is_woken = await wakeup.wait(timeout)
            backoff = _FIRST_RETRY_SECONDS if is_woken else min(2 * backoff, _MAX_RETRY_SECONDS)

    async def _collect_receipts(self, connection: Connection) -> int:
        """Ask a peer for the receipts that it could give, and return the number of records asked about."""
        view = self._people.view
        peer = connection.peer.author
        if peer not in view.neighbours:
            return 0
        sealed, public = await self._store.read(lambda db: _list_pending_deliveries(db, view, peer))
        try:
            for batch in batched(sealed, m.MAX_IDS_PER_REQUEST):
                receipts = await self._request_receipts(connection, batch)
                await self._store_receipts(connection, batch, receipts)
            if not all(record.is_content for record in sealed):
                await self._forget_unreadable_changes(view, peer)
            # `arrived` is for sealed records only.
            for batch in batched(public, m.MAX_IDS_PER_REQUEST):
                receipts = await self._probe_holdings(connection, batch)
                await self._store_receipts(connection, batch, receipts)
        except ConnectionClosed, TimeoutError:
            pass  # The next round asks again.
        except DiskFull as error:
            log.failure("receipts.not_noted", error)
        return len(sealed) + len(public)

    async def _forget_unreadable_changes(self, view: PeopleView, peer: AuthorId) -> None:
        """Stop waiting for receipts of a team's changes from before all its present members joined."""
        for team in view.circles.values():
            if peer in recipients(view, team.id) and (tags := unreadable_tags(view, team.id)):
                await self._store.write(partial(deliveries.forget_changes_under, audience=team.id, tags=tags))

    async def _store_receipts(
        self, connection: Connection, pending: Sequence[PendingDelivery], receipts: bytes
    ) -> None:
        is_own_device = connection.peer.author == self._people.view.me
        # A copy on another device of the user is no delivery, but that device may know of one.
        proof_of_delivery = m.Receipt.DELIVERED if is_own_device else m.Receipt.HELD
        delivered_ids = []
        own_device_copy_ids = []
        for record, receipt in zip(pending, receipts, strict=False):
            if receipt == proof_of_delivery:
                delivered_ids.append(record.sealed_id)
            elif is_own_device and (record.stage, receipt) in _OWN_COPY_STAGE_RECEIPTS:
                own_device_copy_ids.append(record.sealed_id)
        if delivered_ids:
            await self._store.write(partial(self._note_delivered, connection=connection, ids=delivered_ids))
        if own_device_copy_ids:
            await self._store.write(partial(deliveries.mark_on_own_devices, sealed_ids=own_device_copy_ids))

    def _note_delivered(self, db: sqlite3.Connection, connection: Connection, ids: Sequence[Cid]) -> None:
        peer = connection.peer
        view = self._people.view
        if peer.author == view.me:
            deliveries.record_receipts(db, ids)
            return
        audiences = deliveries.audiences_of(db, ids)
        # A reader set has further readers, for whom the record stays due at helpers.
        add_record_receipts(db, peer.device, [cid for cid in audiences if is_reader_set(audiences[cid])])
        # A helper passes a note on only to those who have its key.
        passed_on = {cid for cid in audiences if audiences[cid] == TRUSTED and connection.is_helper}
        deliveries.record_receipts(db, set(ids) - passed_on)
        if passed_on:
            note_read_by_helper(db, peer.author, peer.device, passed_on)
            deliver_unlocked(db, view.trusted)

    async def _request_receipts(self, connection: Connection, pending: Sequence[PendingDelivery]) -> bytes:
        request = m.Arrived(tuple(record.sealed_id for record in pending))
        reply = await connection.request(request, timeout_s=_REPLY_TIMEOUT_SECONDS)
        return reply.held if isinstance(reply, m.Holds) else b""

    async def _probe_holdings(self, connection: Connection, pending: Sequence[PendingDelivery]) -> bytes:
        """Derive receipts by asking which blocks a peer has, and fetching the records back from it.

        This is for public records, for which peers give no receipts.
        """
        # In this way a device of the user can show only that it has a copy.
        is_own_device = connection.peer.author == self._people.view.me
        candidates = [
            record for record in pending if not is_own_device or record.stage == DeliveryStage.LOCAL
        ]
        blocks = await self._store.read(
            lambda db: {
                delivery.sealed_id: deliveries.last_blocks(db, delivery.row, m.MAX_IDS_PER_REQUEST)
                for delivery in candidates
            }
        )
        confirmed = await _probe_blocks(connection, [cid for cids in blocks.values() for cid in cids])
        complete_ids = tuple(sealed_id for sealed_id, cids in blocks.items() if confirmed.issuperset(cids))
        if complete_ids:
            async for records in fetch_records(
                connection, m.Fetch(complete_ids), timeout_s=_REPLY_TIMEOUT_SECONDS
            ):
                confirmed.update(dag_cbor_cid(block) for block in records.blocks)
        return bytes(record.sealed_id in confirmed for record in pending)


def recipients(view: PeopleView, audience: str) -> frozenset[AuthorId]:
    """Return the people whose receipt counts."""
    if audience == PUBLIC_AUDIENCE:
        return view.neighbours - {view.me} - view.blocked
    return view.readers(audience) - view.blocked


def unreadable_tags(view: PeopleView, audience: str) -> set[bytes]:
    """Return the tags of a team's keys that no other member gets, since all of them joined later."""
    team = view.circles.get(audience)
    members = recipients(view, audience)
    if team is None or not members or any(map(team.has_past, members)):
        return set()
    return set(team.epochs).difference(*map(team.readable_by, members))


def _list_pending_deliveries(
    db: sqlite3.Connection, view: PeopleView, peer: AuthorId
) -> tuple[list[PendingDelivery], list[PendingDelivery]]:
    """List the sealed and the public records for which a peer could give a receipt."""
    audiences = [
        audience
        for audience in deliveries.pending_audiences(db)
        if peer == view.me or peer in recipients(view, audience)
    ]
    if not audiences:
        return [], []
    public = deliveries.pending_public_records(db) if PUBLIC_AUDIENCE in audiences else []
    confirmed = read_by_helper(db, peer)
    pending = deliveries.pending_deliveries(db, audiences)
    return [record for record in pending if record.sealed_id not in confirmed], public


async def _probe_blocks(connection: Connection, cids: Sequence[Cid]) -> set[bytes]:
    """Return those of the blocks that a peer says it has."""
    confirmed_cids: set[bytes] = set()
    for batch in batched(cids, m.MAX_IDS_PER_REQUEST):
        reply = await connection.request(m.Have(batch), timeout_s=_REPLY_TIMEOUT_SECONDS)
        if isinstance(reply, m.Holds):
            confirmed_cids.update(cid for cid, is_stored in zip(batch, reply.held, strict=False) if is_stored)
    return confirmed_cids
