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
from pkn_protocol.text.passage_index import without_heading
from pkn_protocol.values import value_class
from pknd.finding.search.matching.local import LocalHit, admitted
from pknd.finding.search.matching.texts import TextOf
from pknd.finding.search.meaning.vectors import Floats, VectorIndex, sentence_type
from pknd.finding.search.presenting.item_passages import located
from pknd.finding.search.presenting.plain_passages import passage_at
from pknd.storage.store.index import embeddings
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.scores import Matches
from pknd.storage.store.records.lookup import Filter, StoredRecord

Ranker = Callable[[Sequence[tuple[int, float]]], list[LocalHit]]
"""Function that turns (document, keyword score) pairs into hits, with phrases and trust applied."""
_NEARLY_ALL = 0.9
_TIE_BREAK = 1.0001
_FARTHEST = -1.0
_ANSWERING_WORD_SHARE = 2 / 3
"""A passage with this share of a question's words is taken to answer it."""


@value_class
class Calibration:
    """Measurements of an embedding model, used to tell real matches from chance similarity.

    `decoy` is the mean vector of nonsense texts. A hit should be closer to the query than this vector is.
    `floor` is the minimum cosine similarity for a hit that has no word of the query.
    """

    decoy: Floats
    floor: float
    multilingual: bool


