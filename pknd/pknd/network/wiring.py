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
from pknd.base.version import PEER_AGENT
from pknd.network.channel.network import HIDDEN_REASON, Network
from pknd.network.channel.ports import AddressUnavailable
from pknd.network.channel.tunnels import find_tunnel
from pknd.network.contents.block_provider import BlockProvider
from pknd.network.contents.fetcher import Fetcher
from pknd.network.contents.mirror import ContentMirror
from pknd.network.deliveries.receipts import Receipts
from pknd.network.deliveries.service import Deliveries
from pknd.network.devices.catching_up import caught_up_with_devices
from pknd.network.devices.exchange import StateExchange
from pknd.network.devices.inviting import DeviceInvitations
from pknd.network.invitations.accepting import JoinService
from pknd.network.invitations.addresses import own_addresses
from pknd.network.invitations.admission import InvitationHost, PersonAdmission
from pknd.network.invitations.hiding import HiddenModeGate
from pknd.network.invitations.introducers import Introducers
from pknd.network.invitations.joining import Joiner, PersonAcceptance
from pknd.network.invitations.leaving import MembershipRequests
from pknd.network.invitations.service import InvitationService
from pknd.network.mailbox.state import MailboxDependencies
from pknd.network.mailboxes import Mailboxes
from pknd.network.peers.ban_list import BanList
from pknd.network.peers.clocks import ClockMonitor
from pknd.network.peers.dialer import Dialer
from pknd.network.peers.discovery_timer import DiscoveryTimer
from pknd.network.peers.known_devices import NeighbourCandidates
from pknd.network.peers.mdns import LocalDiscovery, discovery_addresses
from pknd.network.peers.network_watch import POLL_SECONDS, NetworkWatch
from pknd.network.peers.redating import DateRepairer
from pknd.network.peers.service import PeerDirectory
from pknd.network.port_mapping.mapper import PortMapper, expects_others
from pknd.network.reach.holders import reach_holder
from pknd.network.reach.report import ReachReporter
from pknd.network.reach.service import Reach
from pknd.network.retention import Retention
from pknd.network.sync.changes import ChangeExchange
from pknd.network.sync.intake import IngestResult
from pknd.network.sync.leads import LeadKeeper
from pknd.network.sync.service import Sync
from pknd.social.circles.roles import RoleCommands
from pknd.social.circles.service import CircleService
from pknd.social.people.device_removal import DeviceRemoval
from pknd.social.people.devices import Devices
from pknd.social.people.recovery_writer import RecoveryWriter
from pknd.social.wiring import SocialWing
from pknd.storage.config.settings import Config
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.social.people import device_record_id
from pknd.storage.wiring import StorageWing

MAINTENANCE_SECONDS = 300.0
_DISCARDS_PER_COLLECTION = 16
"""Number of ended connections and mDNS engines after which free memory is released.

Their buffers lie in reference cycles, which an idle daemon seldom collects.
"""


async def open_network(storage: StorageWing, social: SocialWing) -> NetworkWing:
    """Create the network wing and load its state. It does not listen yet."""
    network = NetworkWing(storage, social, await _create_channel(storage))
    await network.ban_list.load()
    await network.sync.start()
    await network.choose_neighbours()
    await network.mailboxes.load()
    return network


