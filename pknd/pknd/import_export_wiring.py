"""Wiring of imports, exports, followed folders and feeds."""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial

from pknd.base.tasks import Loop
from pknd.exporting.bundle_in import BundleImport
from pknd.exporting.exports import ExportService
from pknd.exporting.feed_writer import FeedWriter
from pknd.exporting.own_feeds import OwnFeeds
from pknd.feeds.enclosures import EnclosureDownloader
from pknd.feeds.refresher import FeedRefresher
from pknd.feeds.service import FeedService
from pknd.followed_folders.item_files import ItemFiles
from pknd.followed_folders.readers.service import FolderReaders
from pknd.followed_folders.service import FollowedFolderService
from pknd.formats.media.feed_reader import FeedReader
from pknd.importing.import_files import Importer
from pknd.importing.pruning import Pruner
from pknd.importing.published_marks import PublishedMarks
from pknd.importing.round_trip.backup_notes import BackupNotes
from pknd.importing.uploaded import UploadFolders
from pknd.items.contents.verifier import Verifier
from pknd.items.wiring import ItemServices
from pknd.long_operations import LongOperations
from pknd.network.peers.interfaces import has_network
from pknd.network.wiring import NetworkServices
from pknd.search_wiring import SearchServices
from pknd.selections.service import Selections
from pknd.social.people.writing_loops import writing_loop
from pknd.social.wiring import SocialServices
from pknd.storage.wiring import StorageServices


class ImportExportServices:
    """Services and background loops for imports, exports, followed folders and feeds.

    `start_site` starts the web interface, which serves the user's own feeds, and returns its address.
    """

    def __init__(
        self,
        storage: StorageServices,
        social: SocialServices,
        network: NetworkServices,
        items: ItemServices,
        search: SearchServices,
        start_site: Callable[[], Awaitable[str]],
    ) -> None:
        self._env = storage.env
        self._config = storage.config
        self._people = social.people
        self._create_feeds(items, search)
        self._create_imports(network, items)
        self._create_exports(items, search, start_site)
        self.loops: dict[str, Loop] = {
            "feeds": writing_loop(social.people, partial(self.refresher.run, network.caught_up_with_devices)),
            "folders": self.folders.run,
        }

    def _create_feeds(self, items: ItemServices, search: SearchServices) -> None:
        """Create the services for the feeds that the user follows."""
        env = self._env
        self.feed_reader = FeedReader()
        self.refresher: FeedRefresher = FeedRefresher(
            env, self._config, items.publisher, items.http, self.feed_reader, is_online=has_network
        )
        downloader = EnclosureDownloader(env, items.publisher, items.http)
        self.feeds = FeedService(
            env, self.refresher, self.feed_reader, items.service.deleting, downloader, search.news
        )

    def _create_imports(self, network: NetworkServices, items: ItemServices) -> None:
        """Create the services that import files, followed folders, bundles and uploads."""
        env = self._env
        importer = Importer(
            env, items.publisher, self._config, Pruner(env, items.publisher, items.trasher, items.restorer)
        )
        self._importer = importer
        # Upward: a published file's mark trashes its earlier item, as in an import.
        items.service.marks = PublishedMarks(env, importer)
        self.backup_notes = BackupNotes(env.home, items.service.publish)
        self.folders: FollowedFolderService = FollowedFolderService(env, importer, self._config)
        self.item_files = ItemFiles(env.store, items.service, self.folders)
        self.folder_readers = FolderReaders(env, importer, items.audience_changer, self.folders)
        self.selections = Selections(env, items, self.folder_readers)
        bundles = BundleImport(
            env, self._people, ingest=network.sync.ingest_bundle, has_room=network.retention.has_room
        )
        # Upward: this service of the items subsystem is only used as a long operation.
        verifier = Verifier(env)
        uploads = UploadFolders(env, items.publisher)
        self.work = LongOperations(env, importer, verifier, self.feeds, bundles, uploads)

    def _create_exports(
        self, items: ItemServices, search: SearchServices, start_site: Callable[[], Awaitable[str]]
    ) -> None:
        """Create the services that export items as files and as feeds."""
        env = self._env
        self.exports = ExportService(env, self._people, items.service.contents)
        feed_writer = FeedWriter(env, self._people, items.service, search.queries)
        self.own_feeds = OwnFeeds(env, feed_writer, start_site)

    async def close(self) -> None:
        """End the child process that parses feeds, and drop what the plans of imports have cached."""
        await self._importer.close()
        await asyncio.to_thread(self.feed_reader.close)
