"""Service that runs the user's queries, first on the local index and then on peers."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import aclosing, closing
from dataclasses import replace
from functools import partial

from pkn_protocol.control.query import DEFAULT_TIMEOUT_MS, ENOUGH_MS, QueryRequest, QueryResult, Scope
from pkn_protocol.search.fanout import AskPeer, Effect, FanOut, TopChanged
from pkn_protocol.search.query import Term, excluded_parts, parse_query, sent_part
from pkn_protocol.search.variants import VariantGroup, Variants
from pkn_protocol.text.languages import STEMMERS
from pknd.base.services import QueryUpdate
from pknd.finding.search.far_reranking import FarReranker, PausedQueries, RerankTiming, hits_to_collect
from pknd.finding.search.matching.accents import with_accent_variants
from pknd.finding.search.matching.answering import is_solved
from pknd.finding.search.matching.local import statistics_for_peers
from pknd.finding.search.matching.matcher import MAX_MATCHES, SPARE_MATCHES, Matcher, MatcherFactory
from pknd.finding.search.matching.query_filters import may_find_leads, parse_request
from pknd.finding.search.matching.texts import ItemTextReader, cached_text_loader
from pknd.finding.search.matching.unread_documents import has_unindexed
from pknd.finding.search.meaning.service import MeaningSearch
from pknd.finding.search.peers.peer_answers import PeerHitMerger
from pknd.finding.search.peers.peer_query import build_ask_message, seen_hash
from pknd.finding.search.peers.recent_hits import RecentHits, add_hit_sources
from pknd.finding.search.peers.recipients import Recipients
from pknd.finding.search.peers.waiting import QueryFanOut, UnresponsivePeers
from pknd.finding.search.presenting.hints import has_poor_results, hint_for
from pknd.finding.search.presenting.results import DisplayedResults, Presenter
from pknd.finding.search.query_state import QueryState
from pknd.finding.search.unquoted_retry import query_with_retry
from pknd.library.reading.summaries import SourceDevices
from pknd.network.channel.network import Network
from pknd.network.contents.fetcher import Fetcher
from pknd.network.sync.service import Sync
from pknd.social.trust.view import CurrentView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.index.index import is_mostly_english
from pknd.storage.store.index.vocabulary import words_beginning_with

_MATCHES_PER_SHOWN_HIT = 4
"""Number of matches examined for each hit shown, since several may be copies of one text."""
_SPARE_MATCHES_FOR_MEANING = 60
"""Extra matches to collect in the first pass, as many as the ranking by meaning may push down."""
_MAX_INLINE_MATCHES = 100
"""Maximum number of matches compared for duplicates in the database thread. More would delay other reads."""


class Queries:
    """Runner of the user's searches: on the local index first, then on peers."""

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: CurrentView,
        network: Network,
        sync: Sync,
        fetcher: Fetcher,
        holders: Callable[[], SourceDevices],
        meaning: MeaningSearch,
        unresponsive: UnresponsivePeers,
        recent_hits: RecentHits,
        matchers: MatcherFactory,
    ) -> None:
        self._meaning = meaning
        self._env = env
        self._config = config
        self._people = people
        self._network = network
        self._sync = sync
        self._fetcher = fetcher
        self._matchers = matchers
        texts = ItemTextReader(env.store.files)
        self._text_of = texts.read_text
        self._holders = holders
        self._peer_answers = PeerHitMerger(env, config, people, fetcher.withheld)
        self._unresponsive = unresponsive
        self._recent_hits = recent_hits
        self._paused_queries = PausedQueries(env.monotonic)

    async def query(
        self, request: QueryRequest, rerank_timing: RerankTiming = RerankTiming.NOW
    ) -> AsyncGenerator[QueryUpdate, None]:
        """Yield the local result, then an update whenever the top hits change. The last is final."""
        has_default_timeout = request.timeout_ms == DEFAULT_TIMEOUT_MS and not request.patient
        run_query = partial(
            self._run_query, has_default_timeout=has_default_timeout, rerank_timing=rerank_timing
        )
        async with aclosing(query_with_retry(request, run_query)) as updates:
            async for update in updates:
                yield update

    async def is_word_prefix(self, prefix: str) -> bool:
        """Tell whether any word in the local texts begins with `prefix`."""
        return bool(await self._env.store.read(lambda db: words_beginning_with(db, prefix)))

    async def suggest_model(self) -> str:
        """Name the model for search by meaning that suits the languages of the local texts."""
        return "english" if await self._env.store.read(is_mostly_english) else "multilingual"

    def choose_recipients(self, scope: Scope, circle: str | None) -> Recipients:
        """Choose the peers that a query may ask. Raises DomainError for an unknown audience."""
        return Recipients(self._people.view, self._sync, self._network.connections.values(), scope, circle)

    async def _run_query(
        self, request: QueryRequest, *, has_default_timeout: bool, rerank_timing: RerankTiming
    ) -> AsyncGenerator[QueryUpdate, None]:
        """Run a query once, without a retry: search locally, ask the peers, and rerank by meaning."""
        if rerank_timing is RerankTiming.RESUME and (resume := self._paused_queries.get(request)):
            yield QueryUpdate(await resume(), final=True)
            return
        started_at = self._env.monotonic()
        recipients = self.choose_recipients(request.scope, request.circle)
        state, local_hits = await self._search_locally(request, is_local_only=not (peers := recipients.peers))
        planner = FanOut(
            request.limit, {cid: rank.score for cid, rank in state.ranks.items()}, recipients.budget
        )
        build_result = partial(self._build_result, request, planner, started_at)
        timeout_ms = ENOUGH_MS if has_default_timeout else request.timeout_ms
        fan_out = QueryFanOut(self._env, self._unresponsive, timeout_ms)
        if peers and state.sent_to_peers is not None:
            query_id = self._env.random_bytes(16)
            # Sorted, so that the order does not reveal who asks.
            seen_hashes = tuple(
                sorted(seen_hash(device, query_id) for device in (self._env.keys.device, *peers))
            )
            build_message = partial(
                build_ask_message,
                *state.sent_to_peers,
                state.filters,
                query_id=query_id,
                seen=seen_hashes,
                timeout_ms=timeout_ms,
                limit=hits_to_collect(state.embedding, request.limit),
            )
            # The timeout starts here, since loading a model must not use up the peers' time.
            asked_at_ms = self._env.monotonic() * 1000
            is_changed = True
            effects = planner.start(recipients.candidates(state, request.limit, fan_out), asked_at_ms)
            with closing(fan_out):
                while True:
                    for effect in effects:
                        if isinstance(effect, AskPeer):
                            fan_out.ask(peers[effect.device], build_message(effect.budget, request))
                        is_changed |= isinstance(effect, TopChanged)
                    if planner.finished:
                        break
                    if is_changed and not fan_out.has_unread:
                        yield QueryUpdate(await build_result(state, local_hits), final=False)
                        local_hits = None
                        is_changed = False
                    wait_ms = DEFAULT_TIMEOUT_MS if has_default_timeout and not state.ranks else timeout_ms
                    effects = await self._wait_for_effects(planner, state, fan_out, asked_at_ms + wait_ms)
        if (state.parsed_query.corrections or any(state.peer_claims.values())) and fan_out.parts:
            state = await self._undo_wrong_corrections(request, state, fan_out)
        reranker = FarReranker(self._meaning, state, self._people.view)

        async def build_final_result(shown: DisplayedResults | None) -> QueryResult:
            result = await build_result(state, shown, final=True, complete=fan_out.is_complete)
            result = replace(result, askable=recipients.askable_audiences())
            return result if request.scope is Scope.LOCAL else recipients.add_peer_report(result, fan_out)

        async def rerank_by_meaning() -> QueryResult:
            await reranker.rerank(self._env.store)
            return await build_final_result(None)

        if peers:
            local_hits = None
        if reranker.is_slow:
            result_by_words = replace(await build_final_result(local_hits), ordering=True)
            if rerank_timing is RerankTiming.LATER:
                self._paused_queries.add(request, rerank_by_meaning)
                yield QueryUpdate(result_by_words, final=True)
                return
            yield QueryUpdate(result_by_words, final=False)
        yield QueryUpdate(
            await (rerank_by_meaning() if reranker.is_needed else build_final_result(local_hits)), final=True
        )

    async def _undo_wrong_corrections(
        self, request: QueryRequest, state: QueryState, fan_out: QueryFanOut
    ) -> QueryState:
        """Undo a spelling correction if a peer's hit has the word as typed, and rank the hits again.

        The peers are not asked again, since that would tell them which words are missing here.
        """
        if not await asyncio.to_thread(state.has_wrong_correction):
            return state
        as_typed_state, _ = await self._search_locally(replace(request, as_typed=True), is_local_only=False)
        as_typed_state.hit_sources = state.hit_sources
        for connection, part in fan_out.parts:
            await self._peer_answers.merge_hits(as_typed_state, part.hits, connection.peer.author)
        return as_typed_state if as_typed_state.ranks else state

    def _are_items_arriving(self) -> bool:
        return self._fetcher.is_fetching_new or not self._sync.is_caught_up(compared=True)

    async def _search_locally(
        self, request: QueryRequest, *, is_local_only: bool
    ) -> tuple[QueryState, DisplayedResults | None]:
        """Search the local index. With few matches, also build the displayed hits, to save a thread switch.

        `is_local_only` means that no peer will be asked, so these hits are final.
        """
        question, problem = (
            (None, "") if request.words_only else await self._meaning.embed_query(request.query)
        )
        view = self._people.view
        holders = self._holders()
        # Before the search, which misses the items that arrive while it runs.
        arriving = self._are_items_arriving()
        # Cache texts and comparisons of sketches, since both are needed again to show the hits.
        text_of = cached_text_loader(self._text_of)
        variants = Variants()
        is_typing = request.words_only and request.query.endswith("*")
        spare_matches = (
            max(0 if is_typing else SPARE_MATCHES, request.limit // 4)
            if question is None
            else _SPARE_MATCHES_FOR_MEANING
        )
        limit = hits_to_collect(
            question, min(request.limit * _MATCHES_PER_SHOWN_HIT, request.limit + spare_matches)
        )

        def has_enough_hits(state: QueryState, groups: Sequence[VariantGroup]) -> bool:
            return len(groups) >= request.limit or len(state.records) < limit or limit >= MAX_MATCHES

        def work(db: sqlite3.Connection) -> tuple[QueryState, DisplayedResults | None]:
            leads = may_find_leads(db, view, request, self._env.now(), self._recent_hits.claimed_names)
            matcher = self._matchers.for_user(db, view, self._config.config, text_of, leads=leads)
            parsed_query, item_filter = parse_request(
                matcher, view, request, self._env.now(), self._recent_hits.claimed_names
            )
            # The next keystroke replaces the hits of an unfinished word, so they are not rescored.
            local = matcher.match(
                parsed_query, item_filter, limit, rescore=not is_typing, in_comments=True, embedding=question
            )
            state = QueryState(parsed_query.query, local.statistics, None, item_filter, parsed_query)
            state.compound_docs = local.compound_docs
            state.comments = local.comments
            state.text_of = text_of
            state.variants = variants
            state.embedding = question
            state.meaning_problem = problem
            state.items_arriving = arriving or has_unindexed(db)
            state.solved = {
                hit.stored.record.item_id for hit in local.hits if is_solved(db, hit.stored, view)
            }
            for hit in local.hits:
                state.add_hit(hit.stored, hit.rank, None, confirmed=hit.confirmed)
            if not is_local_only:
                _prepare_for_peers(state, matcher, as_typed=request.as_typed)
            if len(state.records) > _MAX_INLINE_MATCHES or not has_enough_hits(
                state, groups := state.update_groups(view, request)
            ):
                return state, None
            return state, Presenter(request, state, view, holders, {}).build_results(
                db, groups, final=is_local_only
            )

        while True:
            state, shown = await self._env.store.read(work)
            if has_enough_hits(state, await state.get_groups(view, request)):
                return state, shown
            # Copies of a few texts must not keep all others out.
            limit *= _MATCHES_PER_SHOWN_HIT
            if limit * _MATCHES_PER_SHOWN_HIT > MAX_MATCHES:
                # The last try would repeat all the work of this one.
                limit = MAX_MATCHES

    async def _wait_for_effects(
        self, planner: FanOut, state: QueryState, fan_out: QueryFanOut, deadline_ms: float
    ) -> list[Effect]:
        """Wait for a peer's answer, a timer or the deadline, and return the effects from `planner`."""
        now = self._env.monotonic() * 1000
        wake_at_ms = min(planner.wake_at(now) or deadline_ms, deadline_ms)
        try:
            connection, part = await fan_out.next_part((wake_at_ms - now + 1) / 1000)
        except TimeoutError:
            if wake_at_ms < deadline_ms or fan_out.has_unread:
                return planner.tick(self._env.monotonic() * 1000)
            fan_out.give_up()
            return planner.stop()
        device = connection.peer.device
        now = self._env.monotonic() * 1000
        if part is None:
            return planner.failed(device, now)
        add_hit_sources(state.hit_sources, part, connection, self._people.view)
        scores = await self._peer_answers.merge_hits(state, part.hits, connection.peer.author)
        planner.confirm(state.unconfirmed_authors(planner.limit))
        return planner.answered(device, scores, now, more=part.has_more)

    async def _build_result(
        self,
        request: QueryRequest,
        planner: FanOut,
        started_at: float,
        state: QueryState,
        shown: DisplayedResults | None = None,
        *,
        final: bool = False,
        complete: bool = False,
    ) -> QueryResult:
        """Build a query's result from the hits found so far. `shown` has them ready for display, if given."""
        if shown is None:
            view = self._people.view
            groups = await state.get_groups(view, request)
            presenter = Presenter(request, state, view, self._holders(), planner.sources)
            shown = await self._env.store.read(lambda db: presenter.build_results(db, groups, final=final))
            self._recent_hits.remember(
                {cid: state.hit_sources[cid] for cid in state.summaries if cid in state.hit_sources}
            )
        return QueryResult(
            query=request.query,
            complete=complete and (bool(shown.hits) or not state.items_arriving),
            peers_known=len(self._network.connections),
            peers_asked=planner.asked,
            peers_answered=planner.answers,
            elapsed_ms=(self._env.monotonic() - started_at) * 1000,
            hits=shown.hits,
            hint=hint_for(state.query, has_results=bool(shown.hits), is_sent_to_peers=planner.asked > 0),
            excluded=excluded_parts(state.query.text),
            did_you_mean=shown.suggestions,
            corrected=shown.corrections,
            arriving=state.items_arriving,
            meaning_problem=state.meaning_problem,
            meaning_may_help=final
            and not request.words_only
            and self._meaning.is_off
            and state.statistics.documents > 0
            and not shown.suggestions
            and has_poor_results(state.query, shown.hits),
        )


def _prepare_for_peers(state: QueryState, matcher: Matcher, *, as_typed: bool) -> None:
    """Prepare a query for peers: stem its words in all languages of sketches, without local expansions."""
    query = state.query
    plain = parse_query(state.query.text, STEMMERS)
    state.sent_to_peers = sent_part(
        plain, statistics_for_peers(matcher.db, plain, matcher.index, matcher.excluded)
    )
    plain = with_accent_variants(plain, STEMMERS, None)
    terms = tuple(
        Term(
            local_term.word,
            local_term.stems | plain_term.stems,
            (local_term.local - plain_term.stems) | plain_term.local,
        )
        for local_term, plain_term in zip(query.terms, plain.terms, strict=True)
    )
    state.multilingual_query = replace(query, terms=terms, excluded=query.excluded + plain.excluded)
    state.correctable_words = () if as_typed else state.parsed_query.unknown_words