class NetworkWing:
    """Container of the services that work with other machines, and of their background loops."""

    def __init__(self, storage: StorageWing, social: SocialWing, channel: Network) -> None:
        env = storage.env
        config = storage.config
        people = social.people
        max_disk = storage.max_disk
        self._env = env
        self._config = config
        self._social = social
        self.channel = channel
        self._discard_count = 0
        self.background_writes = Tasks(_log_write_failure)
        """Short writes that nobody waits for. The store finishes them before it closes."""
        self.ban_list = BanList(env, self.background_writes.begin)
        self.clocks = ClockMonitor(env, people, channel)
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
        self.candidates = candidates = NeighbourCandidates(
            people, sync, channel, lambda: changes.uninformed_members
        )
        self.dialer = dialer = Dialer(
            env.keys.device,
            channel,
            clock=env.monotonic,
            random=env.random,
            known_devices=candidates.devices,
            describe=candidates.describe,
            is_excluded=lambda key: self._hiding.is_shut_out(candidates.author_of(key)),
            wall_clock=env.now,
            on_wrong_device=lambda *found: self.background_writes.begin(
                self.directory.reassign_address(*found)
            ),
        )
        self.discovery = LocalDiscovery(
            env.keys.device,
            random_bytes=env.random_bytes,
            on_found=dialer.on_announcement,
            on_lost=dialer.forget_instance,
        )
        channel.is_lan_denied = self.discovery.probe_denial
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
            reachability=ReachReporter(config, people, channel, reach, self.port_mapper, self.discovery),
            meeting_problem=reach.meetings.last_problem,
        )
        self.introducers = Introducers(channel, reach, self.directory.remember_manual_peer)
        self.retention = Retention(
            env,
            people,
            online_authors=channel.connected_authors,
            max_disk=max_disk,
            clock_offset=self.clocks.offset_ms,
        )
        self.fetcher = fetcher = Fetcher(
            env,
            people,
            channel,
            self.retention,
            caught_up=sync.wait_until_caught_up,
            reach_holder=partial(reach_holder, reach.meetings),
        )
        self.mirror = ContentMirror(env, config, people, channel, fetcher, self.retention, sync.announce)
        self.redating = DateRepairer(env, people, self.clocks, sync)
        self.recovery_writer = RecoveryWriter(env, sync.announce)
        self.invitations = invitation_desk = InvitationService(
            env,
            people,
            lambda: own_addresses(config.config.listen.host, channel.port),
            self.introducers,
            self.port_mapper,
            self._exchange_changes,
            discovery_timer,
        )
        self.exchange = StateExchange(env, config, self._on_own_state_changed)
        self.caught_up_with_devices = partial(
            caught_up_with_devices, env, channel, dialer, sync, self.exchange
        )
        self.device_invitations = DeviceInvitations(
            env, invitation_desk, self.exchange, people.on_circles_changed
        )
        self.host = InvitationHost(
            env, people, {Kind.PERSON: PersonAdmission(people), Kind.DEVICE: self.device_invitations}
        )
        self._hiding: HiddenModeGate = HiddenModeGate(env, config, people, self.host, changes, reach.memory)
        self._neighbours = people.view.neighbours
        self._was_hidden, channel.gate = config.config.hidden, self._hiding
        self._last_reach_setting = config.config.reach
        self._uses_mdns = config.config.mdns
        self._discovery_lock = asyncio.Lock()
        acceptances = {Kind.PERSON: PersonAcceptance(people)}
        self.joining = Joiner(
            env, people, channel, self.introducers, changes, acceptances, self.directory, discovery_timer
        )
        self.seats = MembershipRequests(env, channel)
        self.joins = JoinService(env, people, self.joining)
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
        social.circles = CircleService(
            env,
            people,
            sync_members=self._exchange_changes,
            notify_admins=self.seats.notify_admins,
            ask_for_copies=self.receipts.retry_now,
            ingest_unread=self.mailboxes.ingest_unread,
            clock_warnings=self.clocks.refusal_warnings,
        )
        self.devices = Devices(env, channel.is_connected)
        self.device_removal = DeviceRemoval(env, people, self.devices, sync, changes)
        self.deliveries = Deliveries(env.store, people, channel, self.receipts, self.mailboxes)
        sync.received.add(self._on_records_received)
        people.changed.add(self._on_people_changed)
        social.roles = RoleCommands(env, people, social.circles)
        storage.config_changed.add(self._on_config_changed)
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
            "lookout": partial(discovery_timer.run, self._search_for_peers, self._expects_guests),
            "listen": self._listen_when_possible,
            "watch": self._watch_network,
            "maintain": self._run_maintenance,
            "mdns": self._restart_discovery,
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
        """Tell peers and the recovery writer about the user's new records."""
        self.sync.announce(records)
        self.recovery_writer.on_published(records)
        if self._env.store.pause.is_active:
            self.background_writes.begin(
                self._social.people.release_keys([record for record in records if record.kind != "grant"])
            )

    def count_discarded_object(self) -> None:
        """Count an ended connection or mDNS engine, and release free memory after every few."""
        self._discard_count += 1
        if self._discard_count % _DISCARDS_PER_COLLECTION == 0:
            asyncio.get_running_loop().run_in_executor(None, release_free_memory)

    async def maintain(self) -> None:
        """Do the work that is due every few minutes."""
        await self.candidates.update_stored_authors()
        await self.choose_neighbours()
        await self._social.recovery.delete_secret_if_due()
        await self.retention.maintain()
        await self._env.store.maintain(now=self._env.now())

    async def choose_neighbours(self) -> None:
        """Tell the dialer which people's machines to connect to."""
        await self.changes.update_disputes()
        self.dialer.on_people_changed(self._social.people.view.neighbours | self.changes.uninformed_members)

    async def _exchange_changes(self, circle: str) -> set[AuthorId]:
        """Exchange a circle's changes with peers and its mailbox.

        Return the connected members who took part.
        """
        members, _ = await asyncio.gather(self.changes.compare(circle), self.mailboxes.flush(circle))
        return members

    async def _run_maintenance(self) -> None:
        while True:
            await asyncio.sleep(MAINTENANCE_SECONDS)
            await self.maintain()

    def _search_for_peers(self) -> None:
        self.discovery.send_query(self.dialer.settled_instances())
        if self._discovery_timer.is_user_waiting:
            self.dialer.retry_now()
        self.joining.retry_unanswered()

    async def _expects_guests(self) -> bool:
        """Tell whether the user is joining or inviting someone. An inviter can only search by mDNS."""
        is_joining = bool(self.joining.open_attempts())
        return is_joining or (self._uses_mdns and await self._hiding.expects_guests())

    async def _listen_when_possible(self) -> None:
        while address := self.channel.pending_address:
            await asyncio.sleep(POLL_SECONDS)
            with suppress(AddressUnavailable):
                await self.channel.listen(address)
                await self._on_network_changed("listening")

    async def _watch_network(self) -> None:
        """Reconnect whenever the machine wakes from sleep or its addresses change."""
        watch = NetworkWatch(
            wall_clock=lambda: self._env.now() / 1000,
            monotonic_clock=self._env.monotonic,
            list_addresses=discovery_addresses,
            on_change=self._on_network_changed,
            open_event_socket=system.address_events,
        )
        await watch.run()

    async def _on_network_changed(self, reason: str) -> None:
        log.event("network.changed", reason=reason)
        self.count_discarded_object()
        if self.clocks.has_jumped():
            # Both ends of a connection remember the old time, and vouches count by the clock.
            self.sync.reconnect()
            await self._social.people.on_circles_changed(())
        # Connections may have died silently. A peer that does not answer is dialled again.
        self.channel.check_connections()
        self.port_mapper.refresh()
        self._discovery_timer.renew()
        self.dialer.retry_all(has_moved=True)
        self.joining.retry_all()
        await self._restart_discovery()
        self.mailboxes.retry_now()
        await self.reach.on_network_changed()

    async def _restart_discovery(self) -> None:
        """Start or restart the search for peers by mDNS. Without mDNS, only read the network interfaces."""
        if self.channel.pending_address:
            return
        async with self._discovery_lock:
            config = self._config.config
            if self._uses_mdns:
                await self.discovery.restart(
                    config.listen.host, self.channel.port, announces=not config.hidden
                )
            else:
                await self.discovery.read_interfaces(config.listen.host)

    async def _disconnect_strangers(self, *, include_dialled: bool) -> None:
        """Close the connections that a hidden machine refuses.

        Such a machine dials strangers only at the user's wish.
        """
        previous_neighbours = self._neighbours
        self._neighbours = self._social.people.view.neighbours
        for connection in list(self.channel.connections.values()):
            is_exempt = connection.peer.agent.startswith(GUEST_AGENT) or connection.outbound
            may_close = include_dialled or not is_exempt or connection.peer.author in previous_neighbours
            if may_close and self._hiding.is_shut_out(connection.peer.author):
                await connection.close(CloseCode.BLOCKED, HIDDEN_REASON)

    async def _on_records_received(self, result: IngestResult, _: object) -> None:
        self.fetcher.on_records_received(result.added)
        if await self._social.recovery.on_records_received(result.added):
            await self._social.people.changed.notify()

    async def _on_people_changed(self) -> None:
        await self.sync.on_people_changed()
        # A person who was blocked until now was refused, and would dial again only minutes later.
        self.dialer.retry_all()
        self._discovery_timer.wake.set()  # Another admin may have made a link.
        await self.choose_neighbours()
        await self._disconnect_strangers(include_dialled=False)
        await self.reach.on_consent_changed()
        await self.port_mapper.recheck_need()

    async def _on_own_state_changed(self, topics: set[str]) -> None:
        """Pass on a change of the state that the user's devices share."""
        if topics != {ADDRESS}:
            await self._social.people.refresh()
            await self._social.people.changed.notify()
        if ADDRESS in topics:
            await self.directory.load_saved_peers()

    async def _on_config_changed(self, config: Config) -> None:
        if config.hidden != self._was_hidden:
            self._was_hidden = config.hidden
            await self._disconnect_strangers(include_dialled=True)
            await self._restart_discovery()
            self.dialer.retry_all()
        if config.reach != self._last_reach_setting:
            self._last_reach_setting = config.reach
            await self.directory.load_saved_peers()
        await self.sync.use_freed_space()
        await self.sync.enforce_lead_quota()
        await self.reach.on_consent_changed()


def _log_write_failure(error: BaseException) -> None:
    if isinstance(error, RuntimeError):  # the store is closed
        log.event("daemon.late_write")
    else:
        log.failure("daemon.write_failed", error)


async def _create_channel(storage: StorageWing) -> Network:
    """Create the `Network`, which presents this device's record to peers."""
    env = storage.env
    cid = await env.store.read(lambda db: device_record_id(db, env.keys.device))
    stored = None if cid is None else await env.store.read(lambda db: get_record(db, cid))
    if stored is None:
        raise RuntimeError("the device's own record is not in the store")
    return Network(
        author=env.keys.author,
        device_key=env.keys.device_key,
        device_record=stored.record.block,
        agent=PEER_AGENT,
        random_bytes=env.random_bytes,
        clock=env.monotonic,
        find_tunnel=partial(find_tunnel, lambda: storage.config.config),
    )
