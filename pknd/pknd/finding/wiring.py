"""Construction of the services for search, cached copies, news and questions."""

from __future__ import annotations

import asyncio

from pknd.base.tasks import Loop
from pknd.finding.copies.go_between import GoBetween
from pknd.finding.copies.service import Copies
from pknd.finding.news.collector import NewsCollector
from pknd.finding.news.question_recheck import QuestionRechecker
from pknd.finding.news.service import NewsFeed
from pknd.finding.news.watching import WatchList
from pknd.finding.questions.enclosures import Enclosures
from pknd.finding.questions.introductions import Introductions
from pknd.finding.questions.kept_notes import KeptNotes
from pknd.finding.questions.note_answers import NoteAnswers
from pknd.finding.questions.overview import QuestionList
from pknd.finding.questions.relay import Relay
from pknd.finding.questions.service import Referrals
from pknd.finding.search.expert_search import ExpertSearch
from pknd.finding.search.matching.background_indexing import TextIndexer
from pknd.finding.search.matching.matcher import MatcherFactory
from pknd.finding.search.meaning.offer import ModelOffers
from pknd.finding.search.meaning.service import MeaningSearch
from pknd.finding.search.peers.forwarding import Forwarder
from pknd.finding.search.peers.responder import Responder
from pknd.finding.search.peers.waiting import UnresponsivePeers
from pknd.finding.search.service import Queries
from pknd.formats.media.reader import MediaReader
from pknd.library.wiring import LibraryWing
from pknd.network.channel.connection import Connection
from pknd.network.handlers import PeerHandlers
from pknd.network.sync.intake import IngestResult
from pknd.network.wiring import NetworkWing
from pknd.social.wiring import SocialWing
from pknd.storage.wiring import StorageWing


class FindingWing:
    """The subsystem that creates and owns the services for search, cached copies, news and questions."""

    def __init__(
        self, storage: StorageWing, social: SocialWing, network: NetworkWing, library: LibraryWing
    ) -> None:
        env = storage.env
        config = storage.config
        people = social.people
        channel = network.channel
        sync = network.sync
        fetcher = network.fetcher
        publisher = library.publisher
        items = library.items
        remarks = library.remarks
        holders = library.holders
        self._network = network
        # Indexing a long document takes seconds. It has its own reader, so that no other file waits.
        self.index_media_reader = MediaReader()
        self.copies = copies = Copies(env, people, channel, sync, fetcher)
        fetcher.fetch_via_friend = copies.fetch_via_go_between
        go_between = GoBetween(env, people, sync, fetcher, copies, network.reach.introducer.pipes.try_charge)
        self._unresponsive = UnresponsivePeers()
        forwarder = Forwarder(env, people, channel, sync, self._unresponsive, go_between.forwarded_hits)
        matchers = MatcherFactory(lambda: fetcher.withheld.demoted_records)
        responder = Responder(env, people, forwarder, sync, matchers)
        self.meaning = meaning = MeaningSearch(env.store, config, network.retention.has_room)
        self.model_offers = ModelOffers(env.store, meaning)
        self.queries = Queries(
            env,
            config,
            people,
            channel,
            sync,
            fetcher,
            holders,
            meaning,
            self._unresponsive,
            copies.recent_hits,
            matchers,
        )
        self.expert_search = expert_search = ExpertSearch(
            env, config, people, holders, meaning, copies.recent_hits, matchers
        )
        news_collector = NewsCollector(env, people, holders, expert_search.may_know, matchers)
        rechecker = QuestionRechecker(env, people, meaning, news_collector, expert_search.may_know)
        self.watch_list = WatchList(env, people)
        self.referrals = Referrals(env, publisher, remarks, items.contents, expert_search)
        enclosures = Enclosures(env, publisher, items.contents)
        self.note_answers = NoteAnswers(env, people, items, remarks, enclosures, channel.connected_authors)
        self.kept_notes = KeptNotes(env, publisher, remarks, enclosures)
        self.questions = QuestionList(env, publisher, remarks, self.referrals.describe_passing)
        self.relay = Relay(env, publisher, enclosures)
        self.introductions = Introductions(env, social, network, remarks, self.note_answers, enclosures)
        self.news = NewsFeed(
            env,
            people,
            news_collector,
            holders,
            library.sign_offs.inbox_requests,
            self.referrals.describe_passing,
            lambda: copies.recent_hits.claimed_names,
        )
        self.peer_handlers = PeerHandlers(
            env, people, network, responder.answer, go_between.answer_fetch, library.live
        )
        sync.received.add(self._fetch_shared_items)
        items.wire(related=expert_search.find_similar_items, passing=self.referrals.describe_passing)
        storage.config_changed.add(meaning.on_config_changed)
        self.loops: dict[str, Loop] = {
            "referrals": self.relay.run,
            "introductions": self.introductions.run,
            "texts": TextIndexer(env, self.index_media_reader, on_false_sketch=people.refresh).run,
            "copies": copies.run,
            "meaning": meaning.run,
            "news": news_collector.run,
            "second look": rechecker.run,
            "watching": self.watch_list.run,
        }

    async def close(self) -> None:
        await self._unresponsive.requests.stop()
        await asyncio.to_thread(self.index_media_reader.close)

    def _fetch_shared_items(self, result: IngestResult, connection: Connection | None) -> None:
        """Start fetching the missing items that newly received shares point to."""
        item_ids = {record.item_id for record in result.unsealed if record.kind == "share"}
        if connection is not None and item_ids:
            self._network.background_writes.begin(self.copies.fetch_shared(connection.peer.author, item_ids))
