"""Status of the daemon for the control API."""

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable, Iterable

from pkn_protocol.control.status import Alert, Status
from pkn_protocol.records.ids import did_key
from pknd.base.crashes import crash_alerts
from pknd.base.version import VERSION
from pknd.faces.review import old_trust
from pknd.library.wiring import LibraryWing
from pknd.network.peers.service import fetching_of
from pknd.network.wiring import NetworkWing
from pknd.social.circles.disputes import dispute_alerts
from pknd.social.wiring import SocialWing
from pknd.storage.keys.words import fingerprint
from pknd.storage.store.news.unread import count_unseen
from pknd.storage.store.records.lookup import counts
from pknd.storage.store.records.retention import index_bytes, usage
from pknd.storage.wiring import StorageWing

Check = Callable[[], Awaitable[Iterable[Alert]]]


class StatusReport:
    """Report on the daemon as a whole."""

    def __init__(
        self, storage: StorageWing, social: SocialWing, network: NetworkWing, library: LibraryWing
    ) -> None:
        self._storage, self._social, self._network, self._library = storage, social, network, library
        self._env = env = storage.env
        self._config, self._people = storage.config, social.people
        self._since = env.monotonic()
        self._checks: list[tuple[Check, bool]] = [(storage.backups.alerts, False), (self._disputes, False)]
        self.add_check(lambda: crash_alerts(env.monotonic() - self._since))

    def add_check(self, check: Check, *, slow: bool = False) -> None:
        """Add a source of alerts. It runs for each status and start view; a `slow` one for doctor only."""
        self._checks.append((check, slow))

    async def alerts(self, *, thorough: bool = False) -> tuple[Alert, ...]:
        # The damage is told by itself, and a check could fail on it.
        if self._env.store.is_damaged:
            return ()
        found = [one for check, slow in self._checks if thorough or not slow for one in await check()]
        return tuple(dict.fromkeys(found))

    async def _disputes(self) -> list[Alert]:
        view, now = self._people.view, self._env.now()
        return await self._env.store.read(lambda db: dispute_alerts(db, view, now)) if view.teams else []

    def old_trust(self) -> str | None:
        return old_trust(self._env.store.pause, self._people.view, self._config.config.default_audience)

    async def status(self) -> Status:
        await self._env.store.looked()
        me, now = self._env.keys.author, self._env.now()
        off = self._network.clocks.off_ms()
        held, used, indexes, news = await self._env.store.read(
            lambda db: (counts(db), usage(db, me), index_bytes(db), count_unseen(db, now=now))
        )
        asked = () if self._env.store.is_damaged else (await self._library.sign_offs.to_read()).requests
        return Status(
            id=did_key(me),
            name=self._people.view.names.get(me, ""),
            device=self._env.keys.device.hex(),
            home=str(self._env.home),
            version=VERSION,
            uptime_s=self._env.monotonic() - self._since,
            records=held.records,
            items=held.items,
            authors=held.authors,
            peers_online=len(self._network.channel.connections),
            listen=self._network.directory.listening(),
            author_secret_on_disk=await self._library.identity.secret_on_disk(),
            own_bytes=used.own,
            held_bytes=used.others,
            index_bytes=indexes,
            max_disk_bytes=self._config.config.disk_ceiling(self._env.home),
            pid=os.getpid(),
            fetching=fetching_of(self._network.sync.progress()),
            news=news,
            fingerprint=fingerprint(me),
            clock_off_s=None if off is None else off // 1000,
            problems=self._env.store.problems,
            damaged=self._env.store.needs_repair,
            recovered=await self._social.recovery.recovered(),
            backup=await self._storage.backups.state(),
            reach=self._network.directory.reachability(),
            removed=(me, self._env.keys.device) in self._people.view.removed,
            alerts=await self.alerts(),
            old_trust=self.old_trust(),
            meaning=await self._library.meaning.state(),
            recognition=await self._library.recognition.state(),
            undelivered=await self._network.deliveries.checked(),
            last_heard=await self._network.deliveries.last_heard(),
            to_read=sum(one.waits for one in asked),
        )
