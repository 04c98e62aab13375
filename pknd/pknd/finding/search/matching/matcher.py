"""Matcher shared by the user's queries, answers to peers, `who` and saved searches (SPEC, Search).

`MatcherFactory` makes a `Matcher` for one reader. The matcher parses a query, matches it by words, and then
adds the hits by meaning.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.search.query import Query
from pkn_protocol.search.rank import Weights
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.trust.colleagues import NO_COLLEAGUES
from pkn_protocol.values import value_class
from pknd.finding.search.matching.command_options import find_option_hits
from pknd.finding.search.matching.comments import CommentsByItem, merge_comment_matches
from pknd.finding.search.matching.compound_parts import CompoundFinder, find_compound_hits
from pknd.finding.search.matching.compounds import add_split_compound_hits
from pknd.finding.search.matching.embedding import Embedding
from pknd.finding.search.matching.full_texts import rescore_by_full_texts
from pknd.finding.search.matching.leads import HiddenLeadsCache
from pknd.finding.search.matching.local import NONE_WITHHELD, LocalHit, Ranker, search_index, statistics_of
from pknd.finding.search.matching.originals import drop_original_files
from pknd.finding.search.matching.outsiders import OutsiderRanker
from pknd.finding.search.matching.query_parsing import ParsedQuery, parse_and_expand
from pknd.finding.search.matching.strangers import ExcludedDocuments, ExclusionCache
from pknd.finding.search.matching.texts import TextLoader
from pknd.finding.search.matching.typed_order import WordOrderBooster
from pknd.finding.search.matching.typed_spelling import MAX_EXAMINED_MATCHES, SpellingCheck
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
_TEXT_ONLY_RANK_WEIGHTS = Weights({None: 1.0}, claim=1.0, ratings=0.0, age_share=0.0)


@value_class
class MatchResult:
    """Hits of a query, best first. Documents in `compound_docs` have a query word only inside a compound."""

    hits: Sequence[LocalHit]
    statistics: Statistics
    compound_docs: Collection[int]
    comments: CommentsByItem
    spelling_check: SpellingCheck


@value_class
class Matcher:
    """Search engine over one snapshot of the index. Without a `view` of people it ranks by text alone."""

    db: sqlite3.Connection
    index: IndexReader
    text_of: TextLoader
    compound_finder: CompoundFinder
    withheld: Mapping[int, Cid]
    view: PeopleView | None = None
    weights: Weights = _TEXT_ONLY_RANK_WEIGHTS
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
        is_unfiltered = replace(filters, now=0, only_author_tags=False) == ItemFilter()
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
        embedding: Embedding | None = None,
    ) -> MatchResult:
        """Find at least the best `limit` items. With the query's `embedding`, search by meaning too."""
        result = self._match_by_words(parsed_query, filters, limit, rescore=rescore, in_comments=in_comments)
        if self.index_without_leads and not (self.excluded and self.excluded.all_totals):
            # A small home's statistics are those of its leads, which must not lower its own items.
            matcher_without_leads = replace(self, index=self.index_without_leads(), finds_leads=False)
            result_without_leads = matcher_without_leads._match_by_words(
                parsed_query, filters, limit, rescore=rescore, in_comments=in_comments
            )
            result = _merge_best_scores(result, result_without_leads)
        hits = result.hits
        if embedding is not None:
            query = parsed_query.query
            hits = self._blend_with_meaning(embedding, result, query, filters, limit, rescore=rescore)
        hits = drop_original_files(self.db, hits, self.text_of)
        return replace(result, hits=sorted(hits, key=lambda hit: -hit.rank.score))

    def _match_by_words(
        self, parsed_query: ParsedQuery, filters: ItemFilter, limit: int, *, rescore: bool, in_comments: bool
    ) -> MatchResult:
        """Match by words alone. The hits are in no order."""
        db = self.db
        index = self.index
        text_of = self.text_of
        query = parsed_query.query
        filters = replace(filters, leads=self.finds_leads)
        statistics = statistics_of(db, query, index, self.excluded)
        ranker = self._make_ranker(statistics, filters, limit)

        def rescored(hits: list[LocalHit]) -> list[LocalHit]:
            if not rescore:
                return hits
            return rescore_by_full_texts(
                db, hits, query, statistics, text_of=text_of, doubted=self._doubted_authors(), index=index
            )

        hits = rescored(ranker(query))
        spelling_check = SpellingCheck(query, statistics, text_of)
        wide_ranker = self._make_ranker(statistics, filters, MAX_EXAMINED_MATCHES)
        hits = spelling_check.add_displaced_hits(db, hits, wide_ranker, limit)
        hits += find_option_hits(db, index, query, statistics, ranker, text_of, rescored)
        hits = add_split_compound_hits(db, hits, parsed_query.split_compounds, query, statistics, ranker)
        hits, compound_docs = self._add_compound_hits(hits, parsed_query, ranker, limit)
        hits = WordOrderBooster(query, statistics).boost_hits(db, index, hits, text_of, ranker)
        hits = spelling_check.demote_other_spellings(db, hits)
        comments: CommentsByItem = {}
        if in_comments:
            hits, comments = self._add_comment_hits(hits, query, statistics, filters)
        hits = boost_exact_codes(db, hits, query, text_of, ranker, comments)
        return MatchResult(hits, statistics, compound_docs, comments, spelling_check)

    def _add_compound_hits(
        self, hits: list[LocalHit], parsed_query: ParsedQuery, ranker: Ranker, limit: int
    ) -> tuple[list[LocalHit], Collection[int]]:
        """Add the hits that have a query word only inside a compound. Also return their document numbers."""
        widened_query = parsed_query.widened_query
        if not widened_query:
            return hits, ()
        compound_hits = find_compound_hits(
            self.db,
            self.index,
            hits,
            parsed_query.query,
            widened_query,
            ranker,
            text_of=self.text_of,
            limit=limit,
        )
        hits_by_doc = {hit.stored.rowid: hit for hit in hits}
        hits_by_doc.update(compound_hits)
        return list(hits_by_doc.values()), compound_hits.keys()

    def _add_comment_hits(
        self, hits: list[LocalHit], query: Query, statistics: Statistics, filters: ItemFilter
    ) -> tuple[list[LocalHit], CommentsByItem]:
        """Add the items whose comments match. Also return these comments."""
        if not self.view:
            return hits, {}
        return merge_comment_matches(
            self.db,
            hits,
            query,
            statistics,
            filters,
            self.view,
            index=self.index,
            text_of=self.text_of,
            rank_weights=self.weights,
        )

    def _blend_with_meaning(
        self,
        embedding: Embedding,
        by_words: MatchResult,
        query: Query,
        filters: ItemFilter,
        limit: int,
        *,
        rescore: bool,
    ) -> list[LocalHit]:
        """Add the items nearest in meaning to the hits `by_words`, and rank all by both scores."""
        filters = replace(filters, leads=self.finds_leads)
        ranker = self._make_ranker(by_words.statistics, filters, limit)
        return embedding.blend_hits(
            self.db,
            by_words.hits,
            query,
            by_words.statistics,
            filters,
            index=self.index,
            ranker=lambda scored: ranker(query, scored=scored),
            doubted=self._doubted_authors(),
            limit=limit // 2 if rescore else limit,
        )

    def _make_ranker(self, statistics: Statistics, filters: ItemFilter, limit: int) -> Ranker:
        view = self.view
        outsider_ranker = OutsiderRanker(self.db, view, self.weights, self.finds_leads) if view else None

        def rank(
            query: Query,
            *,
            scored: Iterable[tuple[int, float]] | None = None,
            text_of: TextLoader | None = None,
        ) -> list[LocalHit]:
            return search_index(
                self.db,
                query,
                statistics,
                filters,
                limit=limit,
                text_of=text_of or self.text_of,
                distances=view.search_distances if view else {},
                weights=view.weights if view else None,
                colleagues=view.colleagues if view else NO_COLLEAGUES,
                index=self.index,
                rank_weights=self.weights,
                withheld=self.withheld,
                scored=scored,
                outsiders=outsider_ranker,
            )

        return rank

    def _doubted_authors(self) -> frozenset[AuthorId]:
        return self.view.doubted_authors if self.view else frozenset()


