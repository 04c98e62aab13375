"""Startup code that creates and connects the daemon's services for writing, reading and finding items."""

from __future__ import annotations

import asyncio
from functools import partial

from pknd.base.tasks import Loop
from pknd.base.version import VERSION
from pknd.formats.http_client.client import HttpClient
from pknd.formats.media.reader import MediaReader
from pknd.library.audience_changes.missed_notices import MissedNotices
from pknd.library.audience_changes.notebook import Notebook
from pknd.library.audience_changes.repeats import RepeatedAudienceChanges
from pknd.library.audience_changes.service import ItemReaders
from pknd.library.contents.previews import Media
from pknd.library.copies.go_between import GoBetween
from pknd.library.copies.service import Copies
from pknd.library.deleting.kept_words import KeptWords
from pknd.library.drafts.service import Drafts
from pknd.library.drafts.sweeping import Sweeping
from pknd.library.editing.joins import Joins
from pknd.library.editing.service import Editing
from pknd.library.items import Items
from pknd.library.legacy.misread import MisreadItems
from pknd.library.legacy.web_pages import convert_web_pages
from pknd.library.live.colleagues import Colleagues
from pknd.library.live.service import Live
from pknd.library.news.gatherer import Gatherer
from pknd.library.news.service import NewsFeed
from pknd.library.news.watching import Watching
from pknd.library.publishing.publisher import Publisher
from pknd.library.publishing.web_pages import WebPageFetcher
from pknd.library.reading.collections import Collections
from pknd.library.reading.shelf import Shelf
from pknd.library.reading.summaries import online_holders
from pknd.library.recognition.corrections import Corrections
from pknd.library.recognition.retracting import retract_dropped_parts
from pknd.library.recognition.service import Recognition
from pknd.library.recognition.unlinked import follow_links
from pknd.library.referrals.enclosures import Enclosures
from pknd.library.referrals.introductions import Introductions
from pknd.library.referrals.note_answers import NoteAnswers
from pknd.library.referrals.relay import Relay
from pknd.library.referrals.service import Referrals
from pknd.library.remarks.quotes import Quotes
from pknd.library.remarks.relay import RemarkRelay
from pknd.library.remarks.service import Remarks
from pknd.library.search.discovering import Discovering
from pknd.library.search.forwarding import Forwarder
from pknd.library.search.matcher import Matchers
from pknd.library.search.meaning.service import Meaning
from pknd.library.search.reading import TextReader
from pknd.library.search.responder import Responder
from pknd.library.search.service import Queries
from pknd.library.search.waiting import Silences
from pknd.library.sign_offs.service import SignOffs
from pknd.library.sources.duplicates import DuplicateItems
from pknd.library.templates import Templates
from pknd.network.channel.connection import Connection
from pknd.network.handlers import PeerHandlers
from pknd.network.reach.holders import reach_device
from pknd.network.sync.intake import Taken
from pknd.network.wiring import NetworkWing
from pknd.social.people.identity import Identity
from pknd.social.wiring import SocialWing
from pknd.storage.config.settings import Config
from pknd.storage.wiring import StorageWing

_QUOTE_FETCH_SECONDS = 5.0


