"""Wiring of the web interface, the review of sharing, and the status with its alerts."""

import asyncio
from collections.abc import Callable
from contextlib import suppress

from pkn_protocol.control.status import SettingSource
from pknd.base.libraries.registry import LibraryError, loading_libraries
from pknd.base.log import LogHistory
from pknd.base.programs import sandbox_alerts
from pknd.base.tasks import Loop
from pknd.frontends.mailboxes import MailboxApi
from pknd.frontends.notifications.service import Notifications
from pknd.frontends.review import SharingReview
from pknd.frontends.services import Services
from pknd.frontends.status import StatusReport
from pknd.frontends.web.interface import WebInterface
from pknd.import_export_wiring import ImportExportServices
from pknd.items.deleting.missed_edits import missed_edit_alerts
from pknd.items.versions.missed_moves import missed_move_alerts
from pknd.items.wiring import ItemServices
from pknd.network.wiring import NetworkServices
from pknd.search_wiring import SearchServices
from pknd.social.people.releases import NewerReleases
from pknd.social.wiring import SocialServices
from pknd.storage.store.sources.served_feeds import served_feeds
from pknd.storage.wiring import StorageServices


class FrontendServices:
    """The subsystem of front ends. It creates their services, and registers all sources of alerts."""

    def __init__(
        self,
        storage: StorageServices,
        social: SocialServices,
        network: NetworkServices,
        items: ItemServices,
        search: SearchServices,
        import_export: ImportExportServices,
        stop: Callable[[], None],
    ) -> None:
        self._env = storage.env
        self._config = storage.config
        self._create_front_ends(social, network, search)
        # Upward: this service of the social subsystem is only a source of alerts, which this subsystem shows.
        self.newer_releases = NewerReleases(self._env.store, self._config, social.people)
        self.report = StatusReport(storage, social, network, items, search)
        self.services: Services = Services(
            store=storage.env.store,
            social=social,
            network=network,
            items=items,
            search=search,
            import_export=import_export,
            status=self.report,
            safety=storage.safety,
            review=self.review,
            notifications=self.notifications,
            mailboxes=self.mailboxes,
            newer_releases=self.newer_releases,
            browser=self.browser,
            phones=self.browser.phones,
            now=self._env.now,
            stop=stop,
            problems=lambda: self._env.store.problems,
        )
        self._add_alert_checks(social, network, items, search, import_export)
        self.loops: dict[str, Loop] = {"notifications": self.notifications.run, "alerts": self.report.run}

    def _create_front_ends(
        self, social: SocialServices, network: NetworkServices, search: SearchServices
    ) -> None:
        """Create the web interface, the review of sharing, the mailbox API and the notifications."""
        env = self._env
        people = social.people
        # `self.services` contains these two services, so they look it up later.
        self.browser: WebInterface = WebInterface(
            env, self._config, network.discoverability, services=lambda: self.services
        )
        self.review: SharingReview = SharingReview(
            env, people, services=lambda: self.services, on_resumed=people.changed.notify
        )
        self.mailboxes: MailboxApi = MailboxApi(env.store, people, network.mailboxes, network.joins)
        self.notifications: Notifications = Notifications(
            env,
            self._config,
            people,
            search.news,
            is_catching_up=lambda: not network.sync.is_caught_up() or network.mailboxes.is_reading(),
            sign_in=self.browser.open,
        )

    def _add_alert_checks(
        self,
        social: SocialServices,
        network: NetworkServices,
        items: ItemServices,
        search: SearchServices,
        import_export: ImportExportServices,
    ) -> None:
        """Register the services' sources of alerts with the status report."""
        env = self._env
        report = self.report
        report.add_check(items.shared_by_mistake.status_alerts)
        report.add_check(items.shared_by_mistake.all_alerts, slow=True)
        report.add_check(lambda: items.media.alerts(env.keys.author), slow=True)
        report.add_check(items.broken_libraries.try_all, slow=True)
        report.add_check(items.broken_libraries.alerts)
        report.add_check(LogHistory().alerts, slow=True)
        report.add_check(lambda: asyncio.to_thread(sandbox_alerts), slow=True)
        report.add_check(lambda: env.store.read(missed_edit_alerts))
        report.add_check(lambda: env.store.read(lambda db: missed_move_alerts(db, env.keys.author)))
        report.add_check(search.meaning.alerts)
        report.add_check(search.relay.alerts)
        report.add_check(items.recognition.alerts)
        report.add_check(items.originals.alerts)
        report.add_check(items.postponed_narrowing.alerts)
        report.add_check(items.repeated_audience_changes.alerts)
        report.add_check(self.mailboxes.alerts)
        report.add_check(self.review.alerts)
        report.add_check(self.browser.phones.alerts)
        report.add_check(social.settings.alerts)
        report.add_check(network.sync.shares.alerts)
        report.add_check(network.device_reviews.alerts)
        report.add_check(network.mirror.alerts)
        report.add_check(network.mailboxes.alerts)
        report.add_check(network.redating.alerts)
        report.add_check(network.observer.alerts)
        report.add_check(network.peer_list.upgrade_alerts)
        report.add_check(network.device_invitations.servers.alerts)
        report.add_check(import_export.folders.list_alerts)
        report.add_check(network.reach.tor.alerts)
        report.add_check(network.channel.routes.alerts)
        report.add_check(self.newer_releases.alerts)

    async def start(self) -> None:
        """Start the web interface if it was opened before, or if the settings or a feed need it."""
        is_web_enabled = await self._is_web_enabled()
        is_web_needed = is_web_enabled or bool(await self._env.store.read(served_feeds))
        # An alert names a broken library, and commands work without a browser.
        with suppress(LibraryError), loading_libraries():
            if is_web_needed:
                await self.browser.start()
            if is_web_enabled:
                await self.browser.phones.resume()

    async def _is_web_enabled(self) -> bool:
        """Return the setting `web`. If it is not set, tell whether the user has opened the web interface."""
        setting = await self._config.setting("web")
        if setting.source is SettingSource.DEFAULT:
            return await self.browser.was_opened()
        return self._config.config.web
