"""Wiring of search, far copies, news and questions."""

from __future__ import annotations

import asyncio

from pknd.base.tasks import Loop
from pknd.finding.copies.go_between import GoBetween
from pknd.finding.copies.service import Copies
from pknd.finding.news.gatherer import Gatherer
from pknd.finding.news.second_look import SecondLook
from pknd.finding.news.service import NewsFeed
from pknd.finding.news.watching import Watching
from pknd.finding.questions.enclosures import Enclosures
from pknd.finding.questions.introductions import Introductions
from pknd.finding.questions.kept_notes import KeptNotes
from pknd.finding.questions.note_answers import NoteAnswers
from pknd.finding.questions.overview import QuestionList
from pknd.finding.questions.relay import Relay
from pknd.finding.questions.service import Referrals
from pknd.finding.search.expert_search import ExpertSearch
from pknd.finding.search.matching.matcher import Matchers
from pknd.finding.search.matching.reading import TextReader
from pknd.finding.search.meaning.offer import Offers
from pknd.finding.search.meaning.service import Meaning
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
    def __init__(
        self, storage: StorageWing, social: SocialWing, network: NetworkWing, library: LibraryWing
    ) -> None:
        env, config, people = storage.env, storage.config, social.people
        channel, sync, fetcher = network.channel, network.sync, network.fetcher
        publisher, items, remarks = library.publisher, library.items, library.remarks
        holders = library.holders
        self._network = network
        # Reading a long document for the index takes seconds, for which no other file has to wait.
        self.index_media = MediaReader()
        self.copies = copies = Copies(env, people, channel, sync, fetcher)
        fetcher.through_friend = copies.ask_for_content
        go_between = GoBetween(env, people, sync, fetcher, copies, network.reach.introducer.pipes.charge)
        self._unresponsive = UnresponsivePeers()
        forwarder = Forwarder(env, people, channel, sync, self._unresponsive, go_between.forwarded)
        matchers = Matchers(lambda: fetcher.withheld.records)
        responder = Responder(env, people, forwarder, sync, matchers)
        self.meaning = meaning = Meaning(env.store, config, network.retention.has_room)
        self.model_offers = Offers(env.store, meaning)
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
            copies.results,
            matchers,
        )
        self.expert_search = expert_search = ExpertSearch(
            env, config, people, holders, meaning, copies.results, matchers
        )
        gatherer = Gatherer(env, people, holders, expert_search.may_know, matchers)
        second_look = SecondLook(env, people, meaning, gatherer, expert_search.may_know)
        self.watching = Watching(env, people)
        self.referrals = Referrals(env, publisher, remarks, items.contents, expert_search)
        enclosures = Enclosures(env, publisher, items.contents)
        self.note_answers = NoteAnswers(env, people, items, remarks, enclosures, channel.authors)
        self.kept_notes = KeptNotes(env, publisher, remarks, enclosures)
        self.questions = QuestionList(env, publisher, remarks, self.referrals.passing)
        self.relay = Relay(env, publisher, enclosures)
        self.introductions = Introductions(env, social, network, remarks, self.note_answers, enclosures)
        self.news = NewsFeed(
            env,
            people,
            gatherer,
            holders,
            library.sign_offs.to_read,
            self.referrals.passing,
            lambda: copies.results.names,
        )
        self.peer_handlers = PeerHandlers(
            env, people, network, responder.answer, go_between.give, library.live
        )
        sync.received.add(self._fetch_shared)
        items.wire(related=expert_search.related_to, passing=self.referrals.passing)
        storage.config_changed.add(meaning.configured)
        self.loops: dict[str, Loop] = {
            "referrals": self.relay.run,
            "introductions": self.introductions.run,
            "texts": TextReader(env, self.index_media, found_out=people.refresh).run,
            "copies": copies.run,
            "meaning": meaning.run,
            "news": gatherer.run,
            "second look": second_look.run,
            "watching": self.watching.run,
        }

    async def close(self) -> None:
        await self._unresponsive.requests.stop()
        await asyncio.to_thread(self.index_media.close)

    def _fetch_shared(self, taken: IngestResult, connection: Connection | None) -> None:
        items = {record.item_id for record in taken.cited if record.kind == "share"}
        if connection is not None and items:
            self._network.late_writes.begin(self.copies.fetch_shared(connection.peer.author, items))
