"""Service that runs the user's queries.

A query searches the local index, asks the peers, undoes spelling corrections that their hits disprove, and
orders their hits by meaning. `Queries._run_query` has these steps in order. The reranker orders each result
before the user sees it.
"""

import asyncio
from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import aclosing, closing
from dataclasses import dataclass, field, replace
from functools import partial

from pkn_protocol.channel import messages as m
from pkn_protocol.control.kinds import PrivateItems
from pkn_protocol.control.query import (
    DEFAULT_TIMEOUT_MS,
    ENOUGH_MS,
    MAX_HITS,
    QueryRequest,
    QueryResult,
    Scope,
)
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.model import Record
from pkn_protocol.search.fanout import AskPeer, Effect, FanOut, TopChanged
from pkn_protocol.search.query import excluded_parts
from pkn_protocol.search.reranking import RERANKED_HITS
from pkn_protocol.search.typed_query import TypedQuery
from pkn_protocol.search.weak_hits import words_missing_in_all
from pknd.base.services import QueryUpdate
from pknd.items.reading.summaries import SourceDevices
from pknd.items.reading.trash import count_trashed_matches
from pknd.network.channel.connection import Connection, slowest_rtt_seconds
from pknd.network.channel.network import Network
from pknd.network.contents.fetcher import Fetcher
from pknd.network.sync.service import Sync
from pknd.search.far_meaning import FarMeaning, hits_to_collect
from pknd.search.further_results import FurtherResults
from pknd.search.local_search import LocalSearch
from pknd.search.matching.matcher import MatcherFactory
from pknd.search.matching.query_filters import read_request
from pknd.search.meaning.service import MeaningSearch
from pknd.search.passages.spans import Spans
from pknd.search.peers.peer_answers import PeerHitMerger
from pknd.search.peers.peer_query import AnswerPart, PeerHit, build_ask_message
from pknd.search.peers.recent_hits import RecentHits, add_hit_sources
from pknd.search.peers.recipients import Recipients
from pknd.search.peers.waiting import QueryFanOut, UnresponsivePeers
from pknd.search.presenting.hints import hint_for
from pknd.search.presenting.results import DisplayedResults, Presenter
from pknd.search.query_state import QueryState
from pknd.search.reranking import rerank_results
from pknd.search.stages import PausedQueries, Stage
from pknd.search.unquoted_retry import query_with_retry
from pknd.social.trust.view import CurrentView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.index.vocabulary import words_beginning_with

_SLOW_LINE_ROUND_TRIPS = 6
"""Round trips that a default search waits longer on a slow line.

Each of two hops takes one for the hits and one for their records. Two more are a margin.
"""
_MIN_HITS_TO_SORT_BY_DATE = 100
"""Peers answer with their best hits, and the newest good one is seldom among the best ten."""


@dataclass(slots=True)
class QueryContext:
    """The exchange between a query and a search that keeps looking."""

    stored_hits: Sequence[Record] = ()
    """Stored versions that the query ranks too, although no other search finds them."""
    answered: dict[AuthorId, DeviceId] = field(default_factory=dict)
    """The people whose answers were whole, each with a device. The query fills this in."""


