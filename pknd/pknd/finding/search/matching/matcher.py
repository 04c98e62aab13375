"""Matcher shared by the user's queries, answers to peers, `who` and saved searches (SPEC, Search)."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from functools import partial

from pkn_protocol.records.ids import Cid
from pkn_protocol.search.rank import Weights
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.values import value_class
from pknd.finding.search.matching.comments import CommentsByItem, merge_comment_matches
from pknd.finding.search.matching.compound_parts import CompoundFinder, find_compound_hits
from pknd.finding.search.matching.compounds import add_split_compound_hits
from pknd.finding.search.matching.embedding import Embedding
from pknd.finding.search.matching.full_texts import rescore_by_full_texts
from pknd.finding.search.matching.leads import HiddenLeadsCache
from pknd.finding.search.matching.local import NONE_WITHHELD, LocalHit, search_index, statistics_of
from pknd.finding.search.matching.originals import drop_original_files
from pknd.finding.search.matching.outsiders import OutsiderRanker
from pknd.finding.search.matching.query_parsing import ParsedQuery, parse_and_expand
from pknd.finding.search.matching.strangers import ExcludedDocuments, ExclusionCache
from pknd.finding.search.matching.texts import TextLoader
from pknd.finding.search.matching.typed_order import WordOrderBooster
from pknd.finding.search.matching.whole_codes import boost_exact_codes
from pknd.social.trust.view import PeopleView
from pknd.storage.config.settings import Config
from pknd.storage.store.index.catalogue import Catalogue
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.restricted import DocumentSubset, ExtendedIndex, RestrictedIndex
from pknd.storage.store.records.lookup import ItemFilter

MAX_MATCHES = 4000
"""Maximum number of matches to examine when most of them are duplicates."""
SPARE_MATCHES = 10
"""Number of extra matches in the first pass, to replace those that rescoring pushes down."""
_TEXT_ONLY = Weights({None: 1.0}, claim=1.0, ratings=0.0, age_share=0.0)


@value_class
class MatchResult:
    """Hits of a query, best first. Documents in `compound_docs` have a query word only inside a compound."""

    hits: Sequence[LocalHit]
    statistics: Statistics
    compound_docs: Collection[int]
    comments: CommentsByItem


@value_class
class Matcher:
    """Search engine over one snapshot of the index. Without a `view` of people it ranks by text alone."""

    db: sqlite3.Connection
    index: IndexReader
    text_of: TextLoader
    compound_finder: CompoundFinder
    withheld: Mapping[int, Cid]
    view: PeopleView | None = None
    weights: Weights = _TEXT_ONLY
    default_lang: str = "en"
    excluded: ExcludedDocuments | None = None
    finds_leads: bool = False
    index_without_leads: Callable[[], IndexReader] | None = None
    """Function that returns the user's index without leads. It is set only if `index` includes them."""

    def parse_query(
        self, query_text: str, filters: ItemFilter, limit: int, *, as_typed: bool, is_remote: bool = False
    ) -> ParsedQuery:
        """Parse and expand the typed words by this index. Raises BadQuery."""
        langs = {*self.index.languages(), self.default_lang}
        # Filters may leave few of the texts that have the whole words.
        enough_hits = (
            limit if replace(filters, now=0, only_author_tags=False) == ItemFilter() else MAX_MATCHES
        )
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
        embedding: Embedding | None = None,
    ) -> MatchResult:
        """Find at least the best `limit` items. With the query's `embedding`, search by meaning too."""
        db = self.db
        text_of = self.text_of
        query = parsed_query.query
        match_by_words = partial(
            Matcher._match_by_words,
            parsed_query=parsed_query,
            filters=filters,
            limit=limit,
            rescore=rescore,
            in_comments=in_comments,
        )
        result = match_by_words(self)
        if self.index_without_leads and not (self.excluded and self.excluded.all_totals):
            # A small home's statistics are those of its leads, which must not lower its own items.
            result = _merge_best_scores(
                result, match_by_words(replace(self, index=self.index_without_leads(), finds_leads=False))
            )
        hits = result.hits
        if embedding is not None:
            filters = replace(filters, leads=self.finds_leads)
            ranker = partial(
                self._make_ranker(), query, statistics=result.statistics, wanted=filters, limit=limit
            )
            hits = embedding.blend_hits(
                db,
                hits,
                query,
                result.statistics,
                filters,
                index=self.index,
                ranker=lambda scored: ranker(scored=scored),
                doubted=self.view.doubted_authors if self.view else frozenset(),
                limit=limit // 2 if rescore else limit,
            )
        hits = sorted(drop_original_files(db, hits, text_of), key=lambda hit: -hit.rank.score)
        return replace(result, hits=hits)

    def _match_by_words(
        self, parsed_query: ParsedQuery, filters: ItemFilter, limit: int, *, rescore: bool, in_comments: bool
    ) -> MatchResult:
        """Match by words alone. The hits are in no order."""
        db = self.db
        index = self.index
        text_of = self.text_of
        view = self.view
        query = parsed_query.query
        filters = replace(filters, leads=self.finds_leads)
        statistics = statistics_of(db, query, index, self.excluded)
        doubted = view.doubted_authors if view else frozenset()
        ranker = partial(self._make_ranker(), statistics=statistics, wanted=filters, limit=limit)
        query_ranker = partial(ranker, query)
        hits = query_ranker()
        compound_hits = {}
        comments: CommentsByItem = {}
        if rescore:
            hits = rescore_by_full_texts(
                db, hits, query, statistics, text_of=text_of, doubted=doubted, index=index
            )
        hits = add_split_compound_hits(
            db, hits, parsed_query.split_compounds, query, statistics, query_ranker
        )
        if widened_query := parsed_query.widened_query:
            compound_hits = find_compound_hits(
                db, index, hits, query, widened_query, query_ranker, text_of=text_of, limit=limit
            )
            hits = [*({hit.stored.rowid: hit for hit in hits} | compound_hits).values()]
        hits = WordOrderBooster(query, statistics).boost_hits(db, index, hits, text_of, ranker)
        if in_comments and view:
            hits, comments = merge_comment_matches(
                db,
                hits,
                query,
                statistics,
                filters,
                view,
                index=index,
                text_of=text_of,
                rank_weights=self.weights,
            )
        hits = boost_exact_codes(db, hits, query, text_of, ranker)
        return MatchResult(hits, statistics, compound_hits.keys(), comments)

    def _make_ranker(self) -> Callable[..., list[LocalHit]]:
        ranker = partial(
            search_index,
            self.db,
            index=self.index,
            text_of=self.text_of,
            rank_weights=self.weights,
            withheld=self.withheld,
        )
        if (view := self.view) is None:
            return partial(ranker, distances={})
        outsiders = OutsiderRanker(self.db, view, self.weights, self.finds_leads)
        return partial(
            ranker,
            distances=view.search_distances,
            weights=view.weights,
            colleagues=view.colleagues,
            outsiders=outsiders,
        )


