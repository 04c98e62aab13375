"""Wiring of the web interface, the review of sharing, and the status with its alerts."""

from __future__ import annotations

from collections.abc import Callable

from pkn_protocol.control.status import SettingSource
from pknd.base.log import LogHistory
from pknd.faces.mailboxes import MailboxApi
from pknd.faces.notifications.service import Notifications
from pknd.faces.review import SharingReview
from pknd.faces.services import Services
from pknd.faces.status import StatusReport
from pknd.faces.web.interface import WebInterface
from pknd.finding.wiring import FindingWing
from pknd.library.deleting.missed_edits import missed_edit_alerts
from pknd.library.wiring import LibraryWing
from pknd.network.wiring import NetworkWing
from pknd.social.people.newer_releases import NewerReleases
from pknd.social.wiring import SocialWing
from pknd.storage.store.sources.served_feeds import served_feeds
from pknd.storage.wiring import StorageWing
from pknd.transfer.wiring import TransferWing


class FacesWing:
    """The subsystem of front ends. It creates their services, and registers all sources of alerts."""

    def __init__(
        self,
        storage: StorageWing,
        social: SocialWing,
        network: NetworkWing,
        library: LibraryWing,
        finding: FindingWing,
        transfer: TransferWing,
        stop: Callable[[], None],
    ) -> None:
        env = storage.env
        config = storage.config
        people = social.people
        sync = network.sync
        self._env = env
        self._config = config
        self.browser = WebInterface(env, config, lambda: self.services)
        self.review = SharingReview(env, people, lambda: self.services, people.changed.notify)
        self.mailboxes = MailboxApi(env.store, people, network.mailboxes, network.joins)
        self.notifications = Notifications(
            env,
            config,
            people,
            finding.news,
            is_catching_up=lambda: not sync.is_caught_up() or network.mailboxes.is_reading(),
            sign_in=self.browser.open,
        )
        self.newer_releases = NewerReleases(env.store, config, people)
        self.report = report = StatusReport(storage, social, network, library, finding)
        self.loops = {"notifications": self.notifications.run, "alerts": report.run}
        self.services: Services = Services(
            social,
            network,
            library,
            finding,
            transfer,
            report,
            self.review,
            self.notifications,
            self.mailboxes,
            self.newer_releases,
            self.browser,
            self.browser.phones,
            stop,
            lambda: env.store.problems,
        )
        report.add_check(library.misread_items.status_alerts)
        report.add_check(library.misread_items.all_alerts, slow=True)
        report.add_check(library.items.old_versions.alerts, slow=True)
        report.add_check(lambda: library.media.alerts(env.keys.author), slow=True)
        report.add_check(LogHistory().alerts, slow=True)
        report.add_check(lambda: env.store.read(missed_edit_alerts))
        report.add_check(finding.meaning.alerts)
        report.add_check(finding.relay.alerts)
        report.add_check(library.recognition.alerts)
        report.add_check(library.repeated_audience_changes.alerts)
        report.add_check(self.mailboxes.alerts)
        report.add_check(self.review.alerts)
        report.add_check(self.browser.phones.alerts)
        report.add_check(social.settings.alerts)
        report.add_check(sync.shares.alerts)
        report.add_check(network.mirror.alerts)
        report.add_check(network.mailboxes.alerts)
        report.add_check(network.redating.alerts)
        report.add_check(network.directory.alerts)
        report.add_check(transfer.folders.list_alerts)
        report.add_check(network.port_mapper.alerts)
        report.add_check(self.newer_releases.alerts)

    async def start(self) -> None:
        """Start the web interface if it was opened before, or if the settings or a feed need it."""
        is_unset = (await self._config.setting("web")).source is SettingSource.DEFAULT
        is_web_enabled = await self.browser.was_opened() if is_unset else self._config.config.web
        if is_web_enabled or bool(await self._env.store.read(served_feeds)):
            await self.browser.start()
        if is_web_enabled:
            await self.browser.phones.resume()
