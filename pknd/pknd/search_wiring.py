"""Construction of the services for search, cached copies, news and questions."""

import asyncio

from pknd.base.tasks import Loop
from pknd.formats.media.reader import MediaReader
from pknd.inbox.collector import NewsCollector
from pknd.inbox.question_recheck import QuestionRechecker
from pknd.inbox.service import NewsFeed
from pknd.inbox.watching import WatchList
from pknd.items.wiring import ItemServices
from pknd.network.channel.connection import Connection
from pknd.network.handlers import PeerHandlers
from pknd.network.sync.intake import IngestResult
from pknd.network.wiring import NetworkServices
from pknd.ongoing_searches.arrivals import ArrivalMatcher
from pknd.ongoing_searches.first_sync import FirstSync
from pknd.ongoing_searches.late_queries import LateQueries
from pknd.ongoing_searches.results import LateResults
from pknd.ongoing_searches.service import OngoingSearches
from pknd.questions.enclosures import Enclosures
from pknd.questions.introductions import Introductions
from pknd.questions.kept_notes import KeptNotes
from pknd.questions.note_answers import NoteAnswers
from pknd.questions.overview import QuestionList
from pknd.questions.relay import Relay
from pknd.questions.service import Referrals
from pknd.remote_copies.go_between import GoBetween
from pknd.remote_copies.service import Copies
from pknd.search.expert_search import ExpertSearch
from pknd.search.indexing.background_indexing import TextIndexer
from pknd.search.matching.matcher import MatcherFactory
from pknd.search.meaning.offer import ModelOffers
from pknd.search.meaning.service import MeaningSearch
from pknd.search.outlines import Outlines
from pknd.search.peers.forwarding import Forwarder
from pknd.search.peers.responder import Responder
from pknd.search.peers.waiting import UnresponsivePeers
from pknd.search.service import Queries
from pknd.social.people.writing_loops import writing_loop
from pknd.social.wiring import SocialServices
from pknd.storage.wiring import StorageServices


