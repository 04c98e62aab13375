"""Matcher shared by the user's queries, answers to peers, `who` and saved searches (SPEC, Search).

`MatcherFactory` makes a `Matcher` for one reader. The matcher parses a query, takes the candidates of
its sources, and passes them through the signals.
"""

import sqlite3
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from functools import partial

from pkn_protocol.control.kinds import PrivateItems
from pkn_protocol.records.ids import Cid
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.search.weights import Weights
from pkn_protocol.values import value_class
from pknd.search.matching.arranging.originals import drop_original_files
from pknd.search.matching.hits import LocalHit
from pknd.search.matching.judging.comments import CommentsByItem
from pknd.search.matching.judging.embedding import Embedding
from pknd.search.matching.judging.ranking_context import Scoring
from pknd.search.matching.judging.standing import NONE_UNDELIVERED, Standing
from pknd.search.matching.parsing.compound_parts import CompoundFinder
from pknd.search.matching.parsing.query_parsing import ParsedQuery, parse_and_expand
from pknd.search.matching.reading.texts import TextLoader
from pknd.search.matching.scoring.signals import HIT_SIGNALS, LIST_SIGNALS, apply_signals
from pknd.search.matching.sources.candidates import find_candidates, load_candidates
from pknd.search.matching.sources.index_search import IndexSearch
from pknd.search.matching.sources.word_forms import score_in_compounds, score_split_words
from pknd.search.matching.views.leads import HiddenLeadsCache
from pknd.search.matching.views.statistics import statistics_of
from pknd.search.matching.views.strangers import ExcludedDocuments, ExclusionCache, compute_excluded
from pknd.social.trust.view import PeopleView
from pknd.storage.config.settings import Config
from pknd.storage.store.index.catalogue import Catalogue
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.restricted import DocumentSubset, ExtendedIndex, RestrictedIndex
from pknd.storage.store.index.without_private import without_private
from pknd.storage.store.records.lookup import ItemFilter

MAX_MATCHES = 4000
"""Maximum number of matches to examine when most of them are duplicates."""
SPARE_MATCHES = 10
"""Number of extra matches in the first pass, to replace those that rescoring pushes down."""
_TEXT_ONLY_RANK_WEIGHTS = Weights({None: 1.0}, claim=1.0, ratings=0.0, age_share=0.0)


@value_class
class MatchResult:
    """Hits of a query, best first."""

    hits: Sequence[LocalHit]
    search: IndexSearch

    @classmethod
    def of(
        cls, search: IndexSearch, candidates: Sequence[LocalHit], known: Sequence[LocalHit] = ()
    ) -> MatchResult:
        """Pass candidates through the signals, and place them among the `known` hits."""
        hits = apply_signals(search, candidates, HIT_SIGNALS)
        hits = apply_signals(search, (*known, *hits), LIST_SIGNALS)
        hits = drop_original_files(search.db, hits, search.scoring.text_of)
        return cls(sorted(hits, key=lambda hit: -hit.rank.score), search)

    @property
    def scoring(self) -> Scoring:
        return self.search.scoring

    @property
    def comments(self) -> CommentsByItem:
        return self.scoring.comments.by_item

    @property
    def statistics(self) -> Statistics:
        return self.scoring.statistics


