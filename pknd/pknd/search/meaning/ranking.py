"""Ranking by meaning for one query: extra hits, blended scores, and the nearest passages."""

import sqlite3
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from statistics import fmean

import numpy as np

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.search.meaning import (
    SURE_PLACE,
    Blend,
    are_short,
    is_question,
    weight_of_meaning,
)
from pkn_protocol.search.passages import Passage
from pkn_protocol.search.query import Query
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.search.weights import KEYWORD_WEIGHT, QUESTION_WEIGHT, SHORT_TEXTS_WEIGHT
from pkn_protocol.values import value_class
from pknd.search.matching.hits import MEANING, AnyHit
from pknd.search.matching.reading.texts import TextLoader
from pknd.search.matching.views.filtering import filter_documents
from pknd.search.meaning.vectors import Floats, VectorIndex, unpack_offsets
from pknd.search.passages.item_passages import passage_at
from pknd.storage.store.index import embeddings
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.scores import RankedMatches
from pknd.storage.store.records.lookup import AnyRecord, ItemFilter

_MIN_FRACTION_WITH_VECTORS = 0.9
_TIE_BREAK_FACTOR = 1.0001
_MIN_COSINE = -1.0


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
        self._is_question = text is not None and self.is_long
        self._may_be_other_language = calibration.multilingual and self._is_question
        self._min_cosine = max(calibration.min_cosine, float(vector @ calibration.nonsense_vector))
        self._score_blend: Blend | None = None
        self._indexed_query_word_fraction = 1.0
        self._cosines: dict[int, float] = {}
        self._remote_cosines: dict[Cid, float] = {}
        self._new_scale: tuple[float, float] | None = None
        """The share of hits with vectors and the mean cosine, by which the next hits set the blend."""
        self.score_parts: dict[Cid, tuple[float, float]] = {}
        """The (keyword score, meaning score) of each hit, by record id."""

    def begin_search(self, db: sqlite3.Connection, docs: Collection[int], statistics: Statistics) -> None:
        """Forget any earlier search. `docs` are the hits by words."""
        self._cosines = {}
        self.score_parts = {}
        self._score_blend = None
        self._cache_cosines(db, docs)
        if self._may_be_other_language:
            frequencies = statistics.frequencies
            self._indexed_query_word_fraction = max(1, sum(map(bool, frequencies))) / len(frequencies)
        coverage = (1 + len(self._cosines)) / (1 + len(docs))
        self._new_scale = coverage, float(self._vector @ self.index.mean())

    def add_far_vectors(self, hits: Sequence[AnyHit], far_vectors: Mapping[Cid, Floats | None]) -> None:
        """Take the vectors of remote hits, before all `hits` are blended again. None earns no meaning."""
        cosines = {
            cid: float(vector @ self._vector) for cid, vector in far_vectors.items() if vector is not None
        }
        self._remote_cosines = dict.fromkeys(far_vectors, _MIN_COSINE) | cosines
        coverage = (1 + sum(self._cosine(hit.version) is not None for hit in hits)) / (1 + len(hits))
        # The user's own texts may be few, or on other subjects than all these hits.
        self._new_scale = coverage, max(fmean(cosines.values()), float(self._vector @ self.index.mean()))

    def blend_scores(
        self, db: sqlite3.Connection, hits: Sequence[AnyHit], is_pasted: Callable[[], bool]
    ) -> list[float]:
        """Combine each hit's keyword score with its score for meaning, unless the query `is_pasted`."""
        self._cache_cosines(db, [hit.version.rowid for hit in hits if hit.version.rowid])
        hits = [hit.with_score(hit.rank.text_without(MEANING)) for hit in hits]
        is_nearest_sure = False
        if self._new_scale and self._is_question and is_pasted():
            self._score_blend = None
            self.score_parts = {}
        elif self._new_scale:
            is_nearest_sure = self._set_blend(hits, *self._new_scale)
        self._new_scale = None
        if self._score_blend is None:
            return [hit.rank.text for hit in hits]
        all_parts = [self._score_blend.parts(hit.rank.text, self._cosine(hit.version)) for hit in hits]
        scores = [sum(parts) for parts in all_parts]
        if is_nearest_sure:
            self._lift_nearest(hits, scores)
        for hit, score, (keyword_part, _) in zip(hits, scores, all_parts, strict=True):
            self.score_parts[hit.version.record.id] = keyword_part, score - keyword_part
        return scores

    def _set_blend(self, hits: Sequence[AnyHit], coverage: float, mean_cosine: float) -> bool:
        """Set the weights of keywords and meaning. Tell whether the nearest hit has earned `SURE_PLACE`."""
        cosines = [cosine for hit in hits if (cosine := self._cosine(hit.version)) is not None]
        if not cosines:
            return False
        blend = Blend(
            weight_of_meaning(QUESTION_WEIGHT if self.is_long else KEYWORD_WEIGHT, coverage),
            # Not the greatest text score, which a stranger's list of words could set.
            max(hits, key=lambda hit: hit.rank.own_score).rank.text or 1.0,
            # In a home about one subject, an item below the mean may still answer.
            min(mean_cosine, self._min_cosine),
            max(cosines),
            self._indexed_query_word_fraction,
        )
        if self._is_question and are_short(self._list_sizes(hits, blend)):
            blend = replace(blend, weight=weight_of_meaning(SHORT_TEXTS_WEIGHT, coverage))
        self._score_blend = blend
        return self.is_long and coverage >= _MIN_FRACTION_WITH_VECTORS and max(cosines) >= self._min_cosine

    def _list_sizes(self, hits: Sequence[AnyHit], blend: Blend) -> list[int]:
        """List the sizes of the hits' contents, in the order that a blend gives them."""

        def blended_score(hit: AnyHit) -> float:
            return hit.rank.with_text(sum(blend.parts(hit.rank.text, self._cosine(hit.version)))).score

        payloads = (
            body_of(hit.version.record).payload for hit in sorted(hits, key=blended_score, reverse=True)
        )
        return [payload.size if payload else 0 for payload in payloads]

    def _lift_nearest(self, hits: Sequence[AnyHit], scores: list[float]) -> None:
        """Raise the score of the hit nearest in meaning to `SURE_PLACE`. Little trust can still lower it."""
        order = sorted(range(len(hits)), key=lambda at: -hits[at].rank.with_text(scores[at]).score)
        nearest = max(order, key=lambda at: self._cosine(hits[at].version) or _MIN_COSINE)
        if order.index(nearest) >= SURE_PLACE:
            above, below = order[SURE_PLACE - 2 : SURE_PLACE]
            scores[nearest] = max(scores[nearest], (scores[above] + scores[below]) / 2 * _TIE_BREAK_FACTOR)

    def has_vector(self, version: AnyRecord) -> bool:
        """Tell whether a hit has stored vectors that have been compared with the query."""
        return version.rowid in self._cosines

    def restrict(self, db: sqlite3.Connection, visible: IndexReader) -> None:
        self.index = self.index.restricted_to(db, visible)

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

    def quote_nearest(
        self, db: sqlite3.Connection, version: AnyRecord, query: Query, text_of: TextLoader, max_chars: int
    ) -> Passage | None:
        """Quote the passage that is nearest in meaning, for a text without a word of the query."""
        doc = version.rowid
        if not doc:
            return None
        vectors = self.index.load_vectors(db, [doc]).get(doc)
        if vectors is None or len(vectors) < 2 or (text := text_of(db, version)).is_missing:
            return None
        offsets = unpack_offsets(embeddings.passages_of(db, doc), len(vectors) - 1, self.index.width)
        return passage_at(db, version, text, offsets[np.argmax(vectors[1:] @ self._vector)], query, max_chars)

    def _cosine(self, version: AnyRecord) -> float | None:
        remote_cosine = self._remote_cosines.get(version.record.id)
        return self._cosines.get(version.rowid, remote_cosine) if version.rowid else remote_cosine

    def find_nearest(
        self, db: sqlite3.Connection, matches: RankedMatches, filters: ItemFilter, limit: int
    ) -> dict[int, float]:
        """Return the documents nearest in meaning that qualify as hits, each with its keyword score."""
        candidates: dict[int, float] = {}
        for docs in self.index.nearest(db, self._vector):
            keyword_scores = matches.scores_of(filter_documents(db, docs, filters))
            self._cache_cosines(db, keyword_scores)
            candidates |= {doc: score for doc, score in keyword_scores.items() if doc in self._cosines}
            if len(candidates) >= limit:
                break
        nearest = sorted(candidates.items(), key=lambda pair: -self._cosines[pair[0]])[:limit]
        return {doc: score for doc, score in nearest if score or self._cosines[doc] >= self._min_cosine}

    def _cache_cosines(self, db: sqlite3.Connection, docs: Collection[int]) -> None:
        """Cache each document's highest cosine similarity to the query. Skip documents without vectors."""
        if new := [doc for doc in docs if doc not in self._cosines]:
            for doc, vectors in self.index.load_vectors(db, new).items():
                self._cosines[doc] = max((vectors @ self._vector).tolist())
