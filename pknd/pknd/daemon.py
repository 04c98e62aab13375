"""Wiring of the daemon: all parts are made, joined and ended here."""

from __future__ import annotations

import asyncio
import os
import random
import time
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from importlib.metadata import version

from pkn_protocol.invitations.invitation import Kind
from pkn_protocol.records.model import Record
from pkn_protocol.records.settings import ADDRESS
from pknd.base import log
from pknd.base.log import LogHistory
from pknd.base.services import Services
from pknd.faces.control.server import serving
from pknd.faces.review import SharingReview
from pknd.faces.status import StatusReport
from pknd.faces.web.page import WebPage
from pknd.formats.http_client.client import HttpClient
from pknd.formats.media.feed_reader import FeedReader
from pknd.formats.media.reader import MediaReader
from pknd.library.authoring.duplicates import DuplicateItems
from pknd.library.authoring.publisher import Publisher
from pknd.library.authoring.remark_relay import RemarkRelay
from pknd.library.authoring.remarks import Remarks
from pknd.library.authoring.retract import Retracting
from pknd.library.authoring.web_pages import PageFetcher
from pknd.library.items.media import Media
from pknd.library.items.pages import Pages
from pknd.library.items.service import Items
from pknd.library.items.summaries import online_holders
from pknd.library.items.verifier import Verifier
from pknd.library.news.gatherer import Gatherer
from pknd.library.news.service import NewsFeed
from pknd.library.search.discovering import Discovering
from pknd.library.search.reading import TextReader
from pknd.library.search.responder import Responder
from pknd.library.search.service import Queries
from pknd.library.search.shared_items import SharedItems
from pknd.loops import LateWrites, LocalNetwork, Upkeep, kept_up
from pknd.network.channel.network import Network
from pknd.network.channel.peer_link import PeerLink
from pknd.network.contents.block_provider import BlockProvider
from pknd.network.contents.fetcher import Fetcher
from pknd.network.contents.sketch_check import SketchCheck
from pknd.network.devices.exchange import StateExchange
from pknd.network.devices.inviting import DeviceInvitations
from pknd.network.invitations.accepting import Joins
from pknd.network.invitations.addresses import own_addresses
from pknd.network.invitations.admission import Host, PersonAdmission
from pknd.network.invitations.introducers import Introducers
from pknd.network.invitations.joining import Joining, PersonAcceptance
from pknd.network.invitations.service import InvitationDesk
from pknd.network.peers.clocks import Clocks
from pknd.network.peers.conduct import Conduct
from pknd.network.peers.dialer import Dialer
from pknd.network.peers.known_devices import NeighbourCandidates
from pknd.network.peers.mdns import LocalDiscovery, has_network
from pknd.network.peers.service import PeerDirectory
from pknd.network.port_mapping.mapper import PortMapper
from pknd.network.port_mapping.need import expects_others
from pknd.network.reach.holding import Holding
from pknd.network.reach.report import ReachReport
from pknd.network.reach.service import Reach
from pknd.network.retention import Retention
from pknd.network.sync.intake import Taken
from pknd.network.sync.service import Sync
from pknd.peer_handlers import PeerHandlers
from pknd.social.people.circles import NamedCircles
from pknd.social.people.device_removal import DeviceRemoval
from pknd.social.people.devices import Devices
from pknd.social.people.founding_records import founding_records
from pknd.social.people.identity import Identity
from pknd.social.people.recovery import Recovery
from pknd.social.people.recovery_writer import RecoveryWriter
from pknd.social.people.service import People
from pknd.storage.backup.nightly import NightlyBackups
from pknd.storage.config.file import ConfigFile
from pknd.storage.config.settings import Config
from pknd.storage.environment import Environment
from pknd.storage.home import Home
from pknd.storage.keys.secrets import open_keys
from pknd.storage.store.records.lookup import OWNER, get
from pknd.storage.store.records.void_records import resume_removals
from pknd.storage.store.settings import put_setting
from pknd.storage.store.social.people import device_record
from pknd.storage.store.sources.served_feeds import served_feeds
from pknd.storage.store.store import Store
from pknd.transfer.exporting.bundle_in import BundleImport, WorkWithBundles
from pknd.transfer.exporting.exports import Exports
from pknd.transfer.exporting.feed_writer import FeedWriter
from pknd.transfer.exporting.own_feeds import OwnFeeds
from pknd.transfer.feeds.enclosures import Enclosures
from pknd.transfer.feeds.refresher import Refresher
from pknd.transfer.feeds.service import FeedService
from pknd.transfer.folders.service import Folders
from pknd.transfer.importing.import_files import Importer
from pknd.transfer.work import LongWork