class LibraryWing:
    def __init__(self, storage: StorageWing, social: SocialWing, network: NetworkWing) -> None:
        env, config, people = storage.env, storage.config, social.people
        channel, sync, fetcher = network.channel, network.sync, network.fetcher
        self._people, self._network = people, network
        self.media = Media(env.store, MediaReader())
        # Reading a long document for the index takes seconds, for which no other file has to wait.
        self.index_media = MediaReader()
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
            check_room=network.retention.check_own,
        )
        people.wire(self.publisher, online=channel.authors)
        self.remark_relay = RemarkRelay(env, people, network.announce)
        self.copies = copies = Copies(env, people, channel, sync, fetcher)
        fetcher.through_friend = copies.ask_for_content
        go_between = GoBetween(env, people, sync, fetcher, copies, network.reach.introducer.pipes.charge)
        self._silences = Silences()
        forwarder = Forwarder(env, people, channel, sync, self._silences, go_between.forwarded)
        matchers = Matchers(lambda: fetcher.withheld.records)
        responder = Responder(env, people, forwarder, sync, matchers)
        holders = partial(online_holders, channel, env.keys.device)
        self.collections = Collections(env, publisher)
        self.shelf = Shelf(env, publisher)
        self.duplicates = DuplicateItems(env, publisher)
        self.meaning = meaning = Meaning(env.store, config, network.retention.has_room)
        self.queries = Queries(
            env,
            config,
            people,
            channel,
            sync,
            fetcher,
            holders,
            meaning,
            self._silences,
            copies.results,
            matchers,
        )
        self.discovering = discovering = Discovering(
            env, config, people, holders, meaning, copies.results, matchers
        )
        gatherer = Gatherer(env, people, holders, discovering.may_know, matchers)
        self.watching = Watching(env, people)
        self.identity = Identity(env, storage.home.keys, publisher, people)
        quotes = Quotes(lambda versions: self.items.show_versions(versions, timeout_s=_QUOTE_FETCH_SECONDS))
        self.remarks = remarks = Remarks(env, people, publisher, quotes, network.clocks.warning)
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
            related=discovering.related_to,
            passing=lambda db, held: self.referrals.passing(db, held),
            clock_warning=network.clocks.warning,
        )
        self.referrals: Referrals = Referrals(env, publisher, remarks, items.contents, discovering)
        enclosures = Enclosures(env, publisher, items.contents)
        self.note_answers = NoteAnswers(env, people, items, remarks, enclosures)
        self.introductions = Introductions(env, social, network, remarks, self.note_answers, enclosures)
        self.news = NewsFeed(
            env,
            people,
            gatherer,
            holders,
            lambda: self.sign_offs.to_read(),
            self.referrals.passing,
            lambda: copies.results.names,
        )
        self.recognition = Recognition(env, config, publisher, items.contents)
        self.corrections = Corrections(env.store, publisher)
        self.templates = Templates(env, items, self.shelf)
        self.editing = Editing(env, config, people, publisher, items)
        colleagues = Colleagues(env, people, channel, partial(reach_device, network.reach.meetings))
        self.live = Live(env, people, colleagues, publisher, items)
        self.drafts = Drafts(env, publisher, items, self.live)
        self.peer_handlers = PeerHandlers(env, people, network, responder.answer, go_between.give, self.live)
        self.sign_offs = SignOffs(env, publisher, items.contents, network.clocks.warning)
        self.readers = ItemReaders(env, publisher, items, items.deleting)
        self.repeated_audience_changes = repeated = RepeatedAudienceChanges(env, self.readers)
        self.notebook = Notebook(env, people, self.readers)
        self.misread = MisreadItems(env, people)
        sync.received.add(self._fetch_shared)
        storage.config_changed.add(meaning.configured, self._rename)
        self.loops: dict[str, Loop] = {
            "pass on": self.remark_relay.run,
            "referrals": Relay(env, publisher, enclosures).run,
            "enclosures": enclosures.run,
            "introductions": self.introductions.run,
            "edits": partial(self.editing.accepting.run, sync),
            "audience changes": partial(repeated.run, network.caught_up_with_devices),
            "misread": self.misread.run,
            "web pages": partial(convert_web_pages, env, publisher),
            "joins": partial(Joins(env, publisher).run, sync),
            "missed notices": partial(MissedNotices(env, publisher, items.erasing).run, sync.caught_up),
            "kept words": partial(KeptWords(env, publisher, items.retracting).run, sync),
            "texts": TextReader(env, self.index_media, found_out=people.refresh).run,
            "drafts": Sweeping(env, publisher, items, self.live, self.drafts).run,
            "shared versions": self.live.run,
            "writers": colleagues.run,
            "copies": copies.run,
            "meaning": meaning.run,
            "recognition": self.recognition.run,
            "unlinked files": partial(follow_links, env.store),
            "dropped parts": partial(retract_dropped_parts, env.store, publisher),
            "news": gatherer.run,
            "watching": self.watching.run,
            "shelf": self.shelf.run,
        }

    async def close(self) -> None:
        await self._silences.requests.stop()
        await self.live.close()
        await self.shelf.close()
        await self.remarks.quotes.close()
        for part in (self.index_media, self.media, self.web_page_fetcher):
            await asyncio.to_thread(part.close)

    def _fetch_shared(self, taken: Taken, connection: Connection | None) -> None:
        items = {record.item_id for record in taken.cited if record.kind == "share"}
        if connection is not None and items:
            self._network.late_writes.begin(self.copies.fetch_shared(connection.peer.author, items))

    async def _rename(self, config: Config) -> None:
        if config.name is not None:
            await self.identity.rename(config.name)
            await self._people.refresh()