class MatcherFactory:
    """Factory of matchers, with their shared caches. `withheld` lists items whose texts never arrived."""

    def __init__(self, withheld: Callable[[], Mapping[int, Cid]] = lambda: NONE_WITHHELD) -> None:
        self._get_withheld_records = withheld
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
    ) -> Matcher:
        """Make a matcher for all the user's items, with or without `leads`. Trust and ratings count too."""
        index_without_leads = partial(self.hidden_leads.index_without_leads, db, view)
        withheld = self._get_withheld_records()
        excluded = self._exclusion_cache.find_excluded(db, view.search_distances, withheld)
        index = ExtendedIndex(db, index_without_leads) if leads else index_without_leads()
        return Matcher(
            db,
            index,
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
            self._get_withheld_records(),
            finds_leads=leads,
        )


def _merge_best_scores(with_leads: MatchResult, without_leads: MatchResult) -> MatchResult:
    """Merge two results, giving each item its better score.

    The scores are compared by relevance, as those of peers' hits are.
    """
    scale = sum(with_leads.statistics.weights()) / (sum(without_leads.statistics.weights()) or 1.0)
    hits = {hit.stored.rowid: hit for hit in with_leads.hits}
    for hit in without_leads.hits:
        scaled_hit = hit.with_score(hit.rank.text * scale)
        other = hits.get(hit.stored.rowid)
        if other is None or scaled_hit.rank.score > other.rank.score:
            hits[hit.stored.rowid] = scaled_hit
    compound_docs = {*with_leads.compound_docs, *without_leads.compound_docs}
    return MatchResult(
        [*hits.values()],
        with_leads.statistics,
        compound_docs,
        {**without_leads.comments, **with_leads.comments},
        with_leads.spelling_check,
    )
