"""Status of the daemon for the control API."""

import asyncio
import os
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace

from pkn_protocol.amounts import join_with_and
from pkn_protocol.consents import CONSENTS, LEADS
from pkn_protocol.control.status import (
    Alert,
    LeadsState,
    OpenConsent,
    OpenDefault,
    ParcelsState,
    Status,
)
from pkn_protocol.records.ids import did_key
from pkn_system import system
from pknd.base import descriptors, log
from pknd.base.crashes import crash_alerts
from pknd.base.version import VERSION
from pknd.frontends.alerts import AlertList
from pknd.frontends.review import stale_readers_warning
from pknd.items.wiring import ItemServices
from pknd.network.peers.listing import fetching_status
from pknd.network.wiring import NetworkServices
from pknd.search_wiring import SearchServices
from pknd.social.circles.teams.disputes import dispute_alerts
from pknd.social.trust.audiences import circle_label
from pknd.social.trust.leads import teams_to_ask_about
from pknd.social.wiring import SocialServices
from pknd.storage.home_size import measure_home
from pknd.storage.keys.words import fingerprint
from pknd.storage.store.records.lookup import lead_counts, store_counts
from pknd.storage.store.records.quotas.retention import (
    block_file_bytes,
    disk_usage,
    index_bytes,
    old_file_bytes,
)
from pknd.storage.store.settings import NOTICE_READ
from pknd.storage.wiring import StorageServices


