"""Synchronisation with all peers: gives the machine what happens, and carries out what it wants done.

All decisions are made in `pkn_protocol.sync.node`; here are the store, threads, connections and the clock.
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
from pknd.base.tasks import Tasks, kept_up, note_failure
from pknd.base.wakeup import Wakeup
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed
from pknd.network.channel.fetching import fetch_records
from pknd.network.channel.network import Network
from pknd.network.sync.future_devices import push_future_devices
from pknd.network.sync.grants import GrantKeeper
from pknd.network.sync.intake import NO_ROOM, Checked, IngestResult, Intake, may_bring
from pknd.network.sync.late_retractions import is_late_retraction, sealed_of, send_late_retractions
from pknd.network.sync.peer import SyncPeer
from pknd.network.sync.shares import Shares
from pknd.network.sync.store_reads import (
    PassedOn,
    facts_of,
    held_shorts,
    places_of,
    read_ids,
    read_records,
    read_rows,
)
from pknd.social.circles.admin_rights import apply_former_admins, former_admins_due
from pknd.social.circles.departures import apply_departures, departures_due
from pknd.social.people.service import People
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents.blocks import COPY_SCOPE
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.records.floors import floors
from pknd.storage.store.records.lead_quota import lift_cuts
from pknd.storage.store.records.row_feed import RowNews
from pknd.storage.store.social.acquaintances import note_acquaintances
from pknd.storage.store.social.circles import Epoch, epochs
from pknd.storage.store.social.teams import known_circles

REMOVED_BY_OWNER = "the device was removed by its owner"
FETCH_TIMEOUT_S = 30.0
_LONGEST_SLEEP_S = 60.0
"""The clock may be set meanwhile, and the time that the machine named has then come earlier."""
_BURST_GAP_S, _MAX_BURST_WAITS = 0.5, 10
"""A burst of vouches ends with such a gap, or after the time of so many."""
_MAX_BATCH_WRITES = 64
"""Batches on their way to the disk. Further ones wait, and are dropped if their connection ends."""
_MAX_GRANT_WRITES = 4
"""The same for grants. Any stranger can send them, so they take no room from batches."""


class Sync:
    def __init__(
        self, env: Environment, people: People, network: Network, *, max_disk: Callable[[], int]
    ) -> None:
        self._env = env
        self._people = people
        self._network = network
        self.shares = Shares(people, max_disk, env.now)
        self._spreading = TreeSpreading(chance=env.random)
        self._node = SyncNode(Horizon(env.keys.author, {env.keys.author: 0}), {}, spreading=self._spreading)
        self._grants = GrantKeeper(env, people, self.shares.caps)
        self._epochs: dict[bytes, Epoch] = {}
        self._floors: Mapping[AuthorId, Floor] = {}
        self._partners = Partners()
        self._numbers = itertools.count(1)
        self._by_connection: dict[Connection, SyncPeer] = {}
        self._served: dict[int, SyncPeer] = {}
        self.received = Listeners[[IngestResult, Connection | None]]()
        """Told of the records from a peer or a bundle, once they are on disk."""
        self._wake_at: int | None = None
        self._woken = Wakeup()
        self._vouched = Wakeup()
        self._grants_due = False
        self._refresh_due = env.store.changes.wakeup(Topic.FLOORS)
        self._refreshing = asyncio.Lock()
        self._keeping = Tasks()
        self._room_to_keep = asyncio.Semaphore(_MAX_BATCH_WRITES)
        self._room_to_open = asyncio.Semaphore(_MAX_GRANT_WRITES)
        self._intake = Intake(
            env,
            epochs=lambda: {tag: epoch.key for tag, epoch in self._epochs.items()},
            near=lambda: people.view.near,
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
        """Keep the machine's time; runs as long as the daemon."""
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self._follow_changes())
            tasks.create_task(self._follow_vouches())
            tasks.create_task(self._end_pauses())
            while True:
                await self._sleep()
                if self._wake_at is not None and self._env.now() >= self._wake_at:
                    self._wake_at = None
                    self._do(self._node.timer(self._env.now()))

    async def stop(self) -> None:
        """End what works beside the daemon; what is still to be verified is, in threads."""
        await self._keeping.stop()
        self._intake.close()

    def announce(self, records: Sequence[Record]) -> None:
        """New records are on disk: offer them to everybody connected who wants them."""
        if any(isinstance(record.body, Grant) for record in records):
            self._grants_due = True
            self._refresh_due.set()
        self._note_removals(records)
        self._note_sealed(records)
        if not self._served:
            # Whoever connects later compares.
            return
        # Members of a named circle learn of a new list from each other.
        others = [
            facts_of(record)
            for record in records
            if not isinstance(record.body, Grant) or ROSTER_FIELD in record.extra
        ]
        self._do(self._node.published(others, self._env.now()))

    async def take_packed(self, blocks: Sequence[bytes], packer: AuthorId) -> IngestResult:
        """Store records of a file that somebody has packed, by the rules for a peer of that person."""
        view = self._people.view
        if packer not in view.former | view.trusted | view.blocked | {view.me}:
            await self._env.store.write(lambda db: note_acquaintances(db, [packer]))
            await self._people.refresh()
        wanted = (view.near | {packer}) - view.blocked
        taken = await self._intake.take(blocks, wanted.__contains__, partial(may_bring, view, packer))
        if packer != view.me and await self._grants.open_stored(packer):
            taken.people_changed = True
        # The file's next records are judged by these vouches, and nothing would bring them again.
        taken.people_changed |= _has_vouch(taken)
        await self._note_people(taken)
        self.announce(taken.added)
        await self._tell_arrival(taken, None)
        return taken

    async def take_posted(
        self,
        blocks: Sequence[bytes],
        authors: Collection[AuthorId],
        belongs: Callable[[Record, Record | None], bool],
    ) -> None:
        """Store records from a mailbox's file. `belongs` judges each, with the record inside."""
        checked = await self._intake.check(blocks, authors.__contains__, lambda tag, inner: True)
        passed = [one for one in checked.passed if belongs(one.record, one.inner)]

        async def keep() -> None:
            taken = await self._intake.keep(Checked(passed, checked.taken))
            await self._note_people(taken)
            self.announce(taken.added)
            await self._tell_arrival(taken, None)

        await self._to_the_end(keep, self._room_to_keep)

    def reconnect(self) -> None:
        """End all connections, so that the next ones begin without refused records."""
        for peer in self._served.values():
            peer.put(e.Close(peer.conn, CloseCode.GOING_AWAY, "connecting again"))

    def peers(self) -> dict[DeviceId, SyncPeer]:
        """The connections that are kept in step now."""
        return {peer.connection.peer.device: peer for peer in self._served.values()}

    def is_caught_up(self, *, compared: bool = False) -> bool:
        """Tell whether all records that are known to be missing have come from the connected peers.

        With `compared`, no comparison may be due that could find more. Strangers do not count, since they
        could announce records for ever.
        """
        view = self._people.view
        return not any(
            self._is_behind(self._by_connection.get(connection), compared=compared)
            for connection in self._network.connections.values()
            if connection.peer.author in view.distances or connection.peer.author in view.writers
        )

    async def caught_up(self, seconds: float, *, compared: bool = False) -> bool:
        """Wait until `is_caught_up`, and return whether that took less than `seconds`."""
        is_so = partial(self.is_caught_up, compared=compared)
        return await self._env.store.changes.until(is_so, Topic.SYNC, seconds=seconds)

    def _is_behind(self, peer: SyncPeer | None, *, compared: bool) -> bool:
        if peer is None or not peer.started.is_set():
            return compared
        if peer.conn not in self._served:
            return False
        return self._node.is_catching_up(peer.conn) if compared else self._node.progress(peer.conn).known > 0

    def progress(self) -> Progress:
        """How many of the records that were found to be lacking have come."""
        return self._node.progress()

    def progress_by_device(self) -> Mapping[DeviceId, Progress]:
        """The same for each device that is connected now."""
        return {device: self._node.progress(peer.conn) for device, peer in self.peers().items()}

    def records(self, device: DeviceId) -> tuple[int, int]:
        """Records that came in full from a connected device, copies counted, and went to it."""
        peer = self.peers().get(device)
        return (0, 0) if peer is None else self._node.counts(peer.conn)

    def held_by(self, device: DeviceId) -> frozenset[AuthorId]:
        """The authors near us whose records are exchanged with a connected device."""
        peer = self.peers().get(device)
        if peer is None:
            return frozenset()
        return frozenset(a for a in self._people.view.near if self._node.brings(peer.conn, a))

    def knows_others(self, connection: Connection) -> bool:
        """Tell whether a peer has leads, wants authors whom this machine does not, or has not said yet."""
        view = self._people.view
        if not view.neighbours.issuperset(view.partners.lists.get(connection.peer.author, ())):
            return True
        peer = self.peers().get(connection.peer.device)
        return peer is None or self._node.wants_others(peer.conn)

    def may_see(self, connection: Connection, scope: bytes) -> bool:
        """Whether a peer may have records and blocks of a scope."""
        if scope == COPY_SCOPE:
            return connection.peer.author in self._people.view.neighbours
        return self._node.may_see(self._peer(connection).conn, scope)

    async def wait_for_proofs(self, connection: Connection) -> None:
        """Wait until `may_see` knows a new peer. A request for a block can overtake the peer's proofs."""
        await self._peer(connection).wait_for_proofs()

    async def serve(self, connection: Connection) -> None:
        """Keep in step with a peer until its connection ends."""
        peer = self._peer(connection)
        if connection.peer.author not in self._people.view.distances:
            self.shares.strangers.met(connection.peer.author)
        try:
            await peer.run(lambda: self._begin(peer))
        except* ConnectionClosed:
            await connection.close(CloseCode.GOING_AWAY, "the connection was lost")
        finally:
            self._count(peer)
            self._served.pop(peer.conn, None)
            self._do(self._node.disconnected(peer.conn, self._env.now()))
            log.event(
                "sync.ended",
                device=connection.peer.device.hex()[:16],
                records_in=peer.records_in,
                records_out=peer.records_out,
            )

    async def receive(self, connection: Connection, message: m.Message) -> None:
        """Take a message, one at a time; waits for `serve` to have begun, and while there is much to do."""
        peer = self._peer(connection)
        await peer.started.wait()
        while self._node.is_full(peer.conn):
            peer.room.clear()
            await peer.room.wait()
        self._do(self._node.received(peer.conn, message, self._env.now()))
        if isinstance(message, m.Want):
            peer.proofs_heard.set()
            peer.devices_due.set()

    async def give_records(
        self, connection: Connection, fetch: m.Fetch, passed_on: PassedOn
    ) -> AsyncIterator[m.Records]:
        """The replies to a request for records."""
        peer = self._peer(connection)
        await peer.started.wait()

        def begin(number: int) -> None:
            self._do(self._node.requested(peer.conn, number, fetch, self._env.now()))

        async for records in peer.records(begin, passed_on):
            yield records

    async def people_changed(self) -> None:
        """Trust or vouches are others than before."""
        self.shares.strangers.forget(self._people.view.distances.keys())
        try:
            await self._lift_lead_cuts()
            await self._env.store.write(self.shares.lift_floors)
        except DiskFull as error:
            # There is no room for what was left out either; the next change of people looks at them again.
            log.failure("sync.floors_not_lifted", error)
        await self._refresh()
        self._do(self._node.grants_due(self._env.now()))

    async def use_room(self) -> None:
        """Want the records again that were cut off in circles, if there is room now."""
        if bool(self._floors) and await self._env.store.read(self.shares.has_gained_room):
            await self.people_changed()

    async def follow_leads(self) -> None:
        """Name and want the leads of the current view."""
        before, partners = self._partners, self._people.view.partners
        if partners != before:
            await self._refresh()
        if partners.lists != before.lists:
            await self.fit_leads()

    async def fit_leads(self) -> None:
        """Fit the records of leads to their room, after it or their lists have changed."""
        quota = self.shares.lead_quota()
        try:
            is_left_out = await self._env.store.write(quota.keep) if quota.leads else False
            if is_left_out:
                await self._people.refresh()
            await self._lift_lead_cuts()
        except DiskFull as error:
            # No record can be stored either; the next batch keeps the quota.
            log.failure("sync.leads_not_fitted", error)

    async def _lift_lead_cuts(self) -> None:
        if authors := await self._env.store.read(self.shares.lead_quota().liftable):
            await self._env.store.write(partial(lift_cuts, authors=authors))
            await self._people.refresh()

    def _begin(self, peer: SyncPeer) -> None:
        connection = peer.connection.peer
        self._served[peer.conn] = peer
        pair = PairKey.of(self._env.keys.device_key, connection.device)
        meeting = ConnectionInfo(
            connection.device,
            connection.author,
            peer.connection.outbound,
            connection.transcript,
            pair,
            connection.device_record.block,
        )
        self._do(self._node.connected(peer.conn, meeting, self._env.now()))
        peer.spawn(push_future_devices(self._env, peer, pair, partial(self._node.brings, peer.conn)))
        peer.spawn(send_late_retractions(self._env.store, peer, partial(self._node.may_see, peer.conn)))

    def _peer(self, connection: Connection) -> SyncPeer:
        """A connection, known from when it is first heard of."""
        peer = self._by_connection.get(connection)
        if peer is None:
            # Weak keys would never go, since each value holds its connection.
            self._by_connection = {key: kept for key, kept in self._by_connection.items() if not key.closed}
            peer = self._by_connection[connection] = SyncPeer(next(self._numbers), connection)
        return peer

    def _count(self, peer: SyncPeer) -> None:
        if peer.conn in self._served:
            peer.records_in, peer.records_out = self._node.counts(peer.conn)

    def _do(self, effects: Sequence[e.Effect]) -> None:
        self._env.store.changes.tell(Topic.SYNC)
        for effect in effects:
            if isinstance(effect, e.WakeAt):
                self._wake_at = effect.time
                self._woken.set()
                continue
            peer = self._served.get(effect.conn)
            if peer is not None:
                self._carry_out(effect, peer)

    def _carry_out(self, effect: e.ConnectionEffect, peer: SyncPeer) -> None:
        match effect:
            case e.Send() | e.Close():
                if not peer.put(effect):
                    # Not from within: the machine may be in the midst of many of them.
                    loop = asyncio.get_running_loop()
                    loop.call_soon(self._dropped, peer)
            case e.Reply(number=number, records=records):
                peer.reply(number, records)
            case e.InStep():
                self._count(peer)
                peer.in_step.set()
                peer.devices_due.set()
            case _:
                peer.spawn(self._work(effect, peer))
        if not self._node.is_full(peer.conn):
            peer.room.set()

    async def _work(self, effect: e.WorkEffect, peer: SyncPeer) -> None:
        """Do what takes time, and give the answer to the machine."""
        match effect:
            case e.Request():
                await self._fetch(effect, peer)
            case e.StoreBatch():
                await self._store(effect, peer)
            case _:
                self._answer(effect, await self._result(effect, peer))
        if not self._node.is_full(peer.conn):
            peer.room.set()

    def _answer(self, effect: e.WorkEffect, answer: e.Answer) -> None:
        self._do(self._node.answered(effect.conn, effect.number, answer, self._env.now()))

    async def _result(self, effect: e.LocalWork, peer: SyncPeer) -> e.Answer:
        read = self._env.store.read
        match effect:
            case e.ReadRows(query=query):
                return await read(lambda db: read_rows(db, query, self._env.store.rows))
            case e.ReadIds(rows=rows, query=query):
                return e.IdsRead(await read(lambda db: read_ids(db, rows, query)))
            case e.Compute():
                return await asyncio.to_thread(effect.run)
            case e.ReadRecords(number=number):
                person, passed_on = peer.connection.peer.author, peer.passed_on(number)
                return e.RecordsRead(*await read(lambda db: read_records(db, effect, person, passed_on)))
            case e.Place(ids=ids):
                return e.Placed(await read(lambda db: places_of(db, ids)))
            case e.LookUpShorts(author=author, shorts=shorts):
                return e.LookedUp(author, shorts, await read(lambda db: held_shorts(db, author, shorts)))
            case e.ReadGrants():
                return e.GrantsRead(await self._grants_for(peer))
            case e.OpenGrants(blocks=blocks):
                await self._to_the_end(
                    partial(self._open_grants, blocks, peer.connection), self._room_to_open
                )
                return e.GrantsOpened()

    async def _open_grants(self, blocks: Sequence[bytes], connection: Connection) -> None:
        """Store the keys, rosters, removals and late retractions of a `grants` message."""
        if await self._grants.take(blocks, connection):
            await self._refresh()
        if sealed := await asyncio.to_thread(sealed_of, blocks):
            view = self._people.view
            rule = partial(is_late_retraction, view, self._epochs)
            checked = await self._intake.check(sealed, (view.neighbours | view.former).__contains__, rule)
            taken = await self._intake.keep(checked)
            self.announce(taken.added)
            await self._tell_arrival(taken, connection)

    async def _grants_for(self, peer: SyncPeer) -> Sequence[bytes]:
        try:
            return await self._grants.grants_for(
                peer.connection, lambda tag: self._node.may_see(peer.conn, tag), peer.given_keys
            )
        except DiskFull as error:
            # What could not be written is no reason to part: it is looked at again with the next change.
            log.failure("sync.grants_not_written", error)
            self._grants_due = True
            return ()

    async def _fetch(self, effect: e.Request, peer: SyncPeer) -> None:
        more = True
        try:
            async for reply in fetch_records(peer.connection, effect.fetch, timeout_s=FETCH_TIMEOUT_S):
                more = reply.more
                self._answer(effect, reply)
        except (ConnectionClosed, TimeoutError):
            more = True
        if more:
            self._answer(effect, e.RequestFailed())

    async def _store(self, effect: e.StoreBatch, peer: SyncPeer) -> None:
        try:
            rule = partial(may_bring, self._people.view, peer.connection.peer.author)
            # Records that were asked for before a pause are still taken where they fit.
            paused = self.shares.paused - self._people.view.blocked
            checked = await self._intake.check(
                effect.blocks, lambda one: one in effect.wanted or one in paused, rule
            )
        except Exception as error:
            self._not_stored(effect, error)
            return
        await self._to_the_end(partial(self._keep, checked, effect, peer), self._room_to_keep)

    async def _to_the_end(self, keep: Callable[[], Awaitable[None]], room: asyncio.Semaphore) -> None:
        """Let a write outlive its connection: the daemon must hear of all that it stores."""
        await room.acquire()
        keeping = self._keeping.begin(keep())
        keeping.add_done_callback(lambda _: room.release())
        await asyncio.shield(keeping)

    async def _keep(self, checked: Checked, effect: e.StoreBatch, peer: SyncPeer) -> None:
        try:
            taken = await self._intake.keep(checked)
        except Exception as error:
            self._not_stored(effect, error)
            return
        await self._note_people(taken)
        if self.shares.pause(taken.exceeded):
            await self._refresh()
        self._answer(effect, _outcome(taken))
        self._note_removals(taken.added)
        self._note_sealed(taken.added)
        await self._tell_arrival(taken, peer.connection)

    def _not_stored(self, effect: e.StoreBatch, error: Exception) -> None:
        """As when the disk is full: a comparison after a while brings what was not kept."""
        log.failure("sync.not_stored", error, records=len(effect.blocks))
        note_failure("receiving", error)
        self._answer(effect, e.NotStored())

    async def _tell_arrival(self, taken: IngestResult, connection: Connection | None) -> None:
        if taken.added:
            await self.received.tell(taken, connection)

    async def _note_people(self, taken: IngestResult) -> None:
        if taken.people_changed:
            await self._people.refresh()
            await self.people_changed()
        elif _has_vouch(taken):
            self._vouched.set()

    async def _follow_vouches(self) -> None:
        """Compute the trust graph once for a burst of vouches."""
        while True:
            await self._vouched.wait()
            for _ in range(_MAX_BURST_WAITS):
                if not await self._vouched.wait(0, gather=_BURST_GAP_S):
                    break
            # Nothing else would repeat this, and a withdrawn vouch would count on.
            await kept_up("trust", partial(self._note_people, IngestResult(people_changed=True)))

    def _note_removals(self, records: Sequence[Record]) -> None:
        view = self._people.view
        robbed = {one.author for one in records if isinstance(one.body, DeviceRetraction)}
        if any(author in view.neighbours or author in view.leads for author in robbed):
            self._do(self._node.device_removed(robbed, self._env.now()))

    def _note_sealed(self, records: Sequence[Record]) -> None:
        tags = {one.body.tag for one in records if isinstance(one.body, Sealed)} & self._epochs.keys()
        named = [tag for tag in tags if name_in(self._epochs[tag].circle) is not None]
        for peer in self._served.values():
            if not all(self._node.may_see(peer.conn, tag) for tag in named):
                peer.retractions_due.set()

    async def _end_pauses(self) -> None:
        while True:
            await asyncio.sleep(_LONGEST_SLEEP_S)
            await self.use_room()
            if self.shares.end_pauses():
                self._refresh_due.set()

    def _dropped(self, peer: SyncPeer) -> None:
        self._do(self._node.dropped(peer.conn, self._env.now()))

    async def _sleep(self) -> None:
        wait = _LONGEST_SLEEP_S
        if self._wake_at is not None:
            wait = min(wait, max(0, self._wake_at - self._env.now()) / 1000)
        await self._woken.wait(wait)

    def _on_rows(self, news: RowNews) -> None:
        self._node.rows_changed(news.rows, news.version)

    async def _follow_changes(self) -> None:
        """Floors that quotas or retention raised, and grants that were written."""
        while True:
            await self._refresh_due.wait()
            grants, self._grants_due = self._grants_due, False
            try:
                await self._refresh()
            except Exception as error:
                log.failure("sync.refresh_failed", error)
                note_failure("sync", error)
                continue
            if grants:
                self._do(self._node.grants_due(self._env.now()))

    async def _refresh(self) -> None:
        """Tell the machine of people, circles and floors as they are now."""

        def work(db: sqlite3.Connection) -> tuple[list[Epoch], set[bytes], dict[AuthorId, Floor]]:
            in_circles = {tag for circle in known_circles(db).values() for tag in circle.epochs}
            return epochs(db), in_circles, {author: (f.time, f.id) for author, f in floors(db).items()}

        async with self._refreshing:
            await self._apply_departures()
            known, in_circles, self._floors = await self._env.store.read(work)
            self._tell(known, in_circles)

    async def _apply_departures(self) -> None:
        store, view = self._env.store, self._people.view

        def apply(db: sqlite3.Connection) -> bool:
            return apply_departures(db, self._people.view) | apply_former_admins(db, self._people.view)

        if bool(view.circles) and await store.read(
            lambda db: bool(departures_due(db, view) or former_admins_due(db, view))
        ):
            try:
                if await store.write(apply):
                    self.reconnect()
            except DiskFull as error:
                # No record can be stored either; the next change looks at them again.
                log.failure("sync.departures_not_applied", error)

    def _tell(self, known: Sequence[Epoch], in_circles: Collection[bytes]) -> None:
        self._epochs = {epoch.key.tag: epoch for epoch in known}
        view = self._people.view
        now = self._env.now()
        circles = self._circles(in_circles)
        self._shut_out(circles)
        self._do(self._node.circles_changed(circles, now))
        self.shares.end_pauses()
        self._partners = view.partners
        horizon = Horizon(
            view.me, view.distances, view.blocked, self._floors, self.shares.paused, view.partners
        )
        self._do(self._node.horizon_changed(horizon, now))

    def _shut_out(self, circles: Circles) -> None:
        """End connections to removed devices, and those with a proven circle that one side has left."""
        for peer in self._served.values():
            author = peer.connection.peer.author
            closed = (
                tag for tag in self._epochs if tag not in circles or not circles[tag].may_include(author)
            )
            if (author, peer.connection.peer.device) in self._people.view.removed:
                peer.put(e.Close(peer.conn, CloseCode.BLOCKED, REMOVED_BY_OWNER))
            elif any(self._node.may_see(peer.conn, tag) for tag in closed):
                peer.put(e.Close(peer.conn, CloseCode.GOING_AWAY, "connecting again"))

    def _circles(self, in_circles: Collection[bytes]) -> Circles:
        """Describe the held epochs. `in_circles` are those that a stored circle names, also a left one."""
        view = self._people.view
        # A removed founder may name the epochs of a team in another roster.
        circles = sorted(view.circles.values(), key=lambda one: one.id in view.teams)
        named = {tag: circle for circle in circles for tag in circle.epochs}
        found = {}
        for tag, epoch in self._epochs.items():
            if (circle := named.get(tag)) is not None:
                members, former = circle.members, circle.former
                if due := view.due.get(circle.id):
                    members, former = members - due, former | due
                owner = circle.owner if circle.owner in view.members(circle.id) else view.me
                ended = circle.has_ended(tag)
                found[tag] = Circle(epoch.key, owner, members, open=True, former=former, ended=ended)
            elif epoch.circle != PRIVATE and name_in(epoch.circle) is None:
                member = only_member(epoch.circle)
                found[tag] = Circle(epoch.key, epoch.author, None if member is None else frozenset({member}))
            else:
                # Private items, and those of circles that the user has left, are for own devices alone.
                is_named = epoch.circle != PRIVATE
                bare = is_named and (epoch.circle in view.circles or tag not in in_circles)
                found[tag] = Circle(epoch.key, view.me, frozenset(), open=is_named, ended=is_named, bare=bare)
        return found


def _outcome(taken: IngestResult) -> Stored:
    return Stored(
        added=tuple(map(facts_of, taken.added)),
        known=tuple(taken.known),
        # The next want leaves out the authors who have no room.
        refused={reason: tuple(ids) for reason, ids in taken.refused.items() if reason != NO_ROOM},
        retractions=tuple(taken.retractions),
        unknown=tuple(taken.unknown),
        fault=taken.fault,
    )


def _has_vouch(taken: IngestResult) -> bool:
    return any(record.kind == "vouch" for record in taken.cited)
