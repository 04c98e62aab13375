"""Receipts for the user's records, which connected peers give on request (SPEC, Keeping, Receipts)."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial

from pkn_protocol.channel import messages as m
from pkn_protocol.records.ids import AuthorId, dag_cbor_cid
from pknd.base import log
from pknd.base.tasks import Tasks
from pknd.base.wakeup import Wakeup
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed
from pknd.network.channel.fetching import fetch_records
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.records import deliveries
from pknd.storage.store.records.deliveries import PUBLIC, Holding, PendingDelivery, Stage
from pknd.storage.store.rows import parts

_GATHER_SECONDS = 0.3
"""Time for the peer to store a new record and fetch its text."""
_FIRST_SECONDS, _MAX_RETRY_SECONDS = 0.5, 600.0
_SECONDS_A_RECORD = 0.002
"""Pause after a round, so that the questions do not slow down an import of thousands."""
_REPLY_SECONDS = 10.0
_STALLED_MS = 15_000
"""A reader who wants a text fetches it far sooner."""
_COPIED = {
    (Stage.LOCAL, m.Receipt.HELD),
    (Stage.LOCAL, m.Receipt.WAITING),
    (Stage.UNKNOWN, m.Receipt.WAITING),
}
"""Stages and receipts of an own device which show that only the user's devices have a record."""


