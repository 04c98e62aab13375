"""Synchronisation with all peers: passes events to the state machine, and carries out its effects.

All decisions are made in `pkn_protocol.sync.node`. This module adds the store, threads, connections and the
clock.
"""

from __future__ import annotations

import asyncio
import itertools
import sqlite3
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Mapping, Sequence
from functools import partial

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.errors import CloseCode
from pkn_protocol.gossip.spreading import TreeSpreading
from pkn_protocol.reconciliation.sums import comparison_instant
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.records.model import DeviceRetraction, Grant, Record, Sealed
from pkn_protocol.records.rosters import ROSTER_FIELD, name_in
from pkn_protocol.sync import effects as e
from pkn_protocol.sync.facts import Circle, Circles, ConnectionInfo, Horizon, Progress, Stored
from pkn_protocol.sync.node import SyncNode
from pkn_protocol.sync.wants import Floor, PairKey
from pkn_protocol.trust.leads import Partners
from pknd.base import log
from pknd.base.listeners import Listeners
from pknd.base.tasks import Tasks, record_failure, run_with_restarts
from pknd.base.wakeup import Wakeup
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed
from pknd.network.channel.fetching import fetch_records
from pknd.network.channel.network import Network
from pknd.network.sync.future_devices import push_future_devices
from pknd.network.sync.grants import GrantExchange
from pknd.network.sync.intake import NO_ROOM, CheckedBatch, IngestResult, Intake, may_deliver
from pknd.network.sync.late_retractions import is_late_retraction, sealed_blocks, send_late_retractions
from pknd.network.sync.peer import SyncPeer
from pknd.network.sync.shares import DiskShares
from pknd.network.sync.store_reads import (
    BlockFilter,
    facts_of,
    known_short_ids,
    locate_records,
    read_ids,
    read_records,
    read_rows,
)
from pknd.social.circles.admin_rights import find_former_admin_updates, update_former_admins
from pknd.social.circles.departures import apply_departures, pending_departures
from pknd.social.people.service import People
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents.blocks import COPY_SCOPE
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.records.floors import all_floors
from pknd.storage.store.records.lead_quota import lift_cuts
from pknd.storage.store.records.row_feed import CommittedRowChanges
from pknd.storage.store.social.acquaintances import remember_acquaintances
from pknd.storage.store.social.circles import Epoch, epochs
from pknd.storage.store.social.teams import known_circles

REMOVED_BY_OWNER = "the device was removed by its owner"
FETCH_TIMEOUT_S = 30.0
_MAX_SLEEP_SECONDS = 60.0
"""Longest sleep of the timer. The clock may be set meanwhile, so that a wake-up time comes earlier."""
_BURST_GAP_SECONDS, _MAX_BURST_WAITS = 0.5, 10
"""A burst of vouches ends after a gap of this length, or at the latest after that many waits."""
_MAX_BATCH_WRITES = 64
"""Limit on batches on their way to the disk. Further ones wait, and are dropped if their connection ends."""
_MAX_GRANT_WRITES = 4
"""Limit on `grants` messages being stored. Any stranger can send them, so they take no slot of a batch."""


