"""First step of the user's query: the search of the local index, in as many passes as it needs."""

import sqlite3
from collections.abc import Callable, Collection
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from pkn_protocol.control.query import Hit, QueryRequest, Scope
from pkn_protocol.records.ids import Cid
from pkn_protocol.search.newest import shown_time
from pkn_protocol.search.query import EmptyQuery, parse_query, sent_part
from pkn_protocol.search.typed_query import TypedQuery
from pkn_protocol.search.variants import Variants
from pkn_protocol.text.languages import STEMMERS
from pkn_protocol.values import value_class
from pknd.items.reading.summaries import SourceDevices
from pknd.network.contents.fetcher import Fetcher
from pknd.network.contents.indexed_texts import IndexedTexts
from pknd.network.sync.service import Sync
from pknd.search.far_meaning import hits_to_collect
from pknd.search.first_screen import FurtherHits
from pknd.search.indexing.unread_documents import has_unindexed
from pknd.search.matching.matcher import MAX_MATCHES, SPARE_MATCHES, Matcher, MatcherFactory, MatchResult
from pknd.search.matching.parsing.query_parsing import ParsedQuery
from pknd.search.matching.query_filters import build_filter, may_find_leads, parse_words, read_request
from pknd.search.matching.reading.texts import ItemTextReader, TextLoader, cached_text_loader
from pknd.search.matching.sources.newest import find_newest
from pknd.search.matching.views.statistics import statistics_for_peers
from pknd.search.meaning.service import MeaningSearch
from pknd.search.peers.recent_hits import RecentHits
from pknd.search.presenting.arrangement import arrange
from pknd.search.presenting.results import DisplayedResults, Presenter
from pknd.search.query_state import Arrangement, QueryState
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.index.changes import index_change_count
from pknd.storage.store.records.lookup import ItemFilter

if TYPE_CHECKING:
    from pknd.search.meaning.ranking import QueryEmbedding

_MATCHES_PER_SHOWN_HIT = 4
"""Number of matches examined for each hit shown, since several may be copies of one text."""
_EXTRA_SEMANTIC_MATCHES = 60
"""Extra matches to collect in the first pass, as many as the ranking by meaning may push down."""


@value_class
class LocalSearch:
    """Search of the local index for the user's queries."""

    _env: Environment
    _config: ConfigFile
    _people: CurrentView
    _sync: Sync
    _fetcher: Fetcher
    _holders: Callable[[], SourceDevices]
    _meaning: MeaningSearch
    _recent_hits: RecentHits
    _matchers: MatcherFactory

    async def search(
        self, request: QueryRequest, typed: TypedQuery, *, is_local_only: bool, question: str = ""
    ) -> tuple[QueryState, DisplayedResults]:
        """Search the local index. Also build the displayed hits, to save a thread switch.

        `is_local_only` means that no peer will be asked. `question` has the words for the reranker, if any.
        """
        search = await self._begin(request, typed, is_local_only=is_local_only, question=question)
        while True:
            state, displayed_results = await self._env.store.read(lambda db: self._run_pass(db, search))
            if displayed_results is not None:
                return state, displayed_results
            # Copies of a few texts, or of one line, must not keep all others out.
            search.raise_limit()

    async def quote(self, further: FurtherHits) -> tuple[Hit, ...]:
        """Build the hits that a search has left unquoted, as far as the user may still see them."""
        request = further.request
        search = await self._begin(request, read_request(request), is_local_only=True)

        def build_hits(db: sqlite3.Connection) -> tuple[Hit, ...]:
            _, state = self._match(db, search, further.items)
            return Presenter(request, state, search.view, search.holders, {}).build_further(db, further.hits)

        return await self._env.store.read(build_hits)

    async def _begin(
        self, request: QueryRequest, typed: TypedQuery, *, is_local_only: bool, question: str = ""
    ) -> _Search:
        embedding = None
        meaning_problem = ""
        if not request.words_only:
            embedding, meaning_problem = await self._meaning.embed_query(typed.words)
        return _Search(
            request=request,
            typed=typed,
            is_local_only=is_local_only,
            embedding=embedding,
            question=question,
            meaning_problem=meaning_problem,
            view=self._people.view,
            holders=self._holders(),
            # Before the search, which misses the items that arrive while it runs.
            items_arriving=self._fetcher.is_fetching_new or not self._sync.is_caught_up(compared=True),
            indexed_texts=IndexedTexts(
                self._sync.latest_common_texts(), self._fetcher.fully_fetched_authors()
            ),
            # Cache texts and comparisons of sketches, since both are needed again to show the hits.
            text_of=cached_text_loader(ItemTextReader(self._env.store.files).read_text),
            variants=Variants(),
            limit=_first_pass_match_limit(request, embedding),
        )

    def _run_pass(
        self, db: sqlite3.Connection, search: _Search
    ) -> tuple[QueryState, DisplayedResults | None]:
        """Collect up to `search.limit` matches. This runs in a database reader thread."""
        request = search.request
        matcher, state = self._match(db, search)
        if not search.is_local_only:
            state.index_changes = index_change_count(db)
            _prepare_for_peers(state, matcher, search.typed, as_typed=request.as_typed)
        if request.scope is not Scope.LOCAL:
            state.common_texts = search.indexed_texts.confirm(db, self._matchers.catalogue)
        return state, search.present_if_enough(db, state)

    def _match(
        self, db: sqlite3.Connection, search: _Search, among: Collection[Cid] | None = None
    ) -> tuple[Matcher, QueryState]:
        request = search.request
        view = search.view
        filters = build_filter(
            db, view, request, search.typed, self._env.now(), self._recent_hits.claimed_names
        )
        leads = request.leads and may_find_leads(view, search.typed, filters)
        matcher = self._matchers.for_user(
            db, view, self._config.config, search.text_of, leads=leads, private_items=filters.private_items
        )
        parsed_query = parse_words(matcher, request, search.typed, filters)
        return matcher, search.collect_hits(matcher, parsed_query, filters, among)


