"""Wiring of imports, exports, followed folders and feeds."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial

from pknd.base.tasks import Loop
from pknd.finding.wiring import FindingWing
from pknd.formats.media.feed_reader import FeedReader
from pknd.library.contents.verifier import Verifier
from pknd.library.wiring import LibraryWing
from pknd.network.peers.interfaces import has_network
from pknd.network.wiring import NetworkWing
from pknd.social.people.writing_loops import writing_loop
from pknd.social.wiring import SocialWing
from pknd.storage.wiring import StorageWing
from pknd.transfer.exporting.bundle_in import BundleImport
from pknd.transfer.exporting.exports import ExportService
from pknd.transfer.exporting.feed_writer import FeedWriter
from pknd.transfer.exporting.own_feeds import OwnFeeds
from pknd.transfer.feeds.enclosures import EnclosureDownloader
from pknd.transfer.feeds.refresher import FeedRefresher
from pknd.transfer.feeds.service import FeedService
from pknd.transfer.folders.readers.service import FolderReaders
from pknd.transfer.folders.service import FollowedFolderService
from pknd.transfer.importing.import_files import Importer
from pknd.transfer.importing.round_trip.backup_notes import BackupNotes
from pknd.transfer.importing.uploaded import UploadFolders
from pknd.transfer.work import LongOperations


class TransferWing:
    """Services and background loops for imports, exports, followed folders and feeds.

    `start_site` starts the web interface, which serves the user's own feeds, and returns its address.
    """

    def __init__(
        self,
        storage: StorageWing,
        social: SocialWing,
        network: NetworkWing,
        library: LibraryWing,
        finding: FindingWing,
        start_site: Callable[[], Awaitable[str]],
    ) -> None:
        self._env = storage.env
        self._config = storage.config
        self._people = social.people
        self._create_feeds(library, finding)
        self._create_imports(network, library)
        self._create_exports(library, finding, start_site)
        self.loops: dict[str, Loop] = {
            "feeds": writing_loop(social.people, partial(self.refresher.run, network.caught_up_with_devices)),
            "folders": self.folders.run,
        }

    def _create_feeds(self, library: LibraryWing, finding: FindingWing) -> None:
        """Create the services for the feeds that the user follows."""
        env = self._env
        self.feed_reader = FeedReader()
        self.refresher: FeedRefresher = FeedRefresher(
            env, self._config, library.publisher, library.http, self.feed_reader, is_online=has_network
        )
        downloader = EnclosureDownloader(env, library.publisher, library.http)
        self.feeds = FeedService(
            env, self.refresher, self.feed_reader, library.items.deleting, downloader, finding.news
        )

    def _create_imports(self, network: NetworkWing, library: LibraryWing) -> None:
        """Create the services that import files, followed folders, bundles and uploads."""
        env = self._env
        importer = Importer(env, library.publisher, self._config)
        self._importer = importer
        self.backup_notes = BackupNotes(env.home, library.items.publish)
        self.folders: FollowedFolderService = FollowedFolderService(env, importer, self._config)
        self.folder_readers = FolderReaders(env, importer, library.audience_changer, self.folders)
        bundles = BundleImport(
            env, self._people, ingest=network.sync.ingest_bundle, has_room=network.retention.has_room
        )
        # Upward: this service of the library wing is only used as a long operation.
        verifier = Verifier(env)
        uploads = UploadFolders(env, library.publisher)
        self.work = LongOperations(env, importer, verifier, self.feeds, bundles, uploads)

    def _create_exports(
        self, library: LibraryWing, finding: FindingWing, start_site: Callable[[], Awaitable[str]]
    ) -> None:
        """Create the services that export items as files and as feeds."""
        env = self._env
        self.exports = ExportService(env, self._people, library.items.contents)
        feed_writer = FeedWriter(env, self._people, library.items, finding.queries)
        self.own_feeds = OwnFeeds(env, feed_writer, start_site)

    async def close(self) -> None:
        """End the child process that parses feeds, and drop what the plans of imports have cached."""
        await self._importer.close()
        await asyncio.to_thread(self.feed_reader.close)
