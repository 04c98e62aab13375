"""Interface through which matching uses search by meaning, which is optional and builds on matching."""

import sqlite3
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Protocol

from pkn_protocol.search.passages import Passage
from pkn_protocol.search.query import Query
from pkn_protocol.search.scoring import Statistics
from pknd.search.matching.hits import AnyHit
from pknd.search.matching.reading.texts import TextLoader
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.scores import RankedMatches
from pknd.storage.store.records.lookup import AnyRecord, ItemFilter


class Embedding(Protocol):
    """Embedding of one query. `meaning.ranking.QueryEmbedding` implements it."""

    def begin_search(self, db: sqlite3.Connection, docs: Collection[int], statistics: Statistics) -> None:
        """Forget any earlier search. `docs` are the hits by words."""

    def find_nearest(
        self, db: sqlite3.Connection, matches: RankedMatches, filters: ItemFilter, limit: int
    ) -> dict[int, float]:
        """Return the documents nearest in meaning that qualify as hits, each with its keyword score."""

    def blend_scores(
        self, db: sqlite3.Connection, hits: Sequence[AnyHit], is_pasted: Callable[[], bool]
    ) -> list[float]:
        """Combine each hit's keyword score with its score for meaning, unless the query `is_pasted`."""

    def restrict(self, db: sqlite3.Connection, visible: IndexReader) -> None:
        """Behave from now on as if only the documents of a view had vectors."""

    def cosines(self, db: sqlite3.Connection, docs: Collection[int]) -> Mapping[int, float]:
        """Return the query's cosine similarity to the nearest documents, and to `docs` with vectors."""

    def quote_nearest(
        self, db: sqlite3.Connection, version: AnyRecord, query: Query, text_of: TextLoader, max_chars: int
    ) -> Passage | None:
        """Quote the passage that is nearest in meaning, for a text without a word of the query."""