class Receipts:
    def __init__(
        self, env: Environment, people: CurrentView, may_see: Callable[[Connection, bytes], bool]
    ) -> None:
        self._store, self._people, self._may_see = env.store, people, may_see
        self._wakeups: dict[Connection, Wakeup] = {}
        self._now = env.now
        self._unconfirmed: dict[Connection, tuple[int, int]] = {}
        """The number of records that each peer was last asked for, and since when it has been that many."""

    def stalled(self) -> dict[AuthorId, int]:
        """Name the connected people who have long confirmed nothing that waits, and since when."""
        return {
            connection.peer.author: since
            for connection, (asked, since) in self._unconfirmed.items()
            if asked and self._now() - since > _STALLED_MS
        }

    @asynccontextmanager
    async def serving(self, connection: Connection) -> AsyncIterator[None]:
        """Ask a peer for receipts while it is connected."""
        wakeup = self._wakeups[connection] = self._store.changes.wakeup(Topic.UNDELIVERED, Topic.PEOPLE)
        tasks = Tasks()
        tasks.begin(self._keep_asking(connection, wakeup))
        try:
            yield
        finally:
            del self._wakeups[connection]
            self._unconfirmed.pop(connection, None)
            await tasks.stop()

    def retry_now(self, only: Connection | None = None) -> None:
        """Ask again soon, as when a peer fetches a content."""
        for connection, wakeup in self._wakeups.items():
            if only in (None, connection):
                wakeup.set()

    async def ask_all(self, seconds: float) -> None:
        """Ask now, and wait so long at most."""
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await asyncio.gather(*map(self._ask, self._wakeups))

    async def answer(self, connection: Connection, asked: m.Arrived) -> m.Holds:
        """Tell an author which of their records are here."""
        author = connection.peer.author

        def receipt(held: Holding | None) -> m.Receipt:
            if held is None or not self._may_see(connection, held.scope):
                return m.Receipt.MISSING
            if author != self._people.view.me or not held.is_current or held.stage == Stage.UNKNOWN:
                return m.Receipt.HELD
            return m.Receipt.DELIVERED if held.stage is None else m.Receipt.WAITING

        found = await self._store.read(
            lambda db: [deliveries.holding_of(db, cid, author) for cid in asked.ids]
        )
        return m.Holds(bytes(map(receipt, found)))

    async def _keep_asking(self, connection: Connection, wakeup: Wakeup) -> None:
        pause = _FIRST_SECONDS
        while True:
            await asyncio.sleep(_GATHER_SECONDS)
            asked = await self._ask(connection)
            if asked != self._unconfirmed.get(connection, (0, 0))[0]:
                self._unconfirmed[connection] = asked, self._now()
            await asyncio.sleep(asked * _SECONDS_A_RECORD)
            is_woken = await wakeup.wait(pause if asked else None)
            pause = _FIRST_SECONDS if is_woken else min(2 * pause, _MAX_RETRY_SECONDS)

    async def _ask(self, connection: Connection) -> int:
        """Ask for the receipts that a peer could give, and return their number."""
        view, peer = self._people.view, connection.peer.author

        def listed(db: sqlite3.Connection) -> tuple[list[PendingDelivery], list[PendingDelivery]]:
            audiences = deliveries.waiting_audiences(db)
            shared = [one for one in audiences if peer == view.me or peer in recipients(view, one)]
            public = deliveries.waiting_in_public(db) if PUBLIC in shared else []
            return deliveries.waiting_for(db, shared) if shared else [], public

        waiting, public = await self._store.read(listed) if peer in view.neighbours else ([], [])
        try:
            for part in parts(waiting, m.MAX_IDS_PER_REQUEST):
                await self._note(part, await self._receipts(connection, part), is_own=peer == view.me)
            # `arrived` is for sealed records only.
            for part in parts(public, m.MAX_IDS_PER_REQUEST):
                await self._note(part, await self._probe(connection, part), is_own=peer == view.me)
        except (ConnectionClosed, TimeoutError):
            pass  # The next round asks again.
        except DiskFull as error:
            log.failure("receipts.not_noted", error)
        return len(waiting) + len(public)

    async def _note(self, asked: Sequence[PendingDelivery], receipts: bytes, *, is_own: bool) -> None:
        delivered, copied = [], []
        for record, receipt in zip(asked, receipts, strict=False):
            if receipt == (m.Receipt.DELIVERED if is_own else m.Receipt.HELD):
                delivered.append(record.sealed)
            elif is_own and (record.stage, receipt) in _COPIED:
                copied.append(record.sealed)
        if delivered:
            await self._store.write(partial(deliveries.note_receipts, sealed=delivered))
        if copied:
            await self._store.write(partial(deliveries.note_on_own_devices, sealed=copied))

    async def _receipts(self, connection: Connection, asked: Sequence[PendingDelivery]) -> bytes:
        request = m.Arrived(tuple(record.sealed for record in asked))
        reply = await connection.request(request, timeout_s=_REPLY_SECONDS)
        return reply.held if isinstance(reply, m.Holds) else await self._probe(connection, asked)

    async def _probe(self, connection: Connection, asked: Sequence[PendingDelivery]) -> bytes:
        """Find out what a release before 0.5 holds: it names its blocks, and gives its records back."""
        # Such a device of the user can tell no more than that it has a copy.
        is_own = connection.peer.author == self._people.view.me
        open_ = [record for record in asked if not is_own or record.stage == Stage.LOCAL]
        blocks = await self._store.read(
            lambda db: {
                one.sealed: deliveries.last_blocks(db, one.row, m.MAX_IDS_PER_REQUEST) for one in open_
            }
        )
        held: set[bytes] = set()
        for part in parts([cid for cids in blocks.values() for cid in cids], m.MAX_IDS_PER_REQUEST):
            reply = await connection.request(m.Have(tuple(part)), timeout_s=_REPLY_SECONDS)
            if isinstance(reply, m.Holds):
                held.update(cid for cid, is_held in zip(part, reply.held, strict=False) if is_held)
        if whole := tuple(sealed for sealed, cids in blocks.items() if held.issuperset(cids)):
            async for records in fetch_records(connection, m.Fetch(whole), timeout_s=_REPLY_SECONDS):
                held.update(map(dag_cbor_cid, records.blocks))
        return bytes(record.sealed in held for record in asked)


def recipients(view: PeopleView, audience: str) -> frozenset[AuthorId]:
    """Return the people whose receipt counts."""
    return (view.neighbours - {view.me} if audience == PUBLIC else view.readers(audience)) - view.blocked
