"""Ranking by meaning for one query: extra hits, blended scores, and the best matching sentences."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from statistics import fmean

import numpy as np

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item
from pkn_protocol.search.meaning import (
    KEYWORD_WEIGHT,
    QUESTION_WEIGHT,
    SURE_PLACE,
    Blend,
    is_question,
)
from pkn_protocol.search.passages import Passage
from pkn_protocol.search.query import Query
from pkn_protocol.search.rank import Rank
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.values import value_class
from pknd.finding.search.matching.hits import LocalHit
from pknd.finding.search.matching.reading.texts import TextLoader
from pknd.finding.search.matching.views.filtering import filter_documents
from pknd.finding.search.meaning.vectors import Floats, VectorIndex, sentence_dtype
from pknd.finding.search.passages.item_passages import add_section_name, with_further
from pknd.finding.search.passages.plain_passages import passage_at
from pknd.storage.store.index import embeddings
from pknd.storage.store.index.scores import RankedMatches
from pknd.storage.store.records.lookup import ItemFilter, StoredRecord

Ranker = Callable[[Sequence[tuple[int, float]]], list[LocalHit]]
"""Function that turns (document, keyword score) pairs into hits.

It checks the query's quoted phrases, and includes the trust in each author in the rank.
"""
_MIN_FRACTION_WITH_VECTORS = 0.9
_TIE_BREAK_FACTOR = 1.0001
_MIN_COSINE = -1.0
_MIN_QUESTION_WORD_FRACTION = 2 / 3
"""Share of a question's words that a passage must contain to count as an answer to the question."""


@value_class
class Calibration:
    """Measurements of an embedding model, used to tell real matches from chance similarity."""

    nonsense_vector: Floats
    """Mean vector of some nonsense texts. A hit should be more similar to the query than this vector is."""
    min_cosine: float
    """Minimum cosine similarity for a hit that has no word of the query."""
    multilingual: bool