class Question:
    """Embedding `vector` of a search query, with methods to rank hits by their similarity to it.

    `text` is the query, or None in a search for items similar to a given item.
    `parts` maps each hit's id to its (keyword score, meaning score).
    """

    def __init__(self, text: str | None, vector: Floats, index: VectorIndex, model: Calibration) -> None:
        self._vector = vector
        self.index = index
        self.is_long = text is None or is_question(text)
        self._may_be_foreign = model.multilingual and text is not None and self.is_long
        self._floor = max(model.floor, float(vector @ model.decoy))
        self._blend: Blend | None = None
        self._known_share = 1.0
        self._cosines: dict[int, float] = {}
        self._far_cosines: dict[Cid, float] = {}
        self._by_words: dict[tuple[Cid, float], float] = {}
        """The keyword score behind each blended score. Several peers may each give a hit another one."""
        self.parts: dict[Cid, tuple[float, float]] = {}

    def blended(
        self,
        db: sqlite3.Connection,
        hits: Sequence[LocalHit],
        query: Query,
        statistics: Statistics,
        wanted: Filter,
        *,
        index: IndexReader,
        ranker: Ranker,
        doubted: Collection[AuthorId],
        limit: int,
    ) -> list[LocalHit]:
        """Extend the keyword `hits` by up to `limit` items nearest in meaning, and rank all by both scores.

        `doubted` are authors caught publishing a false sketch. Their items are not added, since their
        excerpts may be false too.
        """
        self._cosines, self.parts, self._blend = {}, {}, None
        known = {hit.held.rowid for hit in hits}
        near = self._nearest(db, Matches(db, query, statistics, index), wanted, limit)
        added = ranker(sorted((one for one in near if one[0] not in known), key=lambda one: -one[1]))
        hits = [*hits, *(hit for hit in added if hit.confirmed and hit.held.record.author not in doubted)]
        self._measure(db, known)
        if self._may_be_foreign:
            self._known_share = max(1, sum(map(bool, statistics.frequencies))) / len(query.terms)
        covered = (1 + len(known & self._cosines.keys())) / (1 + len(known))
        return self._blend_all(db, hits, covered, float(self._vector @ self.index.mean()))

    def has_vector(self, held: StoredRecord) -> bool:
        """Tell whether a hit has been compared by its stored vectors."""
        return held.rowid in self._cosines

    def blended_with_far(
        self, db: sqlite3.Connection, hits: Sequence[LocalHit], far: Mapping[Cid, Floats | None]
    ) -> list[LocalHit]:
        """Rank all hits again, with the vectors of far ones. A far hit with None gains nothing by meaning."""
        cosines = {cid: float(vector @ self._vector) for cid, vector in far.items() if vector is not None}
        self._far_cosines = dict.fromkeys(far, _FARTHEST) | cosines
        by_words = [
            hit.with_score(self._by_words.get((hit.held.record.id, hit.rank.text), hit.rank.text))
            for hit in hits
        ]
        covered = (1 + sum(self._cosine(hit.held) is not None for hit in hits)) / (1 + len(hits))
        # The user's own texts may be few, or on other subjects than all these hits.
        mean = max(fmean(cosines.values()), float(self._vector @ self.index.mean()))
        return self._blend_all(db, by_words, covered, mean)

    def _blend_all(
        self, db: sqlite3.Connection, hits: Sequence[LocalHit], covered: float, mean_cosine: float
    ) -> list[LocalHit]:
        """Set the scales of the query and rank by them. `covered` is the share of hits that have vectors."""
        cosines = [cosine for hit in hits if (cosine := self._cosine(hit.held)) is not None]
        if not cosines:
            return [*hits]
        self._blend = Blend(
            # Meaning orders two hits only if both have vectors. While many lack them, it only adds noise.
            (QUESTION_WEIGHT if self.is_long else KEYWORD_WEIGHT) * covered**2,
            # Not the greatest text score, which a stranger's list of words could set.
            max(hits, key=lambda hit: hit.rank.score).rank.text or 1.0,
            # In a home about one subject, an item below the mean may still answer.
            min(mean_cosine, self._floor),
            max(cosines),
            self._known_share,
        )
        ranked = [replace(hit, rank=self._ranked(db, hit.held, hit.rank)) for hit in hits]
        if self.is_long and covered >= _NEARLY_ALL and max(cosines) >= self._floor:
            self._lift_nearest(ranked)
        return sorted(ranked, key=lambda hit: -hit.rank.score)

    def text_score(self, db: sqlite3.Connection, held: StoredRecord, words: float) -> float:
        """Combine an item's keyword score `words` with its score for meaning. Call `blended` first."""
        if self._blend is None:
            return words
        if held.rowid:
            self._measure(db, [held.rowid])
        self.parts[held.record.id] = parts = self._blend.parts(words, self._cosine(held))
        self._by_words[held.record.id, sum(parts)] = words
        return sum(parts)

    def cosines(self, db: sqlite3.Connection, docs: Collection[int]) -> Mapping[int, float]:
        """Return the cosines of the nearest documents, and of those `docs` that have vectors."""
        self._measure(db, {*docs, *next(self.index.nearest(db, self._vector))})
        return self._cosines

    def is_sole_reason(self, cid: Cid) -> bool:
        return cid in self.parts and not self.parts[cid][0]

    def explained(self, cid: Cid) -> Mapping[str, float] | None:
        return dict(zip(("words", "meaning"), self.parts[cid], strict=True)) if cid in self.parts else None

    def passage(
        self,
        db: sqlite3.Connection,
        held: StoredRecord,
        query: Query,
        by_words: Passage | None,
        text_of: TextOf,
    ) -> Passage | None:
        """Choose the passage to show for a hit: the one nearest in meaning, or the keyword match `by_words`.

        `by_words` wins if the query is short or has a quoted phrase, or if it has most of the query's words.
        """
        if by_words is not None:
            marked = {by_words.text[start:end].casefold() for start, end in by_words.marks}
            if query.phrases or not self.is_long or len(marked) >= _ANSWERING_WORD_SHARE * len(query.terms):
                return by_words
        item, starts = held.record.body, self._up_to_best_sentence(db, held.rowid)
        if not starts or not isinstance(item, Item) or (text := text_of(db, held)) is None:
            return by_words
        found = passage_at(without_heading(text, item.title), starts, item, query)
        return by_words if found is None else located(db, held, replace(found, start=starts[-1]), text, item)

    def _up_to_best_sentence(self, db: sqlite3.Connection, doc: int) -> list[int]:
        """Find the sentence nearest in meaning to the query, within the document's nearest passage.

        Return the text offsets of that passage's sentences, from the first up to and including this one.
        """
        vectors, width = self.index.of(db, [doc]).get(doc), self.index.width
        if vectors is None or len(vectors) < 2:
            return []
        rows = np.frombuffer(embeddings.sentences_of(db, doc), sentence_type(width))
        rows = rows[rows["vector"] == 1 + np.argmax(vectors[1:] @ self._vector)]
        best = np.argmax(np.unpackbits(rows["signs"], axis=1, count=width) @ self._vector)
        return list(map(int, rows["start"][: best + 1]))

    def _lift_nearest(self, hits: list[LocalHit]) -> None:
        """Raise the text score of the hit nearest in meaning, so that it reaches place 3 (`SURE_PLACE`).

        Low trust in its author can still rank it lower.
        """
        hits.sort(key=lambda hit: -hit.rank.score)
        place = max(range(len(hits)), key=lambda at: self._cosine(hits[at].held) or _FARTHEST)
        if place >= SURE_PLACE:
            hit, (above, below) = hits[place], hits[SURE_PLACE - 2 : SURE_PLACE]
            text = max(hit.rank.text, (above.rank.text + below.rank.text) / 2 * _TIE_BREAK)
            cid = hit.held.record.id
            words, _ = self.parts[cid]
            self.parts[cid] = words, text - words
            self._by_words[cid, text] = self._by_words[cid, hit.rank.text]
            hits[place] = replace(hit, rank=hit.rank.with_text(text))

    def _cosine(self, held: StoredRecord) -> float | None:
        return self._cosines.get(held.rowid, self._far_cosines.get(held.record.id))

    def _ranked(self, db: sqlite3.Connection, held: StoredRecord, rank: Rank) -> Rank:
        return rank.with_text(self.text_score(db, held, rank.text))

    def _nearest(
        self, db: sqlite3.Connection, matches: Matches, wanted: Filter, limit: int
    ) -> list[tuple[int, float]]:
        """Return the documents nearest in meaning that qualify as hits, each with its keyword score."""
        found: dict[int, float] = {}
        for docs in self.index.nearest(db, self._vector):
            words = matches.scores_of(admitted(db, docs, wanted))
            self._measure(db, words)
            found |= {doc: score for doc, score in words.items() if doc in self._cosines}
            if len(found) >= limit:
                break
        nearest = sorted(found.items(), key=lambda one: -self._cosines[one[0]])[:limit]
        return [(doc, score) for doc, score in nearest if score or self._cosines[doc] >= self._floor]

    def _measure(self, db: sqlite3.Connection, docs: Collection[int]) -> None:
        """Cache each document's highest cosine similarity to the query. Skip documents without vectors."""
        if new := [doc for doc in docs if doc not in self._cosines]:
            for doc, vectors in self.index.of(db, new).items():
                self._cosines[doc] = max((vectors @ self._vector).tolist())