class StatusReport(AlertList):
    """Source of the daemon's overall status and of its alerts."""

    def __init__(
        self,
        storage: StorageServices,
        social: SocialServices,
        network: NetworkServices,
        items: ItemServices,
        search: SearchServices,
    ) -> None:
        self._storage = storage
        self._social = social
        self._network = network
        self._items = items
        self._search = search
        super().__init__(env := storage.env)
        self._config = storage.config
        self._people = social.people
        self._started_at = env.monotonic()
        self.add_check(storage.disk_alerts)
        self.add_check(storage.backups.alerts)
        self.add_check(storage.safety.alerts)
        self.add_check(storage.set_aside_homes.alerts)
        self.add_check(storage.safety.reminders, slow=True)
        self.add_check(self._check_team_disputes)
        self.add_check(lambda: crash_alerts(env.monotonic() - self._started_at, env.now()))
        self.add_check(network.devices.alerts)
        self.add_check(network.deliveries.alerts)
        self.add_check(network.successors.alerts)
        self.add_check(network.readership.alerts, slow=True)

    async def exposing_defaults(self) -> tuple[OpenDefault, ...]:
        """Say where this computer is visible now only because its first start was there."""
        ranges = self._network.discoverability.chosen_unasked()
        text = f"strangers can see your name in this network ({join_with_and(ranges)}), and in no other"
        return (OpenDefault("hidden", "true", text),) if ranges else ()

    def open_consents(self) -> Iterator[OpenConsent]:
        parcels = self._network.courier.state()
        for setting, consent in CONSENTS.items():
            is_chosen = getattr(self._config.config, setting) is not None
            if is_chosen or (consent.occasion == "helper" and not parcels.needs_answer):
                continue
            is_on = consent in self._people.view.default_consents
            if is_on and consent.occasion == "friend" and len(self._people.view.trusted) < 2:
                continue  # A single friend can be told of no other.
            question = consent.question.format(helpers=join_with_and(parcels.helpers))
            yield OpenConsent(setting, is_on, consent.notice if is_on else question, consent.details)

    async def teams_to_ask_about(self) -> tuple[str, ...]:
        view = self._people.view
        if self._env.store.is_damaged or not (view.circles and view.trusted):
            return ()
        teams = await self._env.store.read(lambda db: teams_to_ask_about(db, view))
        return tuple(circle_label(view, team) for team in teams)

    async def is_dismissed(self, code: str) -> bool:
        return self._env.store.is_damaged or await self._env.store.read(NOTICE_READ[code].exists)

    async def dismiss(self, code: str) -> None:
        await self._env.store.write(lambda db: NOTICE_READ[code].put(db, b""))

    async def _report_leads(self) -> LeadsState:
        choice = self._config.config.give_leads
        totals = await self._env.store.read(lead_counts)
        gives = self._people.view.has_consented(LEADS, choice)
        return LeadsState(totals.items, totals.authors, gives, choice is None)

    async def _report_parcels(self) -> ParcelsState:
        state = self._network.courier.state()
        if not self._config.config.helper or self._env.store.is_damaged:
            return state
        keeper = self._network.keeper
        usage = await keeper.usage()
        return replace(state, kept=usage.parcels, kept_bytes=usage.bytes, max_bytes=keeper.room_bytes)

    async def _check_team_disputes(self) -> list[Alert]:
        view = self._people.view
        now = self._env.now()
        return await self._env.store.read(lambda db: dispute_alerts(db, view, now)) if view.teams else []

    def stale_readers_warning(self) -> str | None:
        return stale_readers_warning(
            self._env.store.pause, self._people.view, self._config.config.default_audience
        )

    async def status(self) -> Status:
        await self._env.store.wait_for_initial_check()
        # First, since the checks may find damage.
        alerts = await self.alerts()
        me = self._env.keys.author
        clock_offset_ms = self._network.clocks.offset_ms()
        totals, used_bytes, index_size, file_bytes = await self._env.store.read(
            lambda db: (store_counts(db), disk_usage(db, me), index_bytes(db), block_file_bytes(db))
        )
        home_parts = await asyncio.to_thread(measure_home, self._env.home, file_bytes)
        unseen_news = await self._search.news.count_unseen()
        read_requests = (
            () if self._env.store.is_damaged else (await self._items.sign_offs.inbox_requests()).requests
        )
        peer_list = self._network.peer_list
        computer = self._network.observer.checked_facts
        network_status = None if self._env.store.is_damaged else await peer_list.network_status(computer)
        return Status(
            id=did_key(me),
            name=self._people.view.names.get(me, ""),
            device=self._env.keys.device.hex(),
            home=str(self._env.home),
            version=VERSION,
            uptime_s=self._env.monotonic() - self._started_at,
            records=totals.records,
            items=totals.items,
            authors=totals.authors,
            peers_online=len(self._network.channel.connections),
            online=self._name_connected_people(),
            listen=network_status.listen if network_status else self._network.directory.listen_addresses(),
            author_secret_on_disk=await self._items.identity.has_secret_on_disk(),
            own_bytes=used_bytes.own,
            held_bytes=used_bytes.others,
            index_bytes=index_size,
            max_disk_bytes=self._config.config.disk_limit(self._env.home),
            pid=os.getpid(),
            fetching=fetching_status(self._network.sync.progress()),
            news=unseen_news + len(await self._search.news.list_search_news()),
            fingerprint=fingerprint(me),
            clock_off_s=None if clock_offset_ms is None else clock_offset_ms // 1000,
            problems=self._env.store.problems,
            damaged=self._env.store.needs_repair,
            recovered=await self._social.recovery.recent_recovery(),
            backup=await self._storage.backups.state(),
            reach=network_status.reach if network_status else peer_list.reachability(),
            diagnosis=network_status.diagnosis if network_status else None,
            removed=self._people.is_this_device_removed,
            alerts=alerts,
            defaults=await self.exposing_defaults(),
            asks_network=bool(self._network.discoverability.open_question()),
            leads=await self._report_leads(),
            consents=tuple(self.open_consents()),
            teams_to_ask_about=await self.teams_to_ask_about(),
            parcels=await self._report_parcels(),
            old_trust=self.stale_readers_warning(),
            meaning=replace(
                await self._search.meaning.state(), offer=await self._search.model_offers.open_offer()
            ),
            recognition=await self._items.recognition.state(),
            undelivered=await self._network.deliveries.confirm_and_count(),
            holders=await self._network.readership.holders_of_recent_deletions(),
            last_heard=await self._network.deliveries.last_heard(),
            to_read=sum(request.waits for request in read_requests),
            memory_bytes=await asyncio.to_thread(_memory_bytes),
            open_descriptors=await asyncio.to_thread(descriptors.count_open),
            max_descriptors=system.descriptor_limit(),
            errors=log.error_count(),
            home_bytes=home_parts.total,
            old_file_bytes=await self._env.store.read(lambda db: old_file_bytes(db, me)),
            copying=tuple(self._env.store.files.copying.values()),
            home_parts=home_parts,
            safety=None if self._env.store.is_damaged else await self._storage.safety.state(),
        )

    def _name_connected_people(self) -> tuple[str, ...]:
        view = self._people.view
        people = sorted(self._people.online(), key=lambda person: view.name(person)[::-1])
        return tuple(map(view.peer_label, people))


def _memory_bytes() -> int | None:
    # Asking takes a descriptor or a library, and the status must work without either.
    with suppress(OSError, ImportError):
        return system.memory_bytes()
    return None
