"""Retrieval and ranking of the documents that have a query's stems: the first step of the matcher."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from heapq import heappush, heapreplace
from itertools import islice
from types import MappingProxyType
from typing import Protocol

from pkn_protocol.records.codec import glance_at
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item
from pkn_protocol.search.best_part import LONG_TEXT_STEMS
from pkn_protocol.search.documents import terms_of
from pkn_protocol.search.query import Query
from pkn_protocol.search.rank import DEFAULT_WEIGHTS, Rank, Weights, claims_much, rank
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.text.word_hashes import phrase_hashes
from pkn_protocol.trust.colleagues import NO_COLLEAGUES, Colleagues, record_distance
from pknd.finding.search.matching.hits import LocalHit
from pknd.finding.search.matching.judging.outsiders import OutsiderRanker, has_all_words
from pknd.finding.search.matching.judging.ratings import Ratings
from pknd.finding.search.matching.reading.exact_matches import check_phrases
from pknd.finding.search.matching.reading.hash_collisions import CollisionCheck
from pknd.finding.search.matching.reading.texts import TextLoader, no_text
from pknd.finding.search.matching.views.filtering import filter_documents
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.scores import RankedMatches
from pknd.storage.store.index.term_vectors import documents_missing_phrases
from pknd.storage.store.records.lookup import (
    ItemFilter,
    RecordRow,
    StoredRecord,
    stored_from_row,
)

_ROW_BATCH_SIZE = 64
"""Number of scored documents whose rows are loaded in one batch. Filters drop some of them."""
NONE_WITHHELD: Mapping[int, Cid] = MappingProxyType({})
"""Empty default for the `withheld` arguments, which list the items whose authors did not supply the text."""
_FLOAT_ROUNDING_MARGIN = 1e-9
_EXTRA_STRANGER_HIT_COUNT = 20
"""Number of matches by unknown strangers ("passers-by") that are ranked in addition to the query's limit.

Once there are that many, further matches are ranked only if the user knows their authors.
"""
_MAX_TEXTS_READ = 1000
"""Maximum number of texts that one query reads to check quoted phrases.

Later matches that would need their text are returned with `confirmed` set to False.
"""


class Ranker(Protocol):
    """`search_index`, bound to one search's index, statistics, filters, limit and trust."""

    def __call__(
        self,
        query: Query,
        *,
        scored: Iterable[tuple[int, float]] | None = None,
        text_of: TextLoader | None = None,
    ) -> list[LocalHit]:
        """Rank the matches of `query`, or else the (document, text score) pairs in `scored`.

        `text_of` replaces the search's own text loader.
        """


def search_index(
    db: sqlite3.Connection,
    query: Query,
    statistics: Statistics,
    filters: ItemFilter,
    *,
    limit: int,
    text_of: TextLoader,
    distances: Mapping[AuthorId, int],
    weights: Mapping[AuthorId, float] | None = None,
    colleagues: Colleagues = NO_COLLEAGUES,
    index: IndexReader | None = None,
    rank_weights: Weights = DEFAULT_WEIGHTS,
    withheld: Mapping[int, Cid] = NONE_WITHHELD,
    scored: Iterable[tuple[int, float]] | None = None,
    outsiders: OutsiderRanker | None = None,
) -> list[LocalHit]:
    """Search the index, and return the `limit` best ranked hits that pass the `filters`.

    The result is exact, not an approximation. A hit's rank combines its text score, trust, ratings, and its
    age at `wanted.now`. `rank_weights` says how much each of these counts.

    `distances` gives the number of trust steps from the user to each author. `weights` gives the strength of
    the trust in each author.

    `withheld` lists the items whose authors failed to supply the text, as ids by row number. These items rank
    lower.

    If `scored` is given, its (document, text score) pairs are ranked, and the index is not searched.

    If `outsiders` is given, hits by unknown strangers rank last. The best such hits with all query words
    are then returned even if they exceed `limit`.
    """
    weights = {} if weights is None else weights
    ratings = (
        Ratings(db, distances, weights, filters.now, colleagues)
        if rank_weights.ratings
        else Ratings(db, {}, {}, filters.now)
    )

    stranger_hits: list[LocalHit] = []

    def rank_factor(row: RecordRow) -> float:
        _, block, received, *_, scope = row
        author, kind, claimed_time = glance_at(block)
        is_by_outsider = outsiders is not None and author not in distances and not scope
        if outsiders is not None and is_by_outsider and not outsiders.has_supplier(author):
            return rank_weights.most(rated=False)
        factors = rank(
            1.0,
            # An upper bound: any sealed record may be one of a circle.
            distance=record_distance(distances.get(author), in_circle=bool(colleagues and scope)),
            weight=weights.get(author),
            kind=kind,
            claimed=claimed_time,
            received=received,
            now=filters.now,
            weights=rank_weights,
        )
        return factors.freshness * rank_weights.most_by_supplier() if is_by_outsider else factors.score

    top_hits = _TopHits(limit, ratings, rank_weights, rank_factor)
    matches = RankedMatches(db, query, statistics, index) if scored is None else scored
    if not isinstance(matches, RankedMatches):
        matches = sorted(matches, key=lambda pair: -pair[1])
    for hit in _filter_matches(db, query, matches, filters, text_of, top_hits):
        is_text_withheld = is_withheld(db, hit.stored, withheld)
        hit_rank = rank_hit(
            db,
            hit,
            filters.now,
            distances,
            weights,
            colleagues,
            ratings,
            rank_weights,
            text_withheld=is_text_withheld,
        )
        hit_rank = outsiders.adjust_rank(hit_rank, hit.stored) if outsiders else hit_rank
        top_hits.add(ranked_hit := LocalHit(hit.stored, hit.text_score, hit.confirmed, hit_rank))
        if outsiders and hit_rank.is_passer_by:
            stranger_hits.append(ranked_hit)
            if len(stranger_hits) == limit + _EXTRA_STRANGER_HIT_COUNT:
                top_hits.narrowed_filter = replace(filters, strangers=outsiders.strangers())
    hits = top_hits.sorted_hits()
    return [*hits, *(hit for hit in _full_matches(stranger_hits, query) if hit not in hits)]