async def run(config: ConfigFile, home: Home, stop: asyncio.Event) -> None:
    """Run until `stop` is set; returns when all is closed.

    Raises:
        DomainError: the daemon cannot start.
    """
    # Keys are on disk before there is a database.
    keys, _ = open_keys(home.keys, random_bytes=os.urandom, in_use=home.database.exists())
    store = Store.open(home.folder)
    env = Environment(home.folder, store, keys, _now, time.monotonic, os.urandom)
    try:
        await Daemon(env, config, home, stop).run()
    finally:
        await store.close()


def _now() -> int:
    return int(time.time() * 1000)


class Daemon:
    """One run of the daemon. `run` makes all parts, joins them, and ends them in order.

    Reactions to peers are in `pknd.peer_handlers`, loops in `pknd.loops`.
    """

    def __init__(self, env: Environment, config: ConfigFile, home: Home, stop: asyncio.Event) -> None:
        self._env = env
        self._config = config
        self._home = home
        self._stop = stop

    async def run(self) -> None:
        """Run until stopped."""
        env, settings = self._env, self._config.config
        await env.store.write(lambda db: founding_records(db, env, settings.name))
        await env.store.write(lambda db: put_setting(db, OWNER, env.keys.author))
        await env.store.write(lambda db: resume_removals(db, env.keys.device))
        handlers = await self._make()
        self.browser = WebPage(env, lambda: services)
        self.review = SharingReview(env, self.people, lambda: services, self._people_changed)
        services = self._services()
        await self.network.start(settings.listen, handlers)
        log.event("daemon.listening", address=" ".join(self.directory.listening()))
        try:
            async with asyncio.TaskGroup() as tasks, serving(self._home, services):
                running = [tasks.create_task(kept_up(name, loop)) for name, loop in self._loops().items()]
                if settings.web or bool(await env.store.read(served_feeds)):
                    await self.browser.start()
                await self.directory.recall(self.candidates)
                env.store.look_through()
                log.event("daemon.ready", version=version("pknd"), home=env.home, pid=os.getpid())
                await self._stop.wait()
                for task in running:
                    task.cancel()
        finally:
            await self.browser.stop()
            await self.discovery.stop()
            await self.network.stop()
            await self.reach.stop()
            self.sync.close()
            await asyncio.to_thread(self.index_media.close)
            await asyncio.to_thread(self.media.close)
            await asyncio.to_thread(self.feed_reader.close)
            await asyncio.to_thread(self.page_fetcher.close)
            try:
                await self.fetcher.stop()
            finally:
                await self.blocks.close()

    async def _make(self) -> PeerHandlers:
        """Make the services that work with peers, each from those before it."""
        env, config = self._env, self._config
        self.late_writes = late_writes = LateWrites()

        def max_disk() -> int:
            return config.config.disk_ceiling(env.home)

        self.people = people = People(env, max_disk=max_disk)
        self.recovery = Recovery(env, self._home.keys, people)
        await self.recovery.resume()
        await people.refresh()
        self.conduct = conduct = Conduct(env, late_writes.begin)
        await conduct.load()
        self.clocks = Clocks(now=env.now, monotonic=env.monotonic)
        self.sync = sync = Sync(env, people, max_disk=max_disk)
        await sync.start()
        self.blocks = BlockProvider(env, sync.may_see)
        self.network = network = await _network(env)
        self.port_mapper = PortMapper(
            config, lambda: network.port, env.random_bytes, partial(expects_others, env, people)
        )
        self.candidates = candidates = NeighbourCandidates(people, sync, network)
        self.dialer = dialer = Dialer(
            env.keys.device,
            network,
            clock=env.monotonic,
            chance=random.random,
            known=candidates.devices,
            describe=candidates.describe,
        )
        dialer.people_changed(people.view.neighbours)
        self.discovery = LocalDiscovery(
            env.keys.device, random_bytes=os.urandom, found=dialer.seen, gone=dialer.gone
        )
        self.reach = reach = Reach(
            env, config, people, network, dialer, self.port_mapper, chance=random.random
        )
        self.directory = PeerDirectory(
            env,
            config,
            people,
            sync,
            network,
            dialer,
            self.discovery,
            reachability=ReachReport(config, people, network, reach, self.port_mapper),
            meeting_problem=reach.meetings.problem,
        )
        self.introducers = Introducers(network, reach, self.directory.reached)
        self.retention = Retention(env, people, online=network.authors, max_disk=max_disk)
        self.sketches = SketchCheck(env, found_out=people.refresh)
        self.fetcher = fetcher = Fetcher(
            env,
            people,
            network,
            self.retention,
            self.sketches,
            catching_up=lambda: sync.progress().known > 0,
        )
        self.holding = Holding(env, config, people, network, fetcher, self.retention)
        self.media = Media(env.store, MediaReader())
        # Reading a long document for the index takes seconds, for which no other file has to wait.
        self.index_media = MediaReader()
        self.feed_reader = FeedReader()
        self.http = HttpClient(
            f"pkn/{version('pknd')}",
            proxy=lambda: config.config.proxy,
            intranet=lambda: config.config.intranet or (),
        )
        self.page_fetcher = PageFetcher(self.http, self.media.reader)
        self.publisher = Publisher(
            env,
            config,
            people,
            self.media.reader,
            announce=self._announce_records,
            check_room=self.retention.check_own,
        )
        people.wire(self.publisher, changed=self._people_changed, online=network.authors)
        self.recovery_writer = RecoveryWriter(env, sync.announce)
        self.remark_relay = RemarkRelay(env, people, self._announce_records)
        self.shared = SharedItems(env, people)
        self.invitations = desk = InvitationDesk(
            env,
            people,
            lambda: own_addresses(config.config.listen.host, network.port),
            self.introducers,
            self.port_mapper,
        )
        self.exchange = StateExchange(env, config, self._own_state_changed)
        self.device_invitations = DeviceInvitations(env, desk, self.exchange, people.circles_changed)
        self.host = Host(
            env, people, {Kind.PERSON: PersonAdmission(people), Kind.DEVICE: self.device_invitations}
        )
        ways = {Kind.PERSON: PersonAcceptance(people)}
        self.joining = Joining(env, people, network, self.introducers, ways, reached=self.directory.reached)
        sync.on_arrival(self._arrived)
        responder = Responder(env, people, network, sync, fetcher.withheld)
        return PeerHandlers(
            env,
            people,
            conduct,
            self.clocks,
            candidates,
            dialer,
            self.directory,
            sync,
            self.blocks,
            fetcher,
            responder,
            self.shared,
            self.host,
            self.joining,
            reach,
            self.holding,
            self.exchange,
            late_writes,
            self._stop,
        )

    def _loops(self) -> dict[str, Callable[[], Awaitable[None]]]:
        """Collect the loops that run as long as the daemon does, by their names in the log."""
        local_network = LocalNetwork(
            self._config,
            self.network,
            self.discovery,
            self.dialer,
            self.joining,
            self.port_mapper,
            self.reach,
        )
        upkeep = Upkeep(self._env, self.people, self.recovery, self.retention, self.dialer, self.candidates)
        loops: dict[str, Callable[[], Awaitable[None]]] = {
            "sync": self.sync.run,
            "remember": self.recovery_writer.run,
            "pass on": self.remark_relay.run,
            "fetch": self.fetcher.run,
            "sketches": self.sketches.run,
            "texts": TextReader(self._env, self.index_media).run,
            "news": self.gatherer.run,
            "feeds": self.refresher.run,
            "dial": self.dialer.run,
            "port": self.port_mapper.run,
            "reach": self.reach.run,
            "hold": self.holding.run,
            "join": self.joining.run,
            "own state": self.exchange.run,
            "watch": local_network.watch,
            "maintain": upkeep.run,
            "back up": self.backups.run,
            "folders": self.folders.run,
        }
        if self._config.config.mdns:
            loops["mdns"] = local_network.announce
        return loops

    def _services(self) -> Services:
        """Make the services of the control API."""
        env, people, config, publisher = self._env, self.people, self._config, self.publisher
        network, sync, fetcher = self.network, self.sync, self.fetcher
        holders = partial(online_holders, network, env.keys.device)
        self.circles = NamedCircles(env, people)
        self.duplicates = DuplicateItems(env, publisher)
        self.devices = Devices(env, network.is_connected)
        self.queries = queries = Queries(env, config, people, network, sync, fetcher.withheld, holders)
        discovering = Discovering(env, config, people, holders)
        self.gatherer = gatherer = Gatherer(env, config, people, holders, discovering.may_know)
        self.news = NewsFeed(env, config, people, gatherer, holders)
        self.identity = identity = Identity(env, self._home.keys, publisher, people)
        config.on_change = self._config_changed
        config.worked_out = lambda key: people.view.names.get(env.keys.author) if key == "name" else None
        self.remarks = remarks = Remarks(env, people, publisher, self.clocks.warning)
        self.items = items = Items(
            env,
            config,
            people,
            publisher,
            remarks,
            fetcher,
            self.media,
            self.page_fetcher,
            holders=holders,
            related=discovering.related_to,
            clock_warning=self.clocks.warning,
        )
        self.refresher = refresher = Refresher(
            env,
            config,
            publisher,
            self.http,
            self.feed_reader,
            online=has_network,
            chance=random.random,
        )
        self.feeds = FeedService(
            env,
            refresher,
            self.feed_reader,
            Retracting(env, people, publisher),
            Enclosures(env, publisher, self.http),
        )
        self.pages = pages = Pages(env, config, people, publisher, items)
        importer = Importer(env, publisher, config)
        self.folders = Folders(env, importer, config, kept_up)
        self.joins = joins = Joins(env, people, self.joining)
        self.device_removal = DeviceRemoval(env, people, self.devices, sync)
        self.backups = backups = NightlyBackups(env, config)
        self.report = report = StatusReport(
            env, config, people, identity, self.recovery, sync, network, self.directory, self.clocks, backups
        )
        report.add_check(pages.old_versions.alerts, slow=True)
        report.add_check(lambda: self.media.alerts(self._env.keys.author), slow=True)
        report.add_check(LogHistory().alerts, slow=True)
        report.add_check(self.review.alerts)
        report.add_check(sync.shares.alerts)
        report.add_check(self.port_mapper.alerts)
        bundles = BundleImport(
            env,
            people,
            take=sync.take_packed,
            arrived=self._records_came,
            has_room=self.retention.has_room,
            completed=self.sketches.content_came,
        )
        self.work = WorkWithBundles(LongWork(env, importer, Verifier(env), self.feeds), bundles)
        self.own_feeds = OwnFeeds(env, FeedWriter(env, people, items, queries), self.browser.site)
        return Services(
            status=report,
            review=self.review,
            old_trust=report.old_trust,
            identity=identity,
            items=items,
            pages=pages,
            remarks=remarks,
            work=self.work,
            folders=self.folders,
            exports=Exports(env, people, items.contents),
            query=queries,
            discovering=discovering,
            news=self.news,
            feeds=self.feeds,
            own_feeds=self.own_feeds,
            people=people,
            circles=self.circles,
            devices=self.devices,
            device_removal=self.device_removal,
            duplicates=self.duplicates,
            device_invitations=self.device_invitations,
            invitations=self.invitations,
            joins=joins,
            peers=self.directory,
            config=config,
            log=LogHistory(),
            browser=self.browser,
            lifecycle=_Lifecycle(self._stop),
            problems=lambda: env.store.problems,
        )

    def _announce_records(self, records: Sequence[Record]) -> None:
        """Pass on own records that are new."""
        self.sync.announce(records)
        self.recovery_writer.published(records)
        if self._env.store.pause.is_on:
            self.late_writes.begin(self.people.release_keys([one for one in records if one.kind != "grant"]))

    async def _arrived(self, taken: Taken, link: PeerLink) -> None:
        """Pass on that a peer brought records."""
        self.late_writes.begin(self.shared.arrived(taken.cited, link))
        await self._records_came(taken)

    async def _records_came(self, taken: Taken) -> None:
        """Pass on that there are records of others, from wherever."""
        if await self.recovery.arrived(taken.added):
            await self._people_changed()
        self.fetcher.look_for_work()
        self.holding.look_for_work()
        self.remark_relay.arrived(taken.cited)

    async def _people_changed(self) -> None:
        """Pass on that trust has changed."""
        await self.sync.people_changed()
        self.recovery_writer.changed()
        # A person who was blocked until now was refused, and would dial again only minutes later.
        self.dialer.retry_all()
        self.dialer.people_changed(self.people.view.neighbours)
        self.fetcher.look_for_work()
        self.remark_relay.look_for_work()
        self.holding.look_for_work()
        await self.reach.consent_changed()
        await self.port_mapper.need_changed()
        # Somebody may have joined by an invitation.
        self.gatherer.wake_followers()

    async def _own_state_changed(self, topics: set[str]) -> None:
        """Pass on a change of the state that the user's devices share."""
        if topics != {ADDRESS}:
            await self.people.refresh()
            await self._people_changed()
        if ADDRESS in topics:
            await self.directory.recall(self.candidates)

    async def _config_changed(self, config: Config) -> None:
        """Pass on that a setting has changed."""
        self.backups.changed()
        self.port_mapper.look_again()
        self.holding.look_for_work()
        await self.reach.consent_changed()
        self.exchange.look_for_changes()
        if config.name is not None:
            await self.identity.rename(config.name)
            await self.people.refresh()


async def _network(env: Environment) -> Network:
    """Make the network, which shows the device's own record to peers."""
    cid = await env.store.read(lambda db: device_record(db, env.keys.device))
    held = None if cid is None else await env.store.read(lambda db: get(db, cid))
    if held is None:
        raise RuntimeError("the device's own record is not in the store")
    return Network(
        author=env.keys.author,
        device_key=env.keys.device_key,
        device_record=held.record.block,
        agent=f"pkn/{version('pknd')}",
        random_bytes=os.urandom,
        clock=env.monotonic,
    )


class _Lifecycle:
    def __init__(self, stop: asyncio.Event) -> None:
        self._stop = stop

    def stop(self) -> None:
        self._stop.set()