class QueryEmbedding:
    """Embedding of a search query, with methods that rank hits by their similarity to the query.

    `text` is the query's text. It is None in a search for items similar to a given item.
    """

    def __init__(
        self, text: str | None, vector: Floats, index: VectorIndex, calibration: Calibration
    ) -> None:
        self._vector = vector
        self.index = index
        self.is_long = text is None or is_question(text)
        """Whether the query is a question or a whole item, rather than a few keywords."""
        self._may_be_other_language = calibration.multilingual and text is not None and self.is_long
        self._min_cosine = max(calibration.min_cosine, float(vector @ calibration.nonsense_vector))
        self._score_blend: Blend | None = None
        self._indexed_query_word_fraction = 1.0
        self._cosines: dict[int, float] = {}
        self._remote_cosines: dict[Cid, float] = {}
        self._keyword_scores: dict[tuple[Cid, float], float] = {}
        """The original keyword score of each hit, by (record id, blended score).

        The blended score is part of the key because several peers may give the same hit different scores.
        """
        self.score_parts: dict[Cid, tuple[float, float]] = {}
        """The (keyword score, meaning score) of each hit, by record id."""

    def blend_hits(
        self,
        db: sqlite3.Connection,
        hits: Sequence[LocalHit],
        query: Query,
        statistics: Statistics,
        filters: ItemFilter,
        *,
        matches: RankedMatches,
        ranker: Ranker,
        doubted: Collection[AuthorId],
        limit: int,
    ) -> list[LocalHit]:
        """Add items that are near in meaning to the keyword `hits`, and rank all by keywords and meaning.

        At most `limit` items are added.

        `doubted` are the authors who published a false sketch (list of a text's words). Their items are not
        added, since their excerpts may be false too.
        """
        self._cosines = {}
        self.score_parts = {}
        self._score_blend = None
        keyword_docs = {hit.stored.rowid for hit in hits}
        nearest = self._find_nearest(db, matches, filters, limit)
        added = ranker(
            sorted((pair for pair in nearest if pair[0] not in keyword_docs), key=lambda pair: -pair[1])
        )
        hits = [*hits, *(hit for hit in added if hit.confirmed and hit.stored.record.author not in doubted)]
        self._cache_cosines(db, keyword_docs)
        if self._may_be_other_language:
            self._indexed_query_word_fraction = max(1, sum(map(bool, statistics.frequencies))) / len(
                query.terms
            )
        coverage = (1 + len(keyword_docs & self._cosines.keys())) / (1 + len(keyword_docs))
        return self._rank_by_blended_score(db, hits, coverage, float(self._vector @ self.index.mean()))

    def has_vector(self, stored: StoredRecord) -> bool:
        """Tell whether a hit has stored vectors that have been compared with the query."""
        return stored.rowid in self._cosines

    def blend_with_far_hits(
        self, db: sqlite3.Connection, hits: Sequence[LocalHit], far_vectors: Mapping[Cid, Floats | None]
    ) -> list[LocalHit]:
        """Rank all hits again, now that the vectors of the remote hits (`far_vectors`) are known.

        A remote hit whose vector is None gets no score for meaning.
        """
        cosines = {
            cid: float(vector @ self._vector) for cid, vector in far_vectors.items() if vector is not None
        }
        self._remote_cosines = dict.fromkeys(far_vectors, _MIN_COSINE) | cosines
        keyword_hits = [
            hit.with_score(self._keyword_scores.get((hit.stored.record.id, hit.rank.text), hit.rank.text))
            for hit in hits
        ]
        coverage = (1 + sum(self._cosine(hit.stored) is not None for hit in hits)) / (1 + len(hits))
        # The user's own texts may be few, or on other subjects than all these hits.
        mean = max(fmean(cosines.values()), float(self._vector @ self.index.mean()))
        return self._rank_by_blended_score(db, keyword_hits, coverage, mean)

    def _rank_by_blended_score(
        self, db: sqlite3.Connection, hits: Sequence[LocalHit], coverage: float, mean_cosine: float
    ) -> list[LocalHit]:
        """Set the weights of keyword score and meaning score, and rank `hits` by the weighted sum.

        `coverage` is the share of the hits that have vectors.
        """
        cosines = [cosine for hit in hits if (cosine := self._cosine(hit.stored)) is not None]
        if not cosines:
            return [*hits]
        self._score_blend = Blend(
            # Meaning orders two hits only if both have vectors. While many lack them, it only adds noise.
            (QUESTION_WEIGHT if self.is_long else KEYWORD_WEIGHT) * coverage**2,
            # Not the greatest text score, which a stranger's list of words could set.
            max(hits, key=lambda hit: hit.rank.own_score).rank.text or 1.0,
            # In a home about one subject, an item below the mean may still answer.
            min(mean_cosine, self._min_cosine),
            max(cosines),
            self._indexed_query_word_fraction,
        )
        ranked = [replace(hit, rank=self._blend_rank(db, hit.stored, hit.rank)) for hit in hits]
        if self.is_long and coverage >= _MIN_FRACTION_WITH_VECTORS and max(cosines) >= self._min_cosine:
            self._boost_nearest(ranked)
        return sorted(ranked, key=lambda hit: -hit.rank.score)

    def blend_score(self, db: sqlite3.Connection, stored: StoredRecord, keyword_score: float) -> float:
        """Combine an item's keyword score with its score for meaning. Call `blend_hits` first."""
        if self._score_blend is None:
            return keyword_score
        if stored.rowid:
            self._cache_cosines(db, [stored.rowid])
        self.score_parts[stored.record.id] = parts = self._score_blend.parts(
            keyword_score, self._cosine(stored)
        )
        self._keyword_scores[stored.record.id, sum(parts)] = keyword_score
        return sum(parts)

    def cosines(self, db: sqlite3.Connection, docs: Collection[int]) -> Mapping[int, float]:
        """Return the cosine similarities between the query and some documents, by document number.

        The result covers the query's nearest neighbours, and those of `docs` that have vectors.
        """
        self._cache_cosines(db, {*docs, *next(self.index.nearest(db, self._vector))})
        return self._cosines

    def is_found_by_meaning_only(self, cid: Cid) -> bool:
        return cid in self.score_parts and not self.score_parts[cid][0]

    def explain_score(self, cid: Cid) -> Mapping[str, float] | None:
        return (
            dict(zip(("words", "meaning"), self.score_parts[cid], strict=True))
            if cid in self.score_parts
            else None
        )

    def choose_passage(
        self,
        db: sqlite3.Connection,
        stored: StoredRecord,
        query: Query,
        keyword_passage: Passage | None,
        text_of: TextLoader,
    ) -> Passage | None:
        """Choose the passage to show for a hit: the one nearest in meaning, or `keyword_passage`.

        `keyword_passage` is chosen if the query is short or has a quoted phrase. It is also chosen if it
        contains most of the query's words.
        """
        if keyword_passage is not None:
            marked = {keyword_passage.text[start:end].casefold() for start, end in keyword_passage.marks}
            if (
                query.phrases
                or not self.is_long
                or len(marked) >= _MIN_QUESTION_WORD_FRACTION * len(query.terms)
            ):
                return keyword_passage
        item = stored.record.body
        start = self._offset_of_best_sentence(db, stored.rowid)
        if start is None or not isinstance(item, Item) or (text := text_of(db, stored)) is None:
            return keyword_passage
        passage = passage_at(text, start, item, query)
        if passage is None:
            return keyword_passage
        return with_further(add_section_name(db, stored, passage, text, item), keyword_passage)

    def _offset_of_best_sentence(self, db: sqlite3.Connection, doc: int) -> int | None:
        """Find the sentence of a document that is nearest in meaning to the query.

        Only the passage nearest in meaning is searched. Return the sentence's offset in the text.
        """
        vectors = self.index.load_vectors(db, [doc]).get(doc)
        width = self.index.width
        if vectors is None or len(vectors) < 2:
            return None
        rows = np.frombuffer(embeddings.sentences_of(db, doc), sentence_dtype(width))
        rows = rows[rows["vector"] == 1 + np.argmax(vectors[1:] @ self._vector)]
        best = np.argmax(np.unpackbits(rows["signs"], axis=1, count=width) @ self._vector)
        return int(rows["start"][best])

    def _boost_nearest(self, hits: list[LocalHit]) -> None:
        """Raise the text score of the hit nearest in meaning, so that it ranks third (`SURE_PLACE`).

        The hit can still rank lower if the user has little trust in its author.
        """
        hits.sort(key=lambda hit: -hit.rank.score)
        position = max(range(len(hits)), key=lambda at: self._cosine(hits[at].stored) or _MIN_COSINE)
        if position >= SURE_PLACE:
            hit, (above, below) = hits[position], hits[SURE_PLACE - 2 : SURE_PLACE]
            text_score = max(hit.rank.text, (above.rank.text + below.rank.text) / 2 * _TIE_BREAK_FACTOR)
            cid = hit.stored.record.id
            keyword_score, _ = self.score_parts[cid]
            self.score_parts[cid] = keyword_score, text_score - keyword_score
            self._keyword_scores[cid, text_score] = self._keyword_scores[cid, hit.rank.text]
            hits[position] = replace(hit, rank=hit.rank.with_text(text_score))

    def _cosine(self, stored: StoredRecord) -> float | None:
        return self._cosines.get(stored.rowid, self._remote_cosines.get(stored.record.id))

    def _blend_rank(self, db: sqlite3.Connection, stored: StoredRecord, rank: Rank) -> Rank:
        return rank.with_text(self.blend_score(db, stored, rank.text))

    def _find_nearest(
        self, db: sqlite3.Connection, matches: RankedMatches, filters: ItemFilter, limit: int
    ) -> list[tuple[int, float]]:
        """Return the documents nearest in meaning that qualify as hits, each with its keyword score."""
        candidates: dict[int, float] = {}
        for docs in self.index.nearest(db, self._vector):
            keyword_scores = matches.scores_of(filter_documents(db, docs, filters))
            self._cache_cosines(db, keyword_scores)
            candidates |= {doc: score for doc, score in keyword_scores.items() if doc in self._cosines}
            if len(candidates) >= limit:
                break
        nearest = sorted(candidates.items(), key=lambda pair: -self._cosines[pair[0]])[:limit]
        return [(doc, score) for doc, score in nearest if score or self._cosines[doc] >= self._min_cosine]

    def _cache_cosines(self, db: sqlite3.Connection, docs: Collection[int]) -> None:
        """Cache each document's highest cosine similarity to the query. Skip documents without vectors."""
        if new := [doc for doc in docs if doc not in self._cosines]:
            for doc, vectors in self.index.load_vectors(db, new).items():
                self._cosines[doc] = max((vectors @ self._vector).tolist())
