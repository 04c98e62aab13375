"""Interface through which matching uses search by meaning, which is optional and builds on matching."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Protocol

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.search.passages import Passage
from pkn_protocol.search.query import Query
from pkn_protocol.search.scoring import Statistics
from pknd.finding.search.matching.hits import LocalHit
from pknd.finding.search.matching.reading.texts import TextLoader
from pknd.storage.store.index.scores import RankedMatches
from pknd.storage.store.records.lookup import ItemFilter, StoredRecord


class Embedding(Protocol):
    """Embedding of one query. `meaning.ranking.QueryEmbedding` implements it."""

    def blend_hits(
        self,
        db: sqlite3.Connection,
        hits: Sequence[LocalHit],
        query: Query,
        statistics: Statistics,
        filters: ItemFilter,
        *,
        matches: RankedMatches,
        ranker: Callable[[Sequence[tuple[int, float]]], list[LocalHit]],
        doubted: Collection[AuthorId],
        limit: int,
    ) -> list[LocalHit]:
        """Extend the keyword `hits` by the items nearest in meaning, and rank all by both scores."""

    def blend_score(self, db: sqlite3.Connection, stored: StoredRecord, keyword_score: float) -> float:
        """Combine an item's keyword score with its score for meaning. Call `blend_hits` first."""

    def cosines(self, db: sqlite3.Connection, docs: Collection[int]) -> Mapping[int, float]:
        """Return the query's cosine similarity to the nearest documents, and to `docs` with vectors."""

    def choose_passage(
        self,
        db: sqlite3.Connection,
        stored: StoredRecord,
        query: Query,
        keyword_passage: Passage | None,
        text_of: TextLoader,
    ) -> Passage | None:
        """Choose the passage to show for a hit: the one nearest in meaning, or `keyword_passage`."""
