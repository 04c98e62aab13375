"""Wiring of the services that work with other machines, and their reactions to changes."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from functools import partial

from pkn_protocol.channel.errors import CloseCode
from pkn_protocol.invitations.devices import GUEST_AGENT
from pkn_protocol.invitations.invitation import Kind
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Record
from pkn_protocol.records.settings import ADDRESS
from pkn_system import system
from pknd.base import log
from pknd.base.tasks import Loop, Tasks
from pknd.base.threads import release_free_memory
from pknd.base.version import AGENT
from pknd.network.channel.network import HIDDEN, Network
from pknd.network.channel.ports import AddressAbsent
from pknd.network.channel.tunnels import find_tunnel
from pknd.network.contents.block_provider import BlockProvider
from pknd.network.contents.fetcher import Fetcher
from pknd.network.contents.mirror import ContentMirror
from pknd.network.deliveries.receipts import Receipts
from pknd.network.deliveries.service import Deliveries
from pknd.network.devices.catching_up import caught_up_with_devices
from pknd.network.devices.exchange import StateExchange
from pknd.network.devices.inviting import DeviceInvitations
from pknd.network.invitations.accepting import Joins
from pknd.network.invitations.addresses import own_addresses
from pknd.network.invitations.admission import Host, PersonAdmission
from pknd.network.invitations.hiding import Hiding
from pknd.network.invitations.introducers import Introducers
from pknd.network.invitations.joining import Joining, PersonAcceptance
from pknd.network.invitations.leaving import SeatRequests
from pknd.network.invitations.service import InvitationDesk
from pknd.network.mailbox.state import MailboxDependencies
from pknd.network.mailboxes import Mailboxes
from pknd.network.peers.ban_list import BanList
from pknd.network.peers.clocks import Clocks
from pknd.network.peers.dialer import Dialer
from pknd.network.peers.discovery_timer import DiscoveryTimer
from pknd.network.peers.known_devices import NeighbourCandidates
from pknd.network.peers.mdns import LocalDiscovery, discovery_addresses
from pknd.network.peers.network_watch import POLL_SECONDS, NetworkWatch
from pknd.network.peers.redating import Redating
from pknd.network.peers.service import PeerDirectory
from pknd.network.port_mapping.mapper import PortMapper, expects_others
from pknd.network.reach.holders import reach_holder
from pknd.network.reach.report import ReachReport
from pknd.network.reach.service import Reach
from pknd.network.retention import Retention
from pknd.network.sync.changes import ChangeExchange
from pknd.network.sync.intake import IngestResult
from pknd.network.sync.leads import LeadKeeper
from pknd.network.sync.service import Sync
from pknd.social.circles.roles import Roles
from pknd.social.circles.service import NamedCircles
from pknd.social.people.device_removal import DeviceRemoval
from pknd.social.people.devices import Devices
from pknd.social.people.recovery_writer import RecoveryWriter
from pknd.social.wiring import SocialWing
from pknd.storage.config.settings import Config
from pknd.storage.store.records.lookup import get
from pknd.storage.store.social.people import device_record
from pknd.storage.wiring import StorageWing

MAINTENANCE_SECONDS = 300.0
_DISCARDS_PER_COLLECTION = 16
"""Ended connections and mDNS engines. Their buffers lie in cycles, which an idle daemon seldom collects."""


async def open_network(storage: StorageWing, social: SocialWing) -> NetworkWing:
    """Make the wing and load its state. It does not listen yet."""
    network = NetworkWing(storage, social, await _channel(storage))
    await network.ban_list.load()
    await network.sync.start()
    await network.choose_neighbours()
    await network.mailboxes.load()
    return network


class NetworkWing:
    def __init__(self, storage: StorageWing, social: SocialWing, channel: Network) -> None:
        env, config, people, max_disk = storage.env, storage.config, social.people, storage.max_disk
        self._env, self._config, self._social = env, config, social
        self.channel = channel
        self._leftovers = 0
        self.late_writes = Tasks(_write_failed)
        """Short writes that nobody waits for. The store finishes them before it closes."""
        self.ban_list = BanList(env, self.late_writes.begin)
        self.clocks = Clocks(env, people, channel)
        self.sync = sync = Sync(env, people, channel, max_disk=max_disk)
        self.leads = LeadKeeper(env, people, sync)
        self.changes = changes = ChangeExchange(env, people, channel)
        self.blocks = BlockProvider(env, sync.may_see)
        self.receipts = Receipts(env, people, sync.may_see)
        self.port_mapper = PortMapper(
            config,
            env.store.changes,
            lambda: channel.port,
            env.random_bytes,
            partial(expects_others, env, people),
        )
        self.candidates = candidates = NeighbourCandidates(people, sync, channel, lambda: changes.uninformed)
        self.dialer = dialer = Dialer(
            env.keys.device,
            channel,
            clock=env.monotonic,
            random=env.random,
            known=candidates.devices,
            describe=candidates.describe,
            shuns=lambda key: self._hiding.shuts_out(candidates.author(key)),
            wall=env.now,
            misfiled=lambda *found: self.late_writes.begin(self.directory.refile_address(*found)),
        )
        self.discovery = LocalDiscovery(
            env.keys.device, random_bytes=env.random_bytes, found=dialer.seen, gone=dialer.gone
        )
        channel.is_denied = self.discovery.probe_denial
        self._discovery_timer = discovery_timer = DiscoveryTimer(env.monotonic)
        self.reach = reach = Reach(env, config, people, channel, dialer, candidates, self.port_mapper)
        self.directory: PeerDirectory = PeerDirectory(
            env,
            config,
            people,
            sync,
            channel,
            dialer,
            self.discovery,
            candidates,
            discovery_timer,
            reachability=ReachReport(config, people, channel, reach, self.port_mapper, self.discovery),
            meeting_problem=reach.meetings.problem,
        )
        self.introducers = Introducers(channel, reach, self.directory.reached)
        self.retention = Retention(
            env, people, online=channel.authors, max_disk=max_disk, clock_off=self.clocks.off_ms
        )
        self.fetcher = fetcher = Fetcher(
            env,
            people,
            channel,
            self.retention,
            caught_up=sync.caught_up,
            reach_holder=partial(reach_holder, reach.meetings),
        )
        self.mirror = ContentMirror(env, config, people, channel, fetcher, self.retention, sync.announce)
        self.redating = Redating(env, people, self.clocks, sync)
        self.recovery_writer = RecoveryWriter(env, sync.announce)
        self.invitations = desk = InvitationDesk(
            env,
            people,
            lambda: own_addresses(config.config.listen.host, channel.port),
            self.introducers,
            self.port_mapper,
            self._compare,
            discovery_timer,
        )
        self.exchange = StateExchange(env, config, self._own_state_changed)
        self.caught_up_with_devices = partial(
            caught_up_with_devices, env, channel, dialer, sync, self.exchange
        )
        self.device_invitations = DeviceInvitations(env, desk, self.exchange, people.circles_changed)
        self.host = Host(
            env, people, {Kind.PERSON: PersonAdmission(people), Kind.DEVICE: self.device_invitations}
        )
        self._hiding: Hiding = Hiding(env, config, people, self.host, changes, reach.memory)
        self._neighbours = people.view.neighbours
        self._was_hidden, channel.gate = config.config.hidden, self._hiding
        self._last_reach = config.config.reach
        self._uses_mdns, self._discovery_lock = config.config.mdns, asyncio.Lock()
        ways = {Kind.PERSON: PersonAcceptance(people)}
        self.joining = Joining(
            env, people, channel, self.introducers, changes, ways, self.directory, discovery_timer
        )
        self.seats = SeatRequests(env, channel)
        self.joins = Joins(env, people, self.joining)
        self.mailboxes = Mailboxes(
            MailboxDependencies(
                env,
                storage.home.keys,
                lambda: config.config,
                people,
                sync,
                changes,
                self.joins,
                self.joining,
                fetcher,
                self.mirror,
                self.retention,
                self.clocks,
            )
        )
        social.circles = NamedCircles(
            env,
            people,
            compare=self._compare,
            tell_admins=self.seats.tell,
            ask_for_copies=self.receipts.retry_now,
            take_unread=self.mailboxes.take_unread,
            clock_warnings=self.clocks.refusals,
        )
        self.devices = Devices(env, channel.is_connected)
        self.device_removal = DeviceRemoval(env, people, self.devices, sync, changes)
        self.deliveries = Deliveries(env.store, people, channel, self.receipts, self.mailboxes)
        sync.received.add(self._received)
        people.changed.add(self._people_changed)
        social.roles = Roles(env, people, social.circles)
        storage.config_changed.add(self._config_changed)
        self.loops: dict[str, Loop] = {
            "sync": self.sync.run,
            "leads": self.leads.run,
            "remember": self.recovery_writer.run,
            "fetch": self.fetcher.run,
            "dial": self.dialer.run,
            "port": self.port_mapper.run,
            "reach": self.reach.run,
            "mirror": self.mirror.run,
            "join": self.joining.run,
            "changes": changes.run,
            "mailboxes": self.mailboxes.run,
            "seats": self.seats.run,
            "own state": self.exchange.run,
            "redate": self.redating.run,
            "lookout": partial(discovery_timer.run, self._search, self._expects_guests),
            "listen": self._await_address,
            "watch": self._watch,
            "maintain": self._keep_maintaining,
            "mdns": self._discover,
        }

    async def disconnect(self) -> None:
        await self.mailboxes.stop()
        await self.discovery.stop()
        await self.channel.stop()
        await self.sync.stop()
        await self.reach.stop()
        await self.changes.stop()

    async def close(self) -> None:
        try:
            await self.fetcher.stop()
        finally:
            await self.blocks.close()

    def announce(self, records: Sequence[Record]) -> None:
        """Pass on own records that are new."""
        self.sync.announce(records)
        self.recovery_writer.published(records)
        if self._env.store.pause.is_on:
            self.late_writes.begin(
                self._social.people.release_keys([one for one in records if one.kind != "grant"])
            )

    def note_leftover(self) -> None:
        self._leftovers += 1
        if self._leftovers % _DISCARDS_PER_COLLECTION == 0:
            asyncio.get_running_loop().run_in_executor(None, release_free_memory)

    async def maintain(self) -> None:
        """Do the work that is due every few minutes."""
        await self.candidates.learn()
        await self.choose_neighbours()
        await self._social.recovery.end_when_due()
        await self.retention.maintain()
        await self._env.store.maintain(now=self._env.now())

    async def choose_neighbours(self) -> None:
        """Tell the dialer whose machines this one needs."""
        await self.changes.note_disputes()
        self.dialer.people_changed(self._social.people.view.neighbours | self.changes.uninformed)

    async def _compare(self, circle: str) -> set[AuthorId]:
        """Exchange a circle's changes in all ways, and return the connected members who took part."""
        reached, _ = await asyncio.gather(self.changes.compare(circle), self.mailboxes.flush(circle))
        return reached

    async def _keep_maintaining(self) -> None:
        while True:
            await asyncio.sleep(MAINTENANCE_SECONDS)
            await self.maintain()

    def _search(self) -> None:
        self.discovery.ask(self.dialer.settled_instances())
        if self._discovery_timer.is_waiting:
            self.dialer.retry_now()
        self.joining.retry_unanswered()

    async def _expects_guests(self) -> bool:
        """Tell whether an invitation is open, on either side. An inviter can only search by mDNS."""
        is_joining = bool(self.joining.open_attempts())
        return is_joining or (self._uses_mdns and await self._hiding.expects_guests())

    async def _await_address(self) -> None:
        while absent := self.channel.absent:
            await asyncio.sleep(POLL_SECONDS)
            with suppress(AddressAbsent):
                await self.channel.listen(absent)
                await self._moved("listening")

    async def _watch(self) -> None:
        """Reconnect after the machine slept, or has other addresses."""
        watch = NetworkWatch(
            wall=lambda: self._env.now() / 1000,
            monotonic=self._env.monotonic,
            addresses=discovery_addresses,
            changed=self._moved,
            events=system.address_events,
        )
        await watch.run()

    async def _moved(self, reason: str) -> None:
        log.event("network.changed", reason=reason)
        self.note_leftover()
        if self.clocks.has_jumped():
            # Both ends of a connection remember the old time, and vouches count by the clock.
            self.sync.reconnect()
            await self._social.people.circles_changed(())
        # Connections may have died without a word. A peer that does not answer is dialled again.
        self.channel.check_all()
        self.port_mapper.look_again()
        self._discovery_timer.renew()
        self.dialer.retry_all(has_moved=True)
        self.joining.retry_all()
        await self._discover()
        self.mailboxes.retry_now()
        await self.reach.network_changed()

    async def _discover(self) -> None:
        """Begin to look for peers by mDNS, or do so afresh. Without mDNS, only note the network."""
        if self.channel.absent:
            return
        async with self._discovery_lock:
            config = self._config.config
            if self._uses_mdns:
                await self.discovery.restart(
                    config.listen.host, self.channel.port, announces=not config.hidden
                )
            else:
                await self.discovery.read_interfaces(config.listen.host)

    async def _close_strangers(self, *, dialled_too: bool) -> None:
        """End the connections that a hidden machine refuses. It dials strangers only at the user's wish."""
        known, self._neighbours = self._neighbours, self._social.people.view.neighbours
        for connection in list(self.channel.connections.values()):
            stays = connection.peer.agent.startswith(GUEST_AGENT) or connection.outbound
            is_due = dialled_too or not stays or connection.peer.author in known
            if is_due and self._hiding.shuts_out(connection.peer.author):
                await connection.close(CloseCode.BLOCKED, HIDDEN)

    async def _received(self, taken: IngestResult, _: object) -> None:
        self.fetcher.records_came(taken.added)
        if await self._social.recovery.arrived(taken.added):
            await self._social.people.changed.tell()

    async def _people_changed(self) -> None:
        await self.sync.people_changed()
        # A person who was blocked until now was refused, and would dial again only minutes later.
        self.dialer.retry_all()
        self._discovery_timer.wake.set()  # Another admin may have made a link.
        await self.choose_neighbours()
        await self._close_strangers(dialled_too=False)
        await self.reach.consent_changed()
        await self.port_mapper.need_changed()

    async def _own_state_changed(self, topics: set[str]) -> None:
        """Pass on a change of the state that the user's devices share."""
        if topics != {ADDRESS}:
            await self._social.people.refresh()
            await self._social.people.changed.tell()
        if ADDRESS in topics:
            await self.directory.recall()

    async def _config_changed(self, config: Config) -> None:
        if config.hidden != self._was_hidden:
            self._was_hidden = config.hidden
            await self._close_strangers(dialled_too=True)
            await self._discover()
            self.dialer.retry_all()
        if config.reach != self._last_reach:
            self._last_reach = config.reach
            await self.directory.recall()
        await self.sync.use_room()
        await self.sync.fit_leads()
        await self.reach.consent_changed()


def _write_failed(error: BaseException) -> None:
    if isinstance(error, RuntimeError):  # the store is closed
        log.event("daemon.late_write")
    else:
        log.failure("daemon.write_failed", error)


async def _channel(storage: StorageWing) -> Network:
    """Make the channel, which shows the device's own record to peers."""
    env = storage.env
    cid = await env.store.read(lambda db: device_record(db, env.keys.device))
    held = None if cid is None else await env.store.read(lambda db: get(db, cid))
    if held is None:
        raise RuntimeError("the device's own record is not in the store")
    return Network(
        author=env.keys.author,
        device_key=env.keys.device_key,
        device_record=held.record.block,
        agent=AGENT,
        random_bytes=env.random_bytes,
        clock=env.monotonic,
        find_tunnel=partial(find_tunnel, lambda: storage.config.config),
    )
