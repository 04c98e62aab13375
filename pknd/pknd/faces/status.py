"""Status of the daemon for the control API."""

from __future__ import annotations

import os

from pkn_protocol.control.status import Alert, LeadsState, OpenDefault, SettingSource, Status
from pkn_protocol.reach.addresses import is_loopback
from pkn_protocol.records.ids import did_key
from pknd.base.crashes import crash_alerts
from pknd.base.version import VERSION
from pknd.faces.alerts import AlertList
from pknd.faces.review import old_trust
from pknd.finding.wiring import FindingWing
from pknd.library.wiring import LibraryWing
from pknd.network.peers.service import fetching_status
from pknd.network.wiring import NetworkWing
from pknd.social.circles.disputes import dispute_alerts
from pknd.social.trust.leads import gives_leads
from pknd.social.wiring import SocialWing
from pknd.storage.keys.words import fingerprint
from pknd.storage.store.news.unread import count_unseen
from pknd.storage.store.records.lookup import lead_counts, store_counts
from pknd.storage.store.records.retention import disk_usage, index_bytes
from pknd.storage.store.settings import DEFAULTS_NOTICE_READ, LEADS_NOTICE_READ
from pknd.storage.wiring import StorageWing

_NAME_SEEN = OpenDefault("hidden", "true", "strangers in your network, as in a café, can see your name")
_PORT_ASKED = OpenDefault(
    "open_port", "false", "once you invite, join or trust somebody, pkn asks your router to open a port"
)


class StatusReport(AlertList):
    """Report on the daemon as a whole."""

    def __init__(
        self,
        storage: StorageWing,
        social: SocialWing,
        network: NetworkWing,
        library: LibraryWing,
        finding: FindingWing,
    ) -> None:
        self._storage, self._social, self._network, self._library = storage, social, network, library
        self._finding = finding
        super().__init__(env := storage.env)
        self._config, self._people = storage.config, social.people
        self._since = env.monotonic()
        self.add_check(storage.disk_alerts)
        self.add_check(storage.backups.alerts)
        self.add_check(self._disputes)
        self.add_check(lambda: crash_alerts(env.monotonic() - self._since, env.now()))
        self.add_check(network.devices.alerts)
        self.add_check(network.deliveries.alerts)

    async def defaults(self) -> tuple[OpenDefault, ...]:
        """List the settings that show this computer to strangers, though the user has not chosen them."""
        config = self._config.config
        if config.listen.host is not None and is_loopback(config.listen.host):
            return ()
        found = (_NAME_SEEN, _PORT_ASKED) if config.reach == "direct" else (_NAME_SEEN,)
        sources = {default: (await self._config.setting(default.setting)).source for default in found}
        return tuple(default for default in found if sources[default] is SettingSource.DEFAULT)

    async def untold_defaults(self) -> tuple[OpenDefault, ...]:
        """The same, until the user has dismissed them in the browser."""
        defaults = () if self._env.store.is_damaged else await self.defaults()
        return () if not defaults or await self._env.store.read(DEFAULTS_NOTICE_READ.exists) else defaults

    async def dismiss_defaults(self) -> None:
        await self._env.store.write(lambda db: DEFAULTS_NOTICE_READ.put(db, b""))

    async def leads(self) -> LeadsState:
        setting = self._config.config.give_leads
        kept = await self._env.store.read(lead_counts)
        return LeadsState(kept.items, kept.authors, gives_leads(self._people.view, setting), setting is None)

    async def untold_leads(self) -> LeadsState | None:
        """The same, while the browser is yet to tell or ask a user who has a friend to name."""
        is_due = self._config.config.give_leads is None and bool(self._people.view.trusted)
        if not is_due or self._env.store.is_damaged or await self._env.store.read(LEADS_NOTICE_READ.exists):
            return None
        return await self.leads()

    async def dismiss_leads(self) -> None:
        await self._env.store.write(lambda db: LEADS_NOTICE_READ.put(db, b""))

    async def _disputes(self) -> list[Alert]:
        view, now = self._people.view, self._env.now()
        return await self._env.store.read(lambda db: dispute_alerts(db, view, now)) if view.teams else []

    def old_trust(self) -> str | None:
        return old_trust(self._env.store.pause, self._people.view, self._config.config.default_audience)

    async def status(self) -> Status:
        await self._env.store.wait_for_initial_check()
        me, now = self._env.keys.author, self._env.now()
        off = self._network.clocks.offset_ms()
        held, used, indexes, news = await self._env.store.read(
            lambda db: (store_counts(db), disk_usage(db, me), index_bytes(db), count_unseen(db, now=now))
        )
        asked = (
            () if self._env.store.is_damaged else (await self._library.sign_offs.inbox_requests()).requests
        )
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
            listen=self._network.directory.listen_addresses(),
            author_secret_on_disk=await self._library.identity.has_secret_on_disk(),
            own_bytes=used.own,
            held_bytes=used.others,
            index_bytes=indexes,
            max_disk_bytes=self._config.config.disk_limit(self._env.home),
            pid=os.getpid(),
            fetching=fetching_status(self._network.sync.progress()),
            news=news,
            fingerprint=fingerprint(me),
            clock_off_s=None if off is None else off // 1000,
            problems=self._env.store.problems,
            damaged=self._env.store.needs_repair,
            recovered=await self._social.recovery.recent_recovery(),
            backup=await self._storage.backups.state(),
            reach=self._network.directory.reachability(),
            removed=(me, self._env.keys.device) in self._people.view.removed_devices,
            alerts=await self.alerts(),
            defaults=await self.defaults(),
            leads=await self.leads(),
            old_trust=self.old_trust(),
            meaning=await self._finding.meaning.state(),
            recognition=await self._library.recognition.state(),
            undelivered=await self._network.deliveries.confirm_and_count(),
            last_heard=await self._network.deliveries.last_heard(),
            to_read=sum(one.waits for one in asked),
        )