@dataclass(slots=True)
class _QueryRun:
    """Everything that the steps of one running query share."""

    request: QueryRequest
    typed: TypedQuery
    shown_limit: int
    """The number of hits that the user wants. For the reranker, `request` may ask for more."""
    started_at: float
    has_default_timeout: bool
    timeout_ms: int
    recipients: Recipients
    planner: FanOut
    """Decides whom to ask, and when to stop."""
    fan_out: QueryFanOut
    """Sends the requests, and receives the answers."""
    state: QueryState
    shown: DisplayedResults | None
    """The hits, ready for display. None if an answer or a new order may have changed them."""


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
        self._semantic_search = meaning
        self._env = env
        self._config = config
        self._people = people
        self._network = network
        self._sync = sync
        self._local_search = LocalSearch(
            env, config, people, sync, fetcher, holders, meaning, recent_hits, matchers
        )
        self.further_results = FurtherResults(self._local_search, env.monotonic)
        self._get_source_devices = holders
        self._peer_hit_merger = PeerHitMerger(env, config, people, fetcher.undelivered)
        self._unresponsive = unresponsive
        self._recent_hits = recent_hits
        self._before_peers = PausedQueries[tuple[QueryState, DisplayedResults]](env.monotonic)
        self.spans = Spans(env.store)
        self._running_count = 0
        self._idle = asyncio.Event()
        self._idle.set()

    async def query(
        self, request: QueryRequest, stage: Stage = Stage.WHOLE, context: QueryContext | None = None
    ) -> AsyncGenerator[QueryUpdate]:
        """Yield the local result, then an update whenever the top hits change. The last is final."""
        request = request.within(self.scope_of(request))
        has_default_timeout = request.timeout_ms == DEFAULT_TIMEOUT_MS and not request.patient
        run_query = partial(
            self._run_query,
            has_default_timeout=has_default_timeout,
            stage=stage,
            context=context or QueryContext(),
        )
        updates = query_with_retry(request, read_request(request), run_query)
        self._running_count += 1
        self._idle.clear()
        try:
            async with aclosing(updates):
                async for update in updates:
                    self.spans.remember(update.result.hits)
                    yield update
        finally:
            self._running_count -= 1
            if not self._running_count:
                self._idle.set()

    async def wait_until_idle(self) -> None:
        """Wait until no query runs. Searches in the background let the user's own go first."""
        await self._idle.wait()

    async def search_locally(self, request: QueryRequest, stored_hits: Sequence[Record] = ()) -> QueryState:
        """Rank this computer's matches and `stored_hits`, in a state that peers' answers can join."""
        state, _ = await self._local_search.search(request, read_request(request), is_local_only=False)
        await self._merge_stored_hits(state, stored_hits)
        return state

    async def _merge_stored_hits(self, state: QueryState, versions: Sequence[Record]) -> None:
        hits = [PeerHit(version, None) for version in versions if version.id not in state.ranks]
        await self._peer_hit_merger.merge_hits(state, hits, self._people.view.me)

    async def merge_answer(
        self, state: QueryState, part: AnswerPart, connection: Connection
    ) -> dict[Cid, float]:
        """Rank the hits of a peer's answer among those of `state`. Return their scores by id."""
        add_hit_sources(state.hit_sources, part, connection, self._people.view)
        return await self._merge_part(state, part, connection)

    async def _merge_part(
        self, state: QueryState, part: AnswerPart, connection: Connection
    ) -> dict[Cid, float]:
        return await self._peer_hit_merger.merge_hits(
            state, part.hits, connection.peer.author, is_forwarded=part.is_forwarded
        )

    async def is_word_prefix(self, prefix: str) -> bool:
        """Tell whether any word in the local texts begins with `prefix`."""
        return bool(await self._env.store.read(lambda db: words_beginning_with(db, prefix)))

    @property
    def default_scope(self) -> Scope:
        """The scope of the searches that name none: the setting `search_scope`."""
        return Scope(self._config.config.search_scope)

    def scope_of(self, request: QueryRequest) -> Scope:
        is_default = request.scope is Scope.HORIZON and not request.ignores_setting
        return self.default_scope if is_default else request.scope

    def choose_recipients(self, scope: Scope, circle: str | None) -> Recipients:
        """Choose the peers that a query may ask. Raises DomainError for an unknown audience."""
        return Recipients(self._people.view, self._sync, self._network.connections.values(), scope, circle)

    async def _run_query(
        self,
        request: QueryRequest,
        typed: TypedQuery,
        *,
        has_default_timeout: bool,
        stage: Stage,
        context: QueryContext,
    ) -> AsyncGenerator[QueryUpdate]:
        """Run a query once, without a retry: search locally, ask the peers, and order their hits."""
        run = await self._start_locally(request, typed, stage, has_default_timeout=has_default_timeout)
        if context.stored_hits:
            await self._merge_stored_hits(run.state, context.stored_hits)
            run.shown = None
        if run.recipients.peers:
            async with aclosing(self._ask_peers(run)) as results:
                async for result in results:
                    yield QueryUpdate(result, final=False)
            for connection in run.fan_out.final_parts:
                context.answered[connection.peer.author] = connection.peer.device
            await self._undo_wrong_corrections(run)
        far_meaning = self._far_meaning(run.state)
        if far_meaning.is_needed:
            if not run.state.question:
                yield QueryUpdate(replace(await self._build_result(run), ordering=True), final=False)
            await far_meaning.rank_again(self._env.store)
            run.shown = None
        yield QueryUpdate(await self._build_final_result(run), final=True)

    async def _start_locally(
        self, request: QueryRequest, typed: TypedQuery, stage: Stage, *, has_default_timeout: bool
    ) -> _QueryRun:
        """Choose the recipients and search the local index."""
        started_at = self._env.monotonic()
        scope = Scope.LOCAL if stage is Stage.LOCAL else request.scope
        recipients = self.choose_recipients(scope, typed.required("team") or request.circle)
        shown_limit = request.limit
        if question := self._semantic_search.question_to_rerank(request, typed):
            self._semantic_search.start_reranker()
            request = replace(request, limit=max(shown_limit, RERANKED_HITS))
        state, shown = await self._search_or_resume(request, typed, stage, recipients, question)
        local_scores = {cid: rank.score for cid, rank in state.ranks.items()}
        timeout_ms = request.timeout_ms
        if has_default_timeout:
            slack_seconds = _SLOW_LINE_ROUND_TRIPS * slowest_rtt_seconds(recipients.peers.values())
            timeout_ms = ENOUGH_MS + round(1000 * slack_seconds)
        return _QueryRun(
            request=replace(request, scope=scope),
            typed=typed,
            shown_limit=shown_limit,
            started_at=started_at,
            has_default_timeout=has_default_timeout,
            timeout_ms=timeout_ms,
            recipients=recipients,
            planner=FanOut(_count_wanted_from_peers(request, typed), local_scores, recipients.budget),
            fan_out=QueryFanOut(self._env, self._unresponsive, timeout_ms),
            state=state,
            shown=shown,
        )

    async def _search_or_resume(
        self, request: QueryRequest, typed: TypedQuery, stage: Stage, recipients: Recipients, question: str
    ) -> tuple[QueryState, DisplayedResults]:
        """Search the local index, unless the stage before has done so and nothing has changed since."""
        stamp = self._env.store.changes.count(Topic.COMMITS, Topic.PEOPLE, Topic.SETTINGS)
        if stage is Stage.PEERS and (paused := self._before_peers.take(request, stamp)):
            return paused
        peers_follow = stage is Stage.LOCAL and request.scope is not Scope.LOCAL
        is_local_only = not (recipients.peers or peers_follow)
        state, shown = await self._local_search.search(
            request, typed, is_local_only=is_local_only, question=question
        )
        # Before any peer is asked, since the reranker must not use up their time.
        shown = await rerank_results(self._semantic_search, state, shown)
        # An arrival can end without a commit, and the order by meaning will replace the ranks by words.
        if peers_follow and not (state.items_arriving or self._far_meaning(state).is_needed):
            self._before_peers.add(request, (state, shown), stamp)
        return state, shown

    async def _ask_peers(self, run: _QueryRun) -> AsyncGenerator[QueryResult]:
        """Ask peers until the planner finishes. Yield the local result, and each one with new top hits."""
        if run.state.sent_to_peers is None:
            return
        message = build_ask_message(
            self._env,
            *run.state.sent_to_peers,
            run.state.filters,
            run.recipients.budget,
            as_typed=run.request.as_typed,
            asked_devices=run.recipients.peers,
            timeout_ms=run.timeout_ms,
            limit=hits_to_collect(run.state.embedding, run.planner.limit),
            elastic=run.has_default_timeout,
        )
        # The timeout starts here, since loading a model must not use up the peers' time.
        asked_at_ms = self._now_ms()
        candidates = run.recipients.candidates(run.state, run.planner.limit, run.fan_out)
        planner_effects = run.planner.start(candidates, asked_at_ms)
        is_changed = True
        is_reranked = False
        with closing(run.fan_out):
            while True:
                _send_requests(run, planner_effects, message)
                has_new_top = any(isinstance(effect, TopChanged) for effect in planner_effects)
                # A reranked list changes only once, since each new order would use up the peers' time.
                if has_new_top and not is_reranked:
                    is_changed = True
                if run.planner.finished:
                    return
                if is_changed and not run.fan_out.has_unread:
                    result = await self._build_result(run)
                    yield result
                    is_reranked = result.reranked
                    is_changed = False
                planner_effects = await self._wait_for_planner_effects(run, asked_at_ms + _max_wait_ms(run))

    async def _wait_for_planner_effects(self, run: _QueryRun, deadline_ms: float) -> list[Effect]:
        """Wait for a peer's answer, a timer or the deadline, and return the planner's effects."""
        planner = run.planner
        state = run.state
        now = self._now_ms()
        wake_at_ms = min(planner.wake_at(now) or deadline_ms, deadline_ms)
        try:
            connection, part = await run.fan_out.next_part((wake_at_ms - now + 1) / 1000)
        except TimeoutError:
            if wake_at_ms < deadline_ms or run.fan_out.has_unread:
                return planner.tick(self._now_ms())
            run.fan_out.give_up()
            return planner.stop()
        device = connection.peer.device
        now = self._now_ms()
        if part is None:
            return planner.failed(device, now)
        if part.hits:
            run.shown = None
        scores = await self.merge_answer(state, part, connection)
        planner.confirm(state.confirming_people(planner.limit, self._people.view.introducers))
        return planner.answered(device, scores, now, more=part.has_more)

    async def _undo_wrong_corrections(self, run: _QueryRun) -> None:
        """Undo a spelling correction if a peer's hit has the word as typed, and rank the hits again.

        The peers are not asked again, since that would tell them which words are missing here.
        """
        state = run.state
        has_corrections = state.parsed_query.corrections or any(state.peer_claims.values())
        if not has_corrections or not run.fan_out.parts:
            return
        if not await asyncio.to_thread(state.has_wrong_correction):
            return
        as_typed_request = replace(run.request, as_typed=True)
        as_typed_state, _ = await self._local_search.search(
            as_typed_request, run.typed, is_local_only=False, question=state.question
        )
        as_typed_state.hit_sources = state.hit_sources
        for connection, part in run.fan_out.parts:
            await self._merge_part(as_typed_state, part, connection)
        if as_typed_state.ranks:
            run.state = as_typed_state
            run.shown = None

    def _far_meaning(self, state: QueryState) -> FarMeaning:
        return FarMeaning(self._semantic_search, state, self._people.view)

    async def _build_final_result(self, run: _QueryRun) -> QueryResult:
        """Build a result that also says who was asked, and whom the user could ask a question."""
        result = await self._build_result(run, final=True, complete=run.fan_out.is_complete)
        result = replace(result, askable=run.recipients.askable_audiences(), scope=run.request.scope)
        if not result.has_good_hit():
            result = replace(result, past_notices=run.recipients.past_notices())
        if (not result.hits or result.corrected) and run.state.filters.private_items is PrivateItems.ALL:
            view, query, filters = self._people.view, run.state.query, run.state.filters
            matches = await self._env.store.read(lambda db: count_trashed_matches(db, view, query, filters))
            result = replace(result, trash_matches=matches)
        if run.request.scope is Scope.LOCAL:
            return result
        return run.recipients.add_peer_report(result, run.fan_out, run.state)

    async def _build_result(
        self, run: _QueryRun, *, final: bool = False, complete: bool = False
    ) -> QueryResult:
        """Build a query's result from the hits found so far."""
        state = run.state
        planner = run.planner
        if run.shown is None or run.shown.view is not self._people.view:
            run.shown = await self._present_hits(run)
        shown = run.shown
        hits = shown.hits[: run.shown_limit]
        has_hits = bool(hits)
        return QueryResult(
            query=run.request.query,
            complete=complete and (has_hits or not state.items_arriving),
            peers_known=len(self._network.connections),
            peers_asked=planner.asked,
            peers_answered=planner.answers,
            elapsed_ms=(self._env.monotonic() - run.started_at) * 1000,
            hits=hits,
            good=shown.has_good_hit,
            reranked=shown.is_reranked,
            missing_words=words_missing_in_all(hits),
            hint=hint_for(state.query, has_results=has_hits, is_sent_to_peers=planner.asked > 0),
            advice=tuple(map(str, run.typed.advice)),
            excluded=excluded_parts(state.query.text),
            did_you_mean=shown.suggestions if final else (),
            corrected=shown.corrections,
            arriving=state.items_arriving,
            meaning_problem=state.meaning_problem,
            meaning_may_help=final and self._semantic_search.is_undecided and not shown.has_good_hit,
        )

    async def _present_hits(self, run: _QueryRun) -> DisplayedResults:
        """Build the hits to display, and remember their suppliers so that the user can open them."""
        state = run.state
        holders = self._get_source_devices()
        presenter = Presenter(run.request, state, self._people.view, holders, run.planner.sources)
        shown = await self._env.store.read(presenter.build_results)
        self._recent_hits.remember(
            {cid: state.hit_sources[cid] for cid in state.summaries if cid in state.hit_sources}
        )
        return await rerank_results(self._semantic_search, state, shown)

    def _now_ms(self) -> float:
        return self._env.monotonic() * 1000


def _count_wanted_from_peers(request: QueryRequest, typed: TypedQuery) -> int:
    if not typed.newest_first:
        return request.limit
    return min(max(2 * request.limit, _MIN_HITS_TO_SORT_BY_DATE), MAX_HITS)


def _send_requests(run: _QueryRun, effects: Sequence[Effect], message: m.Ask) -> None:
    for effect in effects:
        if isinstance(effect, AskPeer):
            budget = effect.budget
            common = run.state.common_texts.get(effect.device)
            indexed = common.match.number if common else None
            own_message = replace(
                message, nodes=budget.nodes, most_bytes=budget.bytes, hops=budget.hops, indexed=indexed
            )
            run.fan_out.ask(run.recipients.peers[effect.device], own_message)


def _max_wait_ms(run: _QueryRun) -> int:
    """Return how long to wait for peers. Without any hit so far, the default is to wait longer."""
    if not run.has_default_timeout:
        return run.timeout_ms
    wait_ms = run.timeout_ms + run.fan_out.slack_ms
    return wait_ms if run.state.ranks else wait_ms + DEFAULT_TIMEOUT_MS - ENOUGH_MS