def _merge_best_scores(with_leads: MatchResult, without_leads: MatchResult) -> MatchResult:
    """Merge two results, giving each item its better score.

    The scores are compared by relevance, as those of peers' hits are.
    """
    scale = sum(with_leads.statistics.weights()) / (sum(without_leads.statistics.weights()) or 1.0)
    hits = {hit.stored.rowid: hit for hit in with_leads.hits}
    for hit in without_leads.hits:
        scaled = hit.with_score(hit.rank.text * scale)
        other = hits.get(hit.stored.rowid)
        if other is None or scaled.rank.score > other.rank.score:
            hits[hit.stored.rowid] = scaled
    compound_docs = {*with_leads.compound_docs, *without_leads.compound_docs}
    return MatchResult(
        [*hits.values()],
        with_leads.statistics,
        compound_docs,
        {**without_leads.comments, **with_leads.comments},
    )


class MatcherFactory:
    """Factory of matchers, with their shared caches. `withheld` lists items whose texts never arrived."""

    def __init__(self, withheld: Callable[[], Mapping[int, Cid]] = lambda: NONE_WITHHELD) -> None:
        self._withheld = withheld
        self.catalogue = Catalogue()
        self.hidden_leads = HiddenLeadsCache(self.catalogue)
        self._compound_finder = CompoundFinder()
        self._exclusions = ExclusionCache(self.catalogue)

    def for_user(
        self,
        db: sqlite3.Connection,
        view: PeopleView,
        config: Config,
        text_of: TextLoader,
        *,
        leads: bool = False,
    ) -> Matcher:
        """Make a matcher for all the user's items, with or without `leads`. Trust and ratings count too."""
        index_without_leads = partial(self.hidden_leads.index_without_leads, db, view)
        excluded = self._exclusions.find_excluded(db, view.search_distances, withheld := self._withheld())
        return Matcher(
            db,
            ExtendedIndex(db, index_without_leads) if leads else index_without_leads(),
            text_of,
            self._compound_finder,
            withheld,
            view,
            config.rank_weights,
            config.lang,
            excluded,
            finds_leads=leads,
            index_without_leads=index_without_leads if leads else None,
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
            self._withheld(),
            finds_leads=leads,
        )
