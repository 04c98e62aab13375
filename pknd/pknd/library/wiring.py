"""Startup code that creates and connects the daemon's services for writing and reading items."""

from __future__ import annotations

import asyncio
from functools import partial

from pknd.base.tasks import Loop
from pknd.base.version import VERSION
from pknd.formats.http_client.client import HttpClient
from pknd.formats.media.reader import MediaReader
from pknd.library.audience_changes.missed_notices import MissedNotices
from pknd.library.audience_changes.notebook import TrustedNotes
from pknd.library.audience_changes.repeats import RepeatedAudienceChanges
from pknd.library.audience_changes.service import AudienceChanger
from pknd.library.contents.previews import Media
from pknd.library.deleting.kept_words import ErasedWorkSaver
from pknd.library.drafts.service import Drafts
from pknd.library.drafts.sweeping import DraftSweeper
from pknd.library.editing.joins import JoinPublisher
from pknd.library.editing.service import EditingService
from pknd.library.items import Items
from pknd.library.legacy.misread import MisreadItemAlerts
from pknd.library.legacy.web_pages import convert_web_pages
from pknd.library.live.colleagues import Colleagues
from pknd.library.live.service import LiveEditing
from pknd.library.publishing.publisher import Publisher
from pknd.library.publishing.web_pages import WebPageFetcher
from pknd.library.reading.collections import Collections
from pknd.library.reading.shelf import Shelf
from pknd.library.reading.summaries import online_source_devices
from pknd.library.recognition.corrections import Corrections
from pknd.library.recognition.retracting import retract_dropped_parts
from pknd.library.recognition.service import RecognitionService
from pknd.library.recognition.unlinked import track_unlinked_files
from pknd.library.remarks.quotes import QuoteService
from pknd.library.remarks.relay import RemarkRelay
from pknd.library.remarks.service import RemarkService
from pknd.library.sign_offs.service import SignOffService
from pknd.library.sources.duplicates import DuplicateItems
from pknd.library.templates import Templates
from pknd.network.reach.holders import reach_device
from pknd.network.wiring import NetworkWing
from pknd.social.people.identity import Identity
from pknd.social.wiring import SocialWing
from pknd.storage.config.settings import Config
from pknd.storage.wiring import StorageWing

_QUOTE_FETCH_SECONDS = 5.0


class LibraryWing:
    """Container of the library subsystem's services and background loops."""

    def __init__(self, storage: StorageWing, social: SocialWing, network: NetworkWing) -> None:
        env = storage.env
        config = storage.config
        people = social.people
        channel = network.channel
        sync = network.sync
        fetcher = network.fetcher
        self._people = people
        self.media = Media(env.store, MediaReader())
        self.http = HttpClient(
            f"pkn/{VERSION}",
            proxy=lambda: config.config.proxy,
            intranet=lambda: config.config.intranet or (),
        )
        self.web_page_fetcher = WebPageFetcher(self.http, self.media.reader)
        self.publisher = publisher = Publisher(
            env,
            config,
            people,
            self.media.reader,
            announce=network.announce,
            check_room=network.retention.check_free_space,
        )
        people.set_dependencies(self.publisher, online=channel.connected_authors)
        self.remark_relay = RemarkRelay(env, people, network.announce)
        self.holders = holders = partial(online_source_devices, channel, env.keys.device)
        self.collections = Collections(env, publisher)
        self.shelf = Shelf(env, publisher)
        self.duplicates = DuplicateItems(env, publisher)
        self.identity = Identity(env, storage.home.keys, publisher, people)
        quotes = QuoteService(
            lambda versions: self.items.show_versions(versions, timeout_s=_QUOTE_FETCH_SECONDS)
        )
        self.remarks = remarks = RemarkService(env, people, publisher, quotes, network.clocks.warning)
        self.items = items = Items(
            env,
            config,
            people,
            publisher,
            remarks,
            fetcher,
            self.media,
            self.web_page_fetcher,
            holders=holders,
            clock_warning=network.clocks.warning,
        )
        self.recognition = RecognitionService(env, config, publisher, items.contents)
        self.corrections = Corrections(env.store, publisher)
        self.templates = Templates(env, items, self.shelf)
        self.editing = EditingService(env, config, people, publisher, items)
        colleagues = Colleagues(env, people, channel, partial(reach_device, network.reach.meetings))
        self.live = LiveEditing(env, people, colleagues, publisher, items)
        self.drafts = Drafts(env, publisher, items, self.live)
        self.sign_offs = SignOffService(env, publisher, items.contents, network.clocks.warning)
        self.audience_changer = AudienceChanger(env, publisher, items, items.deleting)
        self.repeated_audience_changes = repeated_changes = RepeatedAudienceChanges(
            env, self.audience_changer
        )
        self.trusted_notes = TrustedNotes(env, people, self.audience_changer)
        self.misread_items = MisreadItemAlerts(env, people)
        storage.config_changed.add(self._sync_profile_name)
        self.loops: dict[str, Loop] = {
            "pass on": self.remark_relay.run,
            "edits": partial(self.editing.suggestions.run, sync),
            "audience changes": partial(repeated_changes.run, network.caught_up_with_devices),
            "misread": self.misread_items.run,
            "web pages": partial(convert_web_pages, env, publisher),
            "joins": partial(JoinPublisher(env, publisher).run, sync),
            "missed notices": partial(
                MissedNotices(env, publisher, items.erasing).run, sync.wait_until_caught_up
            ),
            "kept words": partial(ErasedWorkSaver(env, publisher, items.retracting).run, sync),
            "drafts": DraftSweeper(env, publisher, items, self.live, self.drafts).run,
            "shared versions": self.live.run,
            "writers": colleagues.run,
            "recognition": self.recognition.run,
            "unlinked files": partial(track_unlinked_files, env.store),
            "dropped parts": partial(retract_dropped_parts, env.store, publisher),
            "shelf": self.shelf.run,
        }

    async def close(self) -> None:
        await self.live.close()
        await self.shelf.close()
        await self.remarks.quotes.close()
        for service in (self.media, self.web_page_fetcher):
            await asyncio.to_thread(service.close)

    async def _sync_profile_name(self, config: Config) -> None:
        if config.name is not None:
            await self.identity.rename(config.name)
            await self._people.refresh()