@dataclass(slots=True)
class _Search:
    """Inputs and caches that the passes of one search share. `limit` is the number of matches to collect."""

    request: QueryRequest
    typed: TypedQuery
    is_local_only: bool
    embedding: QueryEmbedding | None
    question: str
    meaning_problem: str
    view: PeopleView
    holders: SourceDevices
    items_arriving: bool
    indexed_texts: IndexedTexts
    text_of: TextLoader
    variants: Variants
    limit: int

    def collect_hits(
        self, matcher: Matcher, parsed_query: ParsedQuery, filters: ItemFilter, among: Collection[Cid] | None
    ) -> QueryState:
        """Match the query, and return a new state that has its hits."""
        db = matcher.db
        # The next keystroke replaces the hits of an unfinished word, so they are not rescored.
        rescore = not _is_user_still_typing(self.request)
        result = matcher.match(
            parsed_query,
            filters,
            self.limit,
            rescore=rescore,
            in_comments=True,
            favours_solved=True,
            embedding=self.embedding,
            among=among,
        )
        state = self._make_state(db, parsed_query, filters, result)
        has_further_matches = among is None and result.hits and result.search.is_full
        if self.typed.newest_first and has_further_matches:
            return self._add_newest(db, state, result)
        return state

    def _add_newest(self, db: sqlite3.Connection, state: QueryState, result: MatchResult) -> QueryState:
        """Judge ever older matches, until none that is left could be shown."""
        limit = self.request.limit
        for batch in find_newest(result.search, result.hits[0], limit):
            if batch.candidates:
                result = MatchResult.of(result.search, batch.candidates, result.hits)
                state = self._make_state(db, state.parsed_query, state.filters, result)
            arrangement = arrange(db, state, self.view, self.request)
            is_full = arrangement.dated_count == limit
            if is_full and shown_time(arrangement.groups[-1].shown.record) >= batch.oldest_time:
                break
        return state

    def _make_state(
        self, db: sqlite3.Connection, parsed_query: ParsedQuery, filters: ItemFilter, result: MatchResult
    ) -> QueryState:
        state = QueryState(
            query=parsed_query.query,
            statistics=result.statistics,
            sent_to_peers=None,
            filters=filters,
            parsed_query=parsed_query,
            scoring=result.scoring,
            text_of=self.text_of,
            variants=self.variants,
            embedding=self.embedding,
            question=self.question,
            meaning_problem=self.meaning_problem,
            items_arriving=self.items_arriving or has_unindexed(db, filters.private_items),
            newest_first=self.typed.newest_first,
            as_typed=self.request.as_typed,
        )
        for hit in result.hits:
            state.add_hit(hit.version, hit.rank, None, confirmed=hit.confirmed)
        return state

    def present_if_enough(self, db: sqlite3.Connection, state: QueryState) -> DisplayedResults | None:
        """Build the displayed hits, unless another pass must follow."""
        arrangement = arrange(db, state, self.view, self.request)
        if not self._has_enough_hits(state, arrangement):
            return None
        return Presenter(self.request, state, self.view, self.holders, {}).build_results(db)

    def _has_enough_hits(self, state: QueryState, arrangement: Arrangement) -> bool:
        """Tell whether the result is full, or another pass could add nothing."""
        is_crowded = arrangement.wants_more and not _is_user_still_typing(self.request)
        is_full = len(arrangement.groups) >= self.request.limit and not is_crowded
        has_all_matches = len(state.records) < self.limit
        return is_full or has_all_matches or self.limit >= MAX_MATCHES

    def raise_limit(self) -> None:
        """Let the next pass collect more matches."""
        self.limit *= _MATCHES_PER_SHOWN_HIT
        if self.limit * _MATCHES_PER_SHOWN_HIT > MAX_MATCHES:
            # The last try would repeat all the work of this one.
            self.limit = MAX_MATCHES


def _is_user_still_typing(request: QueryRequest) -> bool:
    return request.words_only and request.query.endswith("*")


def _first_pass_match_limit(request: QueryRequest, embedding: QueryEmbedding | None) -> int:
    """Return the number of matches to collect in the first pass."""
    if embedding is not None:
        spare_matches = _EXTRA_SEMANTIC_MATCHES
    elif _is_user_still_typing(request):
        spare_matches = request.limit // 4
    else:
        spare_matches = max(SPARE_MATCHES, request.limit // 4)
    limit = min(request.limit * _MATCHES_PER_SHOWN_HIT, request.limit + spare_matches)
    return hits_to_collect(embedding, limit)


def _prepare_for_peers(state: QueryState, matcher: Matcher, typed: TypedQuery, *, as_typed: bool) -> None:
    """Prepare a query for peers: stem its words in all languages of sketches, without local expansions."""
    state.correctable_words = () if as_typed else state.parsed_query.unknown_words
    text = state.query.text if typed.shared_words == typed.words else typed.shared_words
    # If only a word such as `from:Ben` was typed, nothing is sent.
    with suppress(EmptyQuery):
        shared = parse_query(text, STEMMERS)
        statistics = statistics_for_peers(matcher.db, shared, matcher.index, matcher.excluded)
        state.sent_to_peers = sent_part(shared, statistics)
