"""Status of the daemon for the control API."""

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable, Iterable

from pkn_protocol.control.status import Alert, Status
from pkn_protocol.records.ids import did_key
from pknd.base.crashes import crash_alerts
from pknd.base.version import VERSION
from pknd.faces.review import old_trust
from pknd.library.search.meaning.service import Meaning
from pknd.library.sign_offs.service import SignOffs
from pknd.network.channel.network import Network
from pknd.network.deliveries.service import Deliveries
from pknd.network.peers.clocks import Clocks
from pknd.network.peers.service import PeerDirectory, fetching_of
from pknd.network.sync.service import Sync
from pknd.social.circles.disputes import dispute_alerts
from pknd.social.people.identity import Identity
from pknd.social.people.recovery import Recovery
from pknd.social.people.service import People
from pknd.storage.backup.nightly import NightlyBackups
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.keys.words import fingerprint
from pknd.storage.store.news.unread import count_unseen
from pknd.storage.store.records.lookup import counts
from pknd.storage.store.records.retention import index_bytes, usage

Check = Callable[[], Awaitable[Iterable[Alert]]]


class StatusReport:
    """Report on the daemon as a whole."""

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: People,
        identity: Identity,
        recovery: Recovery,
        sync: Sync,
        network: Network,
        directory: PeerDirectory,
        clocks: Clocks,
        backups: NightlyBackups,
        meaning: Meaning,
        sign_offs: SignOffs,
        deliveries: Deliveries,
    ) -> None:
        self._env = env
        self._config = config
        self._people = people
        self._identity = identity
        self._recovery = recovery
        self._sync = sync
        self._network = network
        self._directory = directory
        self._clocks = clocks
        self._backups = backups
        self._meaning = meaning
        self._sign_offs = sign_offs
        self._deliveries = deliveries
        self._since = env.monotonic()
        self._checks: list[tuple[Check, bool]] = [(backups.alerts, False), (self._disputes, False)]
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
        off = self._clocks.off_ms()
        held, used, indexes, news = await self._env.store.read(
            lambda db: (counts(db), usage(db, me), index_bytes(db), count_unseen(db, now=now))
        )
        asked = () if self._env.store.is_damaged else (await self._sign_offs.to_read()).requests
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
            peers_online=len(self._network.connections),
            listen=self._directory.listening(),
            author_secret_on_disk=await self._identity.secret_on_disk(),
            own_bytes=used.own,
            held_bytes=used.others,
            index_bytes=indexes,
            max_disk_bytes=self._config.config.disk_ceiling(self._env.home),
            pid=os.getpid(),
            fetching=fetching_of(self._sync.progress()),
            news=news,
            fingerprint=fingerprint(me),
            clock_off_s=None if off is None else off // 1000,
            problems=self._env.store.problems,
            damaged=self._env.store.is_damaged,
            recovered=await self._recovery.recovered(),
            backup=await self._backups.state(),
            reach=self._directory.reachability(),
            removed=(me, self._env.keys.device) in self._people.view.removed,
            alerts=await self.alerts(),
            old_trust=self.old_trust(),
            meaning=await self._meaning.state(),
            undelivered=await self._deliveries.checked(),
            last_heard=await self._deliveries.last_heard(),
            to_read=sum(one.waits for one in asked),
        )