def _full_matches(hits: Iterable[LocalHit], query: Query) -> Iterator[LocalHit]:
    """Yield the hits with all the words, up to the first that is too short to have them scattered."""
    for hit in hits:
        if has_all_words(hit.stored.record, query):
            yield hit
            if terms_of(hit.stored.record).length <= LONG_TEXT_STEMS:
                return


class _TopHits:
    """Heap of the best `limit` hits so far.

    It can tell that a document will not be among them before the document is loaded, so the search can skip
    it.

    `rank_factor` is a function that takes a document's database row. It returns the factor by which trust in
    the author and the document's age change the rank.
    """

    def __init__(
        self, limit: int, ratings: Ratings, weights: Weights, rank_factor: Callable[[RecordRow], float]
    ) -> None:
        self._rank_factor = rank_factor
        self._limit = limit
        self.ratings = ratings
        self.narrowed_filter: ItemFilter | None = None
        """Filter that replaces the query's filter once enough hits by strangers have been ranked."""
        self._max_unrated_rank_factor = weights.most(rated=False)
        self._max_rated_rank_factor = weights.most(rated=ratings.has_ratings)
        self._heap: list[tuple[float, int, LocalHit]] = []

    def is_score_enough(self, score: float) -> bool:
        """Tell whether any document with this text score could still enter the best hits."""
        return len(self._heap) < self._limit or score * self._max_rated_rank_factor >= self._heap[0][0]

    def may_accept(self, doc: int, score: float) -> bool:
        """Tell whether a document with this text score could rank among the best hits, ratings included."""
        if len(self._heap) < self._limit or score * self._max_unrated_rank_factor >= self._heap[0][0]:
            return True
        return self.is_score_enough(score) and self.ratings.may_be_rated(doc)

    def may_accept_row(self, row: RecordRow, score: float) -> bool:
        """Tell whether a row could rank among the best hits, given its text score, author and age.

        This check avoids decoding hundreds of old notes.
        """
        if len(self._heap) < self._limit or not self._max_unrated_rank_factor:
            return True
        return self.may_accept(row[0], score) and self.may_accept(
            row[0],
            score * self._rank_factor(row) / self._max_unrated_rank_factor * (1 + _FLOAT_ROUNDING_MARGIN),
        )

    def add(self, hit: LocalHit) -> None:
        entry = (hit.rank.score, -hit.stored.rowid, hit)
        if len(self._heap) < self._limit:
            heappush(self._heap, entry)
        elif entry[:2] > self._heap[0][:2]:
            heapreplace(self._heap, entry)

    def sorted_hits(self) -> list[LocalHit]:
        return [hit for *_, hit in sorted(self._heap, key=lambda entry: entry[:2], reverse=True)]