class Sync:
    """Service that keeps the store in step with all connected peers, by driving a `SyncNode`."""

    def __init__(
        self, env: Environment, people: People, network: Network, *, max_disk: Callable[[], int]
    ) -> None:
        self._env = env
        self._people = people
        self._network = network
        self.shares = DiskShares(people, max_disk, env.now)
        self._spreading = TreeSpreading(chance=env.random)
        self._node = SyncNode(Horizon(env.keys.author, {env.keys.author: 0}), {}, spreading=self._spreading)
        self._grants = GrantExchange(env, people, self.shares.caps)
        self._epochs: dict[bytes, Epoch] = {}
        self._floors: Mapping[AuthorId, Floor] = {}
        self._partners = Partners()
        self._connection_ids = itertools.count(1)
        self._peers_by_connection: dict[Connection, SyncPeer] = {}
        self._active_peers: dict[int, SyncPeer] = {}
        self.received = Listeners[[IngestResult, Connection | None]]()
        """Listeners for the records from a peer or a bundle, called once the records are on disk."""
        self._wake_at: int | None = None
        self._timer_changed = Wakeup()
        self._vouch_received = Wakeup()
        self._grants_due = False
        self._refresh_due = env.store.changes.wakeup(Topic.FLOORS)
        self._refresh_lock = asyncio.Lock()
        self._write_tasks = Tasks()
        self._batch_slots = asyncio.Semaphore(_MAX_BATCH_WRITES)
        self._grant_slots = asyncio.Semaphore(_MAX_GRANT_WRITES)
        self._intake = Intake(
            env,
            epochs=lambda: {tag: epoch.key for tag, epoch in self._epochs.items()},
            near=lambda: people.view.trust_network,
            quota=self.shares.quota,
            caps=self.shares.caps,
            circle_quota=self.shares.circle_quota,
            lead_quota=self.shares.lead_quota,
        )

    async def start(self) -> None:
        """Read what the store knows of circles and floors, and follow it from now on."""
        self._env.store.rows.watch(self._on_rows, lambda: comparison_instant(self._env.now()))
        await self._refresh()

    async def run(self) -> None:
        """Run the state machine's timer and follow changes, as long as the daemon runs."""
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self._follow_changes())
            tasks.create_task(self._follow_vouches())
            tasks.create_task(self._end_author_pauses())
            while True:
                await self._sleep()
                if self._wake_at is not None and self._env.now() >= self._wake_at:
                    self._wake_at = None
                    self._run_effects(self._node.timer(self._env.now()))

    async def stop(self) -> None:
        """Stop the write tasks and the signature process. Remaining signatures are verified in threads."""
        await self._write_tasks.stop()
        self._intake.close()

    def announce(self, records: Sequence[Record]) -> None:
        """Offer newly stored records to all connected peers that want them."""
        if any(isinstance(record.body, Grant) for record in records):
            self._grants_due = True
            self._refresh_due.set()
        self._report_device_removals(records)
        self._wake_retraction_senders(records)
        if not self._active_peers:
            # Whoever connects later compares.
            return
        # Members of a named circle learn of a new list from each other.
        facts = [
            facts_of(record)
            for record in records
            if not isinstance(record.body, Grant) or ROSTER_FIELD in record.extra
        ]
        self._run_effects(self._node.published(facts, self._env.now()))

    async def ingest_bundle(self, blocks: Sequence[bytes], packer: AuthorId) -> IngestResult:
        """Store the records of a bundle file, by the same rules as if a peer of `packer` had sent them."""
        view = self._people.view
        if packer not in view.former_contacts | view.trusted | view.blocked | {view.me}:
            await self._env.store.write(lambda db: remember_acquaintances(db, [packer]))
            await self._people.refresh()
        wanted_authors = (view.trust_network | {packer}) - view.blocked
        result = await self._intake.check_and_store(
            blocks, wanted_authors.__contains__, partial(may_deliver, view, packer)
        )
        if packer != view.me and await self._grants.open_stored(packer):
            result.people_changed = True
        # The file's next records are judged by these vouches, and nothing would bring them again.
        result.people_changed |= _has_vouch(result)
        await self._refresh_people_if_changed(result)
        self.announce(result.added)
        await self._notify_received(result, None)
        return result

    async def ingest_from_mailbox(
        self,
        blocks: Sequence[bytes],
        authors: Collection[AuthorId],
        is_acceptable: Callable[[Record, Record | None], bool],
    ) -> None:
        """Store records from a mailbox's file. `is_acceptable` gets each record and the record inside it."""
        checked = await self._intake.check(blocks, authors.__contains__, lambda tag, inner: True)
        passed = [arrival for arrival in checked.arrivals if is_acceptable(arrival.record, arrival.inner)]

        async def store_batch() -> None:
            result = await self._intake.store(CheckedBatch(passed, checked.result))
            await self._refresh_people_if_changed(result)
            self.announce(result.added)
            await self._notify_received(result, None)

        await self._run_shielded(store_batch, self._batch_slots)

    def reconnect(self) -> None:
        """End all connections, so that the next ones begin without refused records."""
        for peer in self._active_peers.values():
            peer.enqueue(e.Close(peer.connection_id, CloseCode.GOING_AWAY, "connecting again"))

    def peers(self) -> dict[DeviceId, SyncPeer]:
        """Return the peers that are being synchronised now, by device."""
        return {peer.connection.peer.device: peer for peer in self._active_peers.values()}

    def is_caught_up(self, *, compared: bool = False) -> bool:
        """Tell whether all records that are known to be missing have come from the connected peers.

        With `compared`, no comparison may be due that could find more. Strangers do not count, since they
        could announce records for ever.
        """
        view = self._people.view
        return not any(
            self._is_behind(self._peers_by_connection.get(connection), compared=compared)
            for connection in self._network.connections.values()
            if connection.peer.author in view.distances or connection.peer.author in view.all_time_colleagues
        )

    async def wait_until_caught_up(self, seconds: float, *, compared: bool = False) -> bool:
        """Wait until `is_caught_up`, and return whether that took less than `seconds`."""
        condition = partial(self.is_caught_up, compared=compared)
        return await self._env.store.changes.wait_until(condition, Topic.SYNC, seconds=seconds)

    def _is_behind(self, peer: SyncPeer | None, *, compared: bool) -> bool:
        if peer is None or not peer.started.is_set():
            return compared
        if peer.connection_id not in self._active_peers:
            return False
        return (
            self._node.is_catching_up(peer.connection_id)
            if compared
            else self._node.progress(peer.connection_id).known > 0
        )

    def progress(self) -> Progress:
        """Return how many of the records that were found to be missing have been received."""
        return self._node.progress()

    def progress_by_device(self) -> Mapping[DeviceId, Progress]:
        """Return the `progress` of each device that is connected now."""
        return {device: self._node.progress(peer.connection_id) for device, peer in self.peers().items()}

    def record_counts(self, device: DeviceId) -> tuple[int, int]:
        """Count the records received in full from a connected device, duplicates included, and sent to it."""
        peer = self.peers().get(device)
        return (0, 0) if peer is None else self._node.counts(peer.connection_id)

    def exchanged_authors(self, device: DeviceId) -> frozenset[AuthorId]:
        """Return the near authors whose records are exchanged with a connected device."""
        peer = self.peers().get(device)
        if peer is None:
            return frozenset()
        return frozenset(
            author
            for author in self._people.view.trust_network
            if self._node.brings(peer.connection_id, author)
        )

    def knows_other_authors(self, connection: Connection) -> bool:
        """Tell whether a peer has leads, wants authors whom this machine does not, or has not said yet."""
        view = self._people.view
        if not view.neighbours.issuperset(view.partners.lead_lists.get(connection.peer.author, ())):
            return True
        peer = self.peers().get(connection.peer.device)
        return peer is None or self._node.peer_may_want_others(peer.connection_id)

    def may_see(self, connection: Connection, scope: bytes) -> bool:
        """Tell whether a peer may have the records and blocks of a scope."""
        if scope == COPY_SCOPE:
            return connection.peer.author in self._people.view.neighbours
        return self._node.may_see(self._ensure_peer(connection).connection_id, scope)

    async def wait_for_proofs(self, connection: Connection) -> None:
        """Wait until `may_see` knows a new peer. A request for a block can overtake the peer's proofs."""
        await self._ensure_peer(connection).wait_for_proofs()

    async def serve(self, connection: Connection) -> None:
        """Keep in step with a peer until its connection ends."""
        peer = self._ensure_peer(connection)
        if connection.peer.author not in self._people.view.distances:
            self.shares.strangers.add(connection.peer.author)
        try:
            await peer.run(lambda: self._start_session(peer))
        except* ConnectionClosed:
            await connection.close(CloseCode.GOING_AWAY, "the connection was lost")
        finally:
            self._update_counts(peer)
            self._active_peers.pop(peer.connection_id, None)
            self._run_effects(self._node.disconnected(peer.connection_id, self._env.now()))
            log.event(
                "sync.ended",
                device=connection.peer.device.hex()[:16],
                records_in=peer.records_in,
                records_out=peer.records_out,
            )

    async def receive(self, connection: Connection, message: m.Message) -> None:
        """Handle a peer's message, one at a time.

        This waits until `serve` has begun, and while the connection has too much work pending.
        """
        peer = self._ensure_peer(connection)
        await peer.started.wait()
        while self._node.is_full(peer.connection_id):
            peer.room_freed.clear()
            await peer.room_freed.wait()
        self._run_effects(self._node.received(peer.connection_id, message, self._env.now()))
        if isinstance(message, m.Want):
            peer.proofs_received.set()
            peer.devices_due.set()

    async def answer_fetch(
        self, connection: Connection, fetch: m.Fetch, block_filter: BlockFilter
    ) -> AsyncIterator[m.Records]:
        """Yield the replies to a peer's request for records."""
        peer = self._ensure_peer(connection)
        await peer.started.wait()

        def start_request(number: int) -> None:
            self._run_effects(self._node.requested(peer.connection_id, number, fetch, self._env.now()))

        async for records in peer.stream_replies(start_request, block_filter):
            yield records

    async def on_people_changed(self) -> None:
        """Update quotas, wanted authors and grants after trust or vouches have changed."""
        self.shares.strangers.forget(self._people.view.distances.keys())
        try:
            await self._lift_lead_cuts()
            await self._env.store.write(self.shares.lift_floors)
        except DiskFull as error:
            # There is no room for what was left out either; the next change of people looks at them again.
            log.failure("sync.floors_not_lifted", error)
        await self._refresh()
        self._run_effects(self._node.grants_due(self._env.now()))

    async def use_freed_space(self) -> None:
        """Ask again for the records of circles that were cut off by a quota, if there is room now."""
        if bool(self._floors) and await self._env.store.read(self.shares.has_gained_room):
            await self.on_people_changed()

    async def update_leads(self) -> None:
        """Bring the leads that are named to peers, and wanted from them, up to the current view."""
        before = self._partners
        partners = self._people.view.partners
        if partners != before:
            await self._refresh()
        if partners.lead_lists != before.lead_lists:
            await self.enforce_lead_quota()

    async def enforce_lead_quota(self) -> None:
        """Fit the records of leads into their quota, after the quota or the lists of leads have changed."""
        quota = self.shares.lead_quota()
        try:
            has_left_out_leads = await self._env.store.write(quota.enforce) if quota.leads else False
            if has_left_out_leads:
                await self._people.refresh()
            await self._lift_lead_cuts()
        except DiskFull as error:
            # No record can be stored either; the next batch keeps the quota.
            log.failure("sync.leads_not_fitted", error)

    async def _lift_lead_cuts(self) -> None:
        if authors := await self._env.store.read(self.shares.lead_quota().liftable_authors):
            await self._env.store.write(partial(lift_cuts, authors=authors))
            await self._people.refresh()

    def _start_session(self, peer: SyncPeer) -> None:
        identity = peer.connection.peer
        self._active_peers[peer.connection_id] = peer
        pair_key = PairKey.of(self._env.keys.device_key, identity.device)
        meeting = ConnectionInfo(
            identity.device,
            identity.author,
            peer.connection.outbound,
            identity.transcript,
            pair_key,
            identity.device_record.block,
        )
        self._run_effects(self._node.connected(peer.connection_id, meeting, self._env.now()))
        peer.spawn(
            push_future_devices(self._env, peer, pair_key, partial(self._node.brings, peer.connection_id))
        )
        peer.spawn(
            send_late_retractions(self._env.store, peer, partial(self._node.may_see, peer.connection_id))
        )

    def _ensure_peer(self, connection: Connection) -> SyncPeer:
        """Return a connection's `SyncPeer`, which is created when the connection is first seen."""
        peer = self._peers_by_connection.get(connection)
        if peer is None:
            # Weak keys would never go, since each value holds its connection.
            self._peers_by_connection = {
                known_connection: known_peer
                for known_connection, known_peer in self._peers_by_connection.items()
                if not known_connection.closed
            }
            peer = self._peers_by_connection[connection] = SyncPeer(next(self._connection_ids), connection)
        return peer

    def _update_counts(self, peer: SyncPeer) -> None:
        if peer.connection_id in self._active_peers:
            peer.records_in, peer.records_out = self._node.counts(peer.connection_id)

    def _run_effects(self, effects: Sequence[e.Effect]) -> None:
        self._env.store.changes.notify(Topic.SYNC)
        for effect in effects:
            if isinstance(effect, e.WakeAt):
                self._wake_at = effect.time
                self._timer_changed.set()
                continue
            peer = self._active_peers.get(effect.conn)
            if peer is not None:
                self._run_peer_effect(effect, peer)

    def _run_peer_effect(self, effect: e.ConnectionEffect, peer: SyncPeer) -> None:
        match effect:
            case e.Send() | e.Close():
                if not peer.enqueue(effect):
                    # Deferred, since the state machine may be in the middle of many such effects.
                    loop = asyncio.get_running_loop()
                    loop.call_soon(self._on_push_dropped, peer)
            case e.Reply(number=number, records=records):
                peer.add_reply(number, records)
            case e.InStep():
                self._update_counts(peer)
                peer.in_step.set()
                peer.devices_due.set()
            case _:
                peer.spawn(self._run_slow_effect(effect, peer))
        if not self._node.is_full(peer.connection_id):
            peer.room_freed.set()

    async def _run_slow_effect(self, effect: e.WorkEffect, peer: SyncPeer) -> None:
        """Carry out an effect that takes time, and give the answer to the state machine."""
        match effect:
            case e.Request():
                await self._fetch(effect, peer)
            case e.StoreBatch():
                await self._ingest_batch(effect, peer)
            case _:
                self._answer_node(effect, await self._run_local_work(effect, peer))
        if not self._node.is_full(peer.connection_id):
            peer.room_freed.set()

    def _answer_node(self, effect: e.WorkEffect, answer: e.Answer) -> None:
        self._run_effects(self._node.answered(effect.conn, effect.number, answer, self._env.now()))

    async def _run_local_work(self, effect: e.LocalWork, peer: SyncPeer) -> e.Answer:
        read = self._env.store.read
        match effect:
            case e.ReadRows(query=query):
                return await read(lambda db: read_rows(db, query, self._env.store.rows))
            case e.ReadIds(rows=rows, query=query):
                return e.IdsRead(await read(lambda db: read_ids(db, rows, query)))
            case e.Compute():
                return await asyncio.to_thread(effect.run)
            case e.ReadRecords(number=number):
                person = peer.connection.peer.author
                block_filter = peer.block_filter_for(number)
                return e.RecordsRead(*await read(lambda db: read_records(db, effect, person, block_filter)))
            case e.Place(ids=ids):
                return e.Placed(await read(lambda db: locate_records(db, ids)))
            case e.LookUpShorts(author=author, shorts=shorts):
                return e.LookedUp(author, shorts, await read(lambda db: known_short_ids(db, author, shorts)))
            case e.ReadGrants():
                return e.GrantsRead(await self._grants_for(peer))
            case e.OpenGrants(blocks=blocks):
                await self._run_shielded(
                    partial(self._open_grants, blocks, peer.connection), self._grant_slots
                )
                return e.GrantsOpened()

    async def _open_grants(self, blocks: Sequence[bytes], connection: Connection) -> None:
        """Store the keys, rosters, removals and late retractions of a `grants` message."""
        if await self._grants.receive(blocks, connection):
            await self._refresh()
        if sealed := await asyncio.to_thread(sealed_blocks, blocks):
            view = self._people.view
            accepts_sealed = partial(is_late_retraction, view, self._epochs)
            checked = await self._intake.check(
                sealed, (view.neighbours | view.former_contacts).__contains__, accepts_sealed
            )
            result = await self._intake.store(checked)
            self.announce(result.added)
            await self._notify_received(result, connection)

    async def _grants_for(self, peer: SyncPeer) -> Sequence[bytes]:
        try:
            return await self._grants.grants_for(
                peer.connection, lambda tag: self._node.may_see(peer.connection_id, tag), peer.sent_key_tags
            )
        except DiskFull as error:
            # A failed write is no reason to disconnect. It is tried again with the next change.
            log.failure("sync.grants_not_written", error)
            self._grants_due = True
            return ()

    async def _fetch(self, effect: e.Request, peer: SyncPeer) -> None:
        more = True
        try:
            async for reply in fetch_records(peer.connection, effect.fetch, timeout_s=FETCH_TIMEOUT_S):
                more = reply.more
                self._answer_node(effect, reply)
        except (ConnectionClosed, TimeoutError):
            more = True
        if more:
            self._answer_node(effect, e.RequestFailed())

    async def _ingest_batch(self, effect: e.StoreBatch, peer: SyncPeer) -> None:
        try:
            accepts_sealed = partial(may_deliver, self._people.view, peer.connection.peer.author)
            # Records that were asked for before a pause are still taken where they fit.
            paused = self.shares.paused_authors - self._people.view.blocked
            checked = await self._intake.check(
                effect.blocks, lambda author: author in effect.wanted or author in paused, accepts_sealed
            )
        except Exception as error:
            self._on_store_failed(effect, error)
            return
        await self._run_shielded(partial(self._store_batch, checked, effect, peer), self._batch_slots)

    async def _run_shielded(self, write: Callable[[], Awaitable[None]], slots: asyncio.Semaphore) -> None:
        """Let a write outlive its connection, since the daemon must hear of all that it stores."""
        await slots.acquire()
        task = self._write_tasks.begin(write())
        task.add_done_callback(lambda _: slots.release())
        await asyncio.shield(task)

    async def _store_batch(self, checked: CheckedBatch, effect: e.StoreBatch, peer: SyncPeer) -> None:
        try:
            result = await self._intake.store(checked)
        except Exception as error:
            self._on_store_failed(effect, error)
            return
        await self._refresh_people_if_changed(result)
        if self.shares.pause_authors(result.authors_over_cap):
            await self._refresh()
        self._answer_node(effect, _to_stored_answer(result))
        self._report_device_removals(result.added)
        self._wake_retraction_senders(result.added)
        await self._notify_received(result, peer.connection)

    def _on_store_failed(self, effect: e.StoreBatch, error: Exception) -> None:
        """Report a batch that was not stored, as on a full disk. A later comparison brings it again."""
        log.failure("sync.not_stored", error, records=len(effect.blocks))
        record_failure("receiving", error)
        self._answer_node(effect, e.NotStored())

    async def _notify_received(self, result: IngestResult, connection: Connection | None) -> None:
        if result.added:
            await self.received.notify(result, connection)

    async def _refresh_people_if_changed(self, result: IngestResult) -> None:
        if result.people_changed:
            await self._people.refresh()
            await self.on_people_changed()
        elif _has_vouch(result):
            self._vouch_received.set()

    async def _follow_vouches(self) -> None:
        """Compute the trust graph once for a burst of vouches."""
        while True:
            await self._vouch_received.wait()
            for _ in range(_MAX_BURST_WAITS):
                if not await self._vouch_received.wait(0, debounce=_BURST_GAP_SECONDS):
                    break
            # Nothing else would repeat this, and a withdrawn vouch would count on.
            await run_with_restarts(
                "trust", partial(self._refresh_people_if_changed, IngestResult(people_changed=True))
            )

    def _report_device_removals(self, records: Sequence[Record]) -> None:
        view = self._people.view
        authors = {record.author for record in records if isinstance(record.body, DeviceRetraction)}
        if any(author in view.neighbours or author in view.leads for author in authors):
            self._run_effects(self._node.device_removed(authors, self._env.now()))

    def _wake_retraction_senders(self, records: Sequence[Record]) -> None:
        tags = {
            record.body.tag for record in records if isinstance(record.body, Sealed)
        } & self._epochs.keys()
        named_circle_tags = [tag for tag in tags if name_in(self._epochs[tag].circle) is not None]
        for peer in self._active_peers.values():
            if not all(self._node.may_see(peer.connection_id, tag) for tag in named_circle_tags):
                peer.retractions_due.set()

    async def _end_author_pauses(self) -> None:
        while True:
            await asyncio.sleep(_MAX_SLEEP_SECONDS)
            await self.use_freed_space()
            if self.shares.end_expired_pauses():
                self._refresh_due.set()

    def _on_push_dropped(self, peer: SyncPeer) -> None:
        self._run_effects(self._node.dropped(peer.connection_id, self._env.now()))

    async def _sleep(self) -> None:
        seconds = _MAX_SLEEP_SECONDS
        if self._wake_at is not None:
            seconds = min(seconds, max(0, self._wake_at - self._env.now()) / 1000)
        await self._timer_changed.wait(seconds)

    def _on_rows(self, news: CommittedRowChanges) -> None:
        self._node.rows_changed(news.rows, news.version)

    async def _follow_changes(self) -> None:
        """Refresh whenever quotas or retention have raised floors, or grants were written."""
        while True:
            await self._refresh_due.wait()
            are_grants_due = self._grants_due
            self._grants_due = False
            try:
                await self._refresh()
            except Exception as error:
                log.failure("sync.refresh_failed", error)
                record_failure("sync", error)
                continue
            if are_grants_due:
                self._run_effects(self._node.grants_due(self._env.now()))

    async def _refresh(self) -> None:
        """Give the state machine the current people, circles and floors."""

        def work(db: sqlite3.Connection) -> tuple[list[Epoch], set[bytes], dict[AuthorId, Floor]]:
            circle_tags = {tag for circle in known_circles(db).values() for tag in circle.epochs}
            return (
                epochs(db),
                circle_tags,
                {author: (floor.time, floor.id) for author, floor in all_floors(db).items()},
            )

        async with self._refresh_lock:
            await self._apply_departures()
            known_epochs, circle_tags, self._floors = await self._env.store.read(work)
            self._update_node(known_epochs, circle_tags)

    async def _apply_departures(self) -> None:
        store = self._env.store
        view = self._people.view

        def apply(db: sqlite3.Connection) -> bool:
            return apply_departures(db, self._people.view) | update_former_admins(db, self._people.view)

        if bool(view.circles) and await store.read(
            lambda db: bool(pending_departures(db, view) or find_former_admin_updates(db, view))
        ):
            try:
                if await store.write(apply):
                    self.reconnect()
            except DiskFull as error:
                # No record can be stored either; the next change looks at them again.
                log.failure("sync.departures_not_applied", error)

    def _update_node(self, known_epochs: Sequence[Epoch], circle_tags: Collection[bytes]) -> None:
        self._epochs = {epoch.key.tag: epoch for epoch in known_epochs}
        view = self._people.view
        now = self._env.now()
        circles = self._describe_circles(circle_tags)
        self._close_excluded_peers(circles)
        self._run_effects(self._node.circles_changed(circles, now))
        self.shares.end_expired_pauses()
        self._partners = view.partners
        horizon = Horizon(
            view.me, view.distances, view.blocked, self._floors, self.shares.paused_authors, view.partners
        )
        self._run_effects(self._node.horizon_changed(horizon, now))

    def _close_excluded_peers(self, circles: Circles) -> None:
        """End connections to removed devices, and those with a proven circle that one side has left."""
        for peer in self._active_peers.values():
            author = peer.connection.peer.author
            forbidden_tags = (
                tag for tag in self._epochs if tag not in circles or not circles[tag].may_include(author)
            )
            if (author, peer.connection.peer.device) in self._people.view.removed_devices:
                peer.enqueue(e.Close(peer.connection_id, CloseCode.BLOCKED, REMOVED_BY_OWNER))
            elif any(self._node.may_see(peer.connection_id, tag) for tag in forbidden_tags):
                peer.enqueue(e.Close(peer.connection_id, CloseCode.GOING_AWAY, "connecting again"))

    def _describe_circles(self, circle_tags: Collection[bytes]) -> Circles:
        """Describe the stored epochs to the state machine.

        `circle_tags` has the epochs that a stored circle names, even if the user has left it.
        """
        view = self._people.view
        # A removed founder may name the epochs of a team in another roster.
        circles = sorted(view.circles.values(), key=lambda circle: circle.id in view.teams)
        circles_by_tag = {tag: circle for circle in circles for tag in circle.epochs}
        described = {}
        for tag, epoch in self._epochs.items():
            if (circle := circles_by_tag.get(tag)) is not None:
                members = circle.members
                former = circle.former
                if due_removals := view.stale_members.get(circle.id):
                    members = members - due_removals
                    former = former | due_removals
                owner = circle.owner if circle.owner in view.members(circle.id) else view.me
                ended = circle.has_epoch_ended(tag)
                described[tag] = Circle(epoch.key, owner, members, open=True, former=former, ended=ended)
            elif epoch.circle != PRIVATE and name_in(epoch.circle) is None:
                member = only_member(epoch.circle)
                described[tag] = Circle(
                    epoch.key, epoch.author, None if member is None else frozenset({member})
                )
            else:
                # Private items, and those of circles that the user has left, are for own devices alone.
                is_named = epoch.circle != PRIVATE
                bare = is_named and (epoch.circle in view.circles or tag not in circle_tags)
                described[tag] = Circle(
                    epoch.key, view.me, frozenset(), open=is_named, ended=is_named, has_bare_key=bare
                )
        return described


def _to_stored_answer(result: IngestResult) -> Stored:
    return Stored(
        added=tuple(map(facts_of, result.added)),
        known=tuple(result.known),
        # The next want leaves out the authors who have no room.
        refused={reason: tuple(ids) for reason, ids in result.refused.items() if reason != NO_ROOM},
        retractions=tuple(result.retractions),
        unknown=tuple(result.unknown_device_blocks),
        fault=result.fault,
    )


def _has_vouch(result: IngestResult) -> bool:
    return any(record.kind == "vouch" for record in result.unsealed)