@value_class
class Matcher:
    """Search engine over one snapshot of the index. Without a `view` of people it ranks by text alone."""

    db: sqlite3.Connection
    index: IndexReader
    text_of: TextLoader
    compound_finder: CompoundFinder
    undelivered: Mapping[int, Cid]
    view: PeopleView | None = None
    weights: Weights = _TEXT_ONLY_RANK_WEIGHTS
    default_lang: str = "en"
    excluded: ExcludedDocuments | None = None
    finds_leads: bool = False
    index_without_leads: Callable[[], IndexReader] | None = None
    """Function that returns the user's index without leads. It is set only if `index` includes them."""
    private_items: PrivateItems = PrivateItems.ALL

    def parse_query(
        self, query_text: str, filters: ItemFilter, limit: int, *, as_typed: bool, is_remote: bool = False
    ) -> ParsedQuery:
        """Parse and expand the typed words by this index. Raises BadQuery."""
        langs = {*self.index.languages(), self.default_lang}
        is_unfiltered = (
            replace(filters, now=0, only_author_tags=False, private_items=PrivateItems.ALL) == ItemFilter()
        )
        # Filters may leave few of the texts that have the whole words.
        enough_hits = limit if is_unfiltered else MAX_MATCHES
        return parse_and_expand(
            self.db,
            self.index,
            query_text,
            langs,
            replace(filters, leads=self.finds_leads),
            text_of=self.text_of,
            as_typed=as_typed,
            is_remote=is_remote,
            with_suggestions=self.view is not None,
            widen=partial(
                self.compound_finder.widen_query, self.db, self.index, langs=langs, limit=enough_hits
            ),
        )

    def match(
        self,
        parsed_query: ParsedQuery,
        filters: ItemFilter,
        limit: int,
        *,
        rescore: bool = True,
        in_comments: bool = False,
        favours_solved: bool = False,
        embedding: Embedding | None = None,
        among: Collection[Cid] | None = None,
    ) -> MatchResult:
        """Find at least the best `limit` items. With the query's `embedding`, search by meaning too.

        With `among`, judge these items of an earlier search again, instead of seeking the best.
        """
        db = self.db
        if self.private_items is not PrivateItems.ALL:
            filters = replace(filters, private_items=self.private_items)
            if embedding:
                embedding.restrict(db, self.index)
        # Where few items remain without those of strangers, the statistics count those of leads too.
        own_index = None
        own_statistics = None
        if self.index_without_leads and not (self.excluded and self.excluded.all_totals):
            own_index = self.index_without_leads()
            own_statistics = statistics_of(db, parsed_query.query, own_index, self.excluded)
        statistics = statistics_of(db, parsed_query.query, self.index, self.excluded)
        scoring = Scoring(
            parsed_query,
            statistics,
            self.text_of,
            embedding,
            self.view.doubted_authors if self.view else frozenset(),
            rescore=rescore,
            favours_solved=favours_solved,
            own_statistics=own_statistics,
            split_scores=score_split_words(db, parsed_query, statistics),
            compound_scores=score_in_compounds(db, self.index, parsed_query),
        )
        standing = Standing(
            db, self.view, self.weights, filters.now, self.undelivered, with_leads=self.finds_leads
        )
        filters = replace(filters, leads=self.finds_leads)
        search = IndexSearch(db, self.index, scoring, standing, filters, limit, in_comments, own_index)
        candidates = find_candidates(search) if among is None else load_candidates(search, among)
        return MatchResult.of(search, candidates)


class MatcherFactory:
    """Factory of matchers, with their shared caches. `undelivered` lists items whose texts never arrived."""

    def __init__(self, undelivered: Callable[[], Mapping[int, Cid]] = lambda: NONE_UNDELIVERED) -> None:
        self._get_undelivered_records = undelivered
        self.catalogue = Catalogue()
        self.hidden_leads = HiddenLeadsCache(self.catalogue)
        self._compound_finder = CompoundFinder()
        self._exclusion_cache = ExclusionCache(self.catalogue)

    def for_user(
        self,
        db: sqlite3.Connection,
        view: PeopleView,
        config: Config,
        text_of: TextLoader,
        *,
        leads: bool = False,
        private_items: PrivateItems = PrivateItems.ALL,
    ) -> Matcher:
        """Make a matcher for the user's items, with or without `leads`. Trust and ratings count too."""

        def narrow(index: IndexReader) -> IndexReader:
            return without_private(db, index, self.catalogue, private_items)

        def index_without_leads() -> IndexReader:
            return narrow(self.hidden_leads.index_without_leads(db, view))

        undelivered = self._get_undelivered_records()
        index = narrow(ExtendedIndex(db, index_without_leads)) if leads else index_without_leads()
        if private_items is PrivateItems.ALL:
            excluded = self._exclusion_cache.find_excluded(db, view.search_distances, undelivered)
        else:
            whole = index if leads else narrow(IndexReader(db))
            excluded = compute_excluded(db, self.catalogue, view.search_distances, undelivered, whole.totals)
        return Matcher(
            db,
            index,
            text_of,
            self._compound_finder,
            undelivered,
            view,
            config.rank_weights,
            config.lang,
            excluded,
            finds_leads=leads,
            index_without_leads=index_without_leads if leads else None,
            private_items=private_items,
        )

    def for_subset(
        self, db: sqlite3.Connection, subset: DocumentSubset, text_of: TextLoader, *, leads: bool = False
    ) -> Matcher:
        """Make a matcher that sees only a subset of the documents, and no trust, ratings or comments."""
        return Matcher(
            db,
            RestrictedIndex(db, subset),
            text_of,
            self._compound_finder,
            self._get_undelivered_records(),
            finds_leads=leads,
        )