class SearchServices:
    """The subsystem that creates and owns the services for search, cached copies, news and questions."""

    def __init__(
        self, storage: StorageServices, social: SocialServices, network: NetworkServices, items: ItemServices
    ) -> None:
        self._env = storage.env
        self._config = storage.config
        self._people = social.people
        self._network = network
        self._items = items
        # Indexing a long document takes seconds. It has its own reader, so that no other file waits.
        self.index_media_reader = MediaReader()
        self._create_copies()
        self._create_responder()
        self._create_search()
        self._create_news_sources()
        self._create_questions(social)
        self._create_news_feed()
        self._create_ongoing_searches()
        self._wire_upward_callbacks(storage)
        self.loops = self._background_loops()

    def _create_copies(self) -> None:
        """Create the services that fetch distant public items, for the user and for friends."""
        env = self._env
        network = self._network
        self.copies = Copies(env, self._people, network.channel, network.sync, network.fetcher)
        # Upward: a friend can fetch a public item's content from machines that this one cannot reach.
        network.fetcher.fetch_via_friend = self.copies.fetch_via_go_between
        charge_bytes = network.reach.introducer.pipes.try_charge
        self._go_between = GoBetween(
            env, self._people, network.sync, network.fetcher, self.copies, charge_bytes
        )

    def _create_responder(self) -> None:
        """Create the services that answer and forward the queries of peers."""
        env = self._env
        people = self._people
        network = self._network
        self._unresponsive = UnresponsivePeers()
        forwarder = Forwarder(
            env, people, network.channel, network.sync, self._unresponsive, self._go_between.forwarded_hits
        )
        self._matchers = MatcherFactory(lambda: network.fetcher.undelivered.demoted_records)
        self._responder = Responder(env, people, forwarder, network.sync, self._matchers)

    def _create_search(self) -> None:
        """Create the services for the user's own searches: by words, by meaning, and for experts."""
        env = self._env
        network = self._network
        holders = self._items.holders
        recent_hits = self.copies.recent_hits
        self.meaning = MeaningSearch(env, self._config, network.retention.has_room)
        self.model_offers = ModelOffers(env.store, self._config, self.meaning)
        self.queries = Queries(
            env,
            self._config,
            self._people,
            network.channel,
            network.sync,
            network.fetcher,
            holders,
            self.meaning,
            self._unresponsive,
            recent_hits,
            self._matchers,
        )
        self.spans = self.queries.spans
        self.outlines = Outlines(env.store, self._items.assistant_reader)
        self.expert_search = ExpertSearch(
            env, self._config, self._people, holders, self.meaning, recent_hits, self._matchers
        )

    def _create_news_sources(self) -> None:
        """Create the services that find news in new records, recent questions and watched pages."""
        env = self._env
        people = self._people
        may_know = self.expert_search.may_know
        self._news_collector = NewsCollector(env, people, self._items.holders, may_know, self._matchers)
        self._rechecker = QuestionRechecker(env, people, self.meaning, self._news_collector, may_know)
        self.watch_list = WatchList(env, people)

    def _create_questions(self, social: SocialServices) -> None:
        """Create the services that list, forward and answer questions, and introduce people."""
        env = self._env
        network = self._network
        publisher = self._items.publisher
        items = self._items.service
        remarks = self._items.remarks
        self.referrals = Referrals(env, publisher, remarks, items.contents, self.expert_search)
        enclosures = Enclosures(env, publisher, items.contents)
        self.note_answers = NoteAnswers(
            env,
            self._people,
            items,
            remarks,
            enclosures,
            publisher.media,
            lambda: network.channel.connected_authors() | network.mailboxes.parcel_readers(),
        )
        self.kept_notes = KeptNotes(env, publisher, remarks, enclosures)
        self.questions = QuestionList(env, publisher, remarks, self.referrals.describe_passing)
        self.relay = Relay(env, publisher, enclosures)
        self.introductions = Introductions(env, social, network, remarks, self.note_answers, enclosures)

    def _create_news_feed(self) -> None:
        """Create the user's list of news. It follows the questions, because it shows their forwarding."""
        self.news = NewsFeed(
            self._env,
            self._people,
            self._news_collector,
            self._items.holders,
            load_read_requests=self._items.sign_offs.inbox_requests,
            describe_passing=self.referrals.describe_passing,
            may_know=self.expert_search.may_know,
            default_scope=lambda: self.queries.default_scope,
            result_names=lambda: self.copies.recent_hits.claimed_names,
        )

    def _create_ongoing_searches(self) -> None:
        """Create the services of the searches that keep looking while people sleep."""
        env = self._env
        people = self._people
        network = self._network
        queries = self.queries
        results = LateResults(env, people, queries, self.copies)
        self._late_results = results
        self._late_queries = LateQueries(env, people, network.channel, network.sync, queries, results)
        self._arrival_matcher = ArrivalMatcher(env, people, network.sync, queries, self._matchers, results)
        first_sync = FirstSync(env.store, network.channel, network.sync, network.fetcher)
        self.ongoing_searches = OngoingSearches(
            env, people, queries, self.copies, self.news, results, first_sync
        )

    def _wire_upward_callbacks(self, storage: StorageServices) -> None:
        """Give the lower subsystems the handlers and callbacks that need this subsystem's services."""
        # Upward: the network's dispatcher needs the services for peers' queries, fetches and live edits.
        self.peer_handlers = PeerHandlers(
            self._env,
            self._people,
            self._network,
            answer_query=self._responder.answer,
            serve_records=self._go_between.answer_fetch,
            live=self._items.live,
        )
        # Upward: a received share may point to an item that only a copy can bring here.
        self._network.sync.received.add(self._fetch_shared_items)
        # Upward: sync brings the new version of an opened copy without its text.
        self._network.sync.received.add(lambda result, _: self.copies.on_records_received(result.added))
        # Upward: an item's details list similar items, and say how a question was forwarded.
        self._items.service.wire(
            related=self.expert_search.find_similar_items, passing=self.referrals.describe_passing
        )
        # Upward: search by meaning follows its setting before the change is confirmed.
        storage.config_changed.add(self.meaning.on_config_changed)
        self._config.on_models_agreed = self.meaning.allow_reranker

    def _background_loops(self) -> dict[str, Loop]:
        """Create the indexer of texts, which only runs in the background, and return all loops by name."""
        text_indexer = TextIndexer(self._env, self.index_media_reader, on_false_sketch=self._people.refresh)
        return {
            "referrals": writing_loop(self._people, self.relay.run),
            "introductions": writing_loop(self._people, self.introductions.run),
            "texts": text_indexer.run,
            "copies": self.copies.run,
            "meaning": self.meaning.run,
            "news": self._news_collector.run,
            "second look": self._rechecker.run,
            "watching": self.watch_list.run,
            "ongoing searches": self.ongoing_searches.run,
            "late queries": self._late_queries.run,
            "late results": self._late_results.run,
            "matching arrivals": self._arrival_matcher.run,
        }

    async def close(self) -> None:
        """Cancel the open requests to unresponsive peers, and end the indexer's child process."""
        await self._unresponsive.requests.stop()
        await asyncio.to_thread(self.index_media_reader.close)

    def _fetch_shared_items(self, result: IngestResult, connection: Connection | None) -> None:
        """Start fetching the missing items that newly received shares point to."""
        item_ids = {record.item_id for record in result.unsealed if record.kind == "share"}
        if connection is not None and item_ids:
            self._network.background_writes.begin(self.copies.fetch_shared(connection.peer.author, item_ids))
