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
from pknd.network.peers.mdns import has_network
from pknd.network.wiring import NetworkWing
from pknd.social.wiring import SocialWing
from pknd.storage.wiring import StorageWing
from pknd.transfer.exporting.bundle_in import BundleImport
from pknd.transfer.exporting.exports import ExportService
from pknd.transfer.exporting.feed_writer import FeedWriter
from pknd.transfer.exporting.own_feeds import OwnFeeds
from pknd.transfer.feeds.enclosures import EnclosureDownloader
from pknd.transfer.feeds.refresher import FeedRefresher
from pknd.transfer.feeds.service import FeedService
from pknd.transfer.folders.service import FollowedFolderService
from pknd.transfer.importing.import_files import Importer
from pknd.transfer.importing.uploaded import UploadFolders
from pknd.transfer.work import LongOperations


class TransferWing:
    """Services and background loops for imports, exports, followed folders and feeds."""

    def __init__(
        self,
        storage: StorageWing,
        social: SocialWing,
        network: NetworkWing,
        library: LibraryWing,
        finding: FindingWing,
        start_site: Callable[[], Awaitable[str]],
    ) -> None:
        env = storage.env
        config = storage.config
        people = social.people
        publisher = library.publisher
        self.feed_reader = FeedReader()
        self.refresher = refresher = FeedRefresher(
            env, config, publisher, library.http, self.feed_reader, is_online=has_network
        )
        self.feeds = FeedService(
            env,
            refresher,
            self.feed_reader,
            library.items.deleting,
            EnclosureDownloader(env, publisher, library.http),
            finding.news,
        )
        importer = Importer(env, publisher, config)
        self.folders = FollowedFolderService(env, importer, config)
        bundles = BundleImport(
            env,
            people,
            ingest=network.sync.ingest_bundle,
            has_room=network.retention.has_room,
        )
        self.work = LongOperations(
            env, importer, Verifier(env), self.feeds, bundles, UploadFolders(env, publisher)
        )
        self.exports = ExportService(env, people, library.items.contents)
        self.own_feeds = OwnFeeds(env, FeedWriter(env, people, library.items, finding.queries), start_site)
        self.loops: dict[str, Loop] = {
            "feeds": partial(refresher.run, network.caught_up_with_devices),
            "folders": self.folders.run,
        }

    async def close(self) -> None:
        await asyncio.to_thread(self.feed_reader.close)