def rank_hit(
    db: sqlite3.Connection,
    hit: LocalHit,
    now: int,
    distances: Mapping[AuthorId, int],
    weights: Mapping[AuthorId, float],
    colleagues: Colleagues,
    ratings: Ratings,
    rank_weights: Weights,
    *,
    text_withheld: bool,
) -> Rank:
    """Compute a hit's rank from its text score, the user's trust in its author, its age and its ratings.

    `text_withheld` means that the author was asked for the text and did not supply it. This lowers the rank.
    """
    record = hit.stored.record
    return rank(
        hit.text_score,
        distance=record_distance(distances.get(record.author), in_circle=record.audience in colleagues),
        weight=weights.get(record.author),
        claimed_long=may_be_spam(db, hit.stored, distances),
        asked_in_vain=text_withheld,
        kind=record.kind,
        claimed=record.time if record.dated is None else record.dated,
        received=hit.stored.received,
        now=now,
        ratings=ratings.for_record(record),
        weights=rank_weights,
    )


def may_be_spam(db: sqlite3.Connection, stored: StoredRecord, distances: Mapping[AuthorId, int]) -> bool:
    """Tell whether an item may be a stranger's keyword spam.

    It may be if its sketch (the published list of its words) is very long, and the text is not stored
    locally, so the sketch cannot be checked.

    The result is always False for a user who trusts nobody, since all other authors are strangers to that
    user.
    """
    record = stored.record
    return (
        record.author not in distances
        and len(distances) > 1
        and claims_much(record)
        and not (stored.rowid and is_complete(db, stored.rowid))
    )


def is_withheld(db: sqlite3.Connection, stored: StoredRecord, withheld: Mapping[int, Cid]) -> bool:
    """Tell whether an item's text is still missing after its author failed to supply it.

    `withheld` maps the row numbers of such items to their ids. The id is compared too, because SQLite reuses
    row numbers.
    """
    return withheld.get(stored.rowid) == stored.record.id and not is_complete(db, stored.rowid)


def _filter_matches(
    db: sqlite3.Connection,
    query: Query,
    matches: Iterable[tuple[int, float]],
    filters: ItemFilter,
    text_of: TextLoader,
    top_hits: _TopHits,
) -> Iterator[LocalHit]:
    """Yield a hit for each match that passes `filters` and has the query's quoted phrases.

    `matches` are (document, text score) pairs, the best first. A document is skipped if it cannot rank among
    `top_hits`, the best hits so far.
    """
    ordered = iter(matches)
    needs_text = bool(query.phrases or query.excluded_phrases)
    hashes = [*filter(None, map(phrase_hashes, query.phrases))]
    texts_read = 0
    # Documents that the caller has scored need no check for hash collisions, nor do matches of a phrase.
    collision_check = (
        CollisionCheck(query) if isinstance(matches, RankedMatches) and not query.phrases else None
    )
    # Most searches need only a few rows more than they return.
    batch_size = _ROW_BATCH_SIZE // 2
    while batch := list(islice(ordered, batch_size)):
        batch_size = _ROW_BATCH_SIZE
        lowest_score = batch[-1][1]
        if hashes:
            docs_missing_phrases = documents_missing_phrases(db, [doc for doc, _ in batch], hashes)
            batch = [(doc, score) for doc, score in batch if doc not in docs_missing_phrases]
        top_hits.ratings.set_batch([doc for doc, _ in batch])
        batch = [(doc, score) for doc, score in batch if top_hits.may_accept(doc, score)]
        rows = filter_documents(db, [doc for doc, _ in batch], top_hits.narrowed_filter or filters)
        for doc, score in batch:
            row = rows.get(doc)
            if row is None or not top_hits.may_accept_row(row, score):
                continue
            stored = stored_from_row(row)
            if not isinstance(stored.record.body, Item):
                continue
            if collision_check is not None and not collision_check.is_real_match(db, stored, text_of):
                continue
            are_phrases_confirmed = True
            if needs_text:
                texts_read += 1
                has_phrases = check_phrases(
                    db, stored, query, text_of if texts_read <= _MAX_TEXTS_READ else no_text
                )
                if has_phrases is False:
                    continue
                are_phrases_confirmed = has_phrases is True
            yield LocalHit(stored, score, are_phrases_confirmed, Rank(score, 1.0, 1.0, 1.0))
        if not top_hits.is_score_enough(lowest_score):
            return
