"""The inputs of the signals: `Scoring` for any hit, `IndexSearch` for local ones, `Receipt` for a peer's."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from functools import cached_property

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record
from pkn_protocol.search.query import Query
from pkn_protocol.search.rank import Weights
from pkn_protocol.search.scoring import Statistics
from pknd.finding.search.matching.hits import LocalHit
from pknd.finding.search.matching.judging.comments import CommentsByItem
from pknd.finding.search.matching.judging.coverage import CoverageCheck
from pknd.finding.search.matching.judging.embedding import Embedding
from pknd.finding.search.matching.judging.ratings import Ratings
from pknd.finding.search.matching.judging.typed_order import WordOrderBooster
from pknd.finding.search.matching.judging.typed_spelling import SpellingCheck
from pknd.finding.search.matching.parsing.query_parsing import ParsedQuery
from pknd.finding.search.matching.reading.full_texts import ScannedText
from pknd.finding.search.matching.reading.texts import TextLoader
from pknd.finding.search.matching.sources.local import Ranker
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.scores import RankedMatches
from pknd.storage.store.records.lookup import ItemFilter


@dataclass
class Scoring:
    """One query, as the signals need it to score a hit. It lasts until the last peer has answered."""

    parsed_query: ParsedQuery
    statistics: Statistics
    text_of: TextLoader
    embedding: Embedding | None = None
    doubted: frozenset[AuthorId] = frozenset()
    """The authors who have published a false sketch."""
    hides_private: bool = False
    scanned: dict[Cid, ScannedText] = field(default_factory=dict, kw_only=True)
    """What the rescored texts have of the query, so that no later step reads their vectors again."""
    part_gains: dict[Cid, float] = field(default_factory=dict)
    """A result: the hits that are scored by their best parts, each with the amount that this has added."""

    @property
    def query(self) -> Query:
        return self.parsed_query.query

    def is_hidden(self, record: Record) -> bool:
        """Tell whether the client will drop a hit, which must therefore move no other."""
        return self.hides_private and record.audience == PRIVATE

    @cached_property
    def coverage(self) -> CoverageCheck:
        parsed_query = self.parsed_query
        return CoverageCheck(
            self.query,
            self.statistics,
            self.text_of,
            doubted=self.doubted,
            widened_query=parsed_query.widened_query,
            split_compounds=parsed_query.split_compounds,
            scanned=self.scanned,
        )

    @cached_property
    def word_order(self) -> WordOrderBooster:
        return WordOrderBooster(self.query, self.statistics)

    @cached_property
    def spelling(self) -> SpellingCheck:
        return SpellingCheck(self.query, self.statistics, self.text_of, self.scanned)


@dataclass(kw_only=True)
class IndexSearch:
    """One search in one snapshot of the index, from which a signal can take further hits."""

    db: sqlite3.Connection
    index: IndexReader
    scoring: Scoring
    filters: ItemFilter
    limit: int
    ranker_for: Callable[[int], Ranker]
    """Function that makes a ranker which returns at most so many hits."""
    view: PeopleView | None
    weights: Weights
    rescore: bool
    """Whether the best hits are scored again by their texts."""
    in_comments: bool
    favours_solved: bool
    without_leads: IndexSearch | None = None
    """The same search without the items of leads, if these would distort the statistics."""
    compound_docs: set[int] = field(default_factory=set)
    """A result: the documents that have a query word only inside a compound."""
    comments: CommentsByItem = field(default_factory=dict)
    """A result: the matching comments."""
    solved: set[Cid] = field(default_factory=set)
    """A result: the matching questions that are solved, by item."""

    @cached_property
    def ranker(self) -> Ranker:
        return self.ranker_for(self.limit)

    @cached_property
    def matches(self) -> RankedMatches:
        return RankedMatches(self.db, self.scoring.query, self.scoring.statistics, self.index)

    def rank(self, scored: Iterable[tuple[int, float]]) -> list[LocalHit]:
        """Turn (document, text score) pairs into hits, and return the best that pass the filters."""
        return self.ranker(self.scoring.query, scored=scored)


@dataclass(kw_only=True)
class Receipt:
    """The circumstances in which one hit has come from `peer`."""

    db: sqlite3.Connection
    scoring: Scoring
    view: PeopleView
    weights: Weights
    ratings: Ratings
    now: int
    peer: AuthorId
    supplier: AuthorId | None
    """The nearest person who has sent the hit in this query."""
    is_claimed: bool
    """Whether the hit begins with the score that the peer claims."""
    is_withheld: bool
    is_solved: bool
