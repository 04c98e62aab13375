"""Retrieval and ranking of the documents that have a query's stems: the first step of the matcher."""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from heapq import heappush, heapreplace
from itertools import islice
from types import MappingProxyType

from pkn_protocol.records.codec import glance_at
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item
from pkn_protocol.search.names import MAX_QUERY_WORDS
from pkn_protocol.search.query import Query
from pkn_protocol.search.rank import DEFAULT_WEIGHTS, Rank, Weights, claims_much, rank
from pkn_protocol.search.scoring import Statistics, believed_mean
from pkn_protocol.text.word_hashes import phrase_hashes
from pkn_protocol.trust.colleagues import NO_COLLEAGUES, Colleagues, record_distance
from pkn_protocol.values import value_class
from pknd.finding.search.matching.exact_places import stored_verdict
from pknd.finding.search.matching.outsiders import Outsiders, has_all_words
from pknd.finding.search.matching.ratings import Ratings
from pknd.finding.search.matching.reasons import Reasons
from pknd.finding.search.matching.strangers import LeftOut
from pknd.finding.search.matching.texts import TextOf, no_text
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.scores import Matches
from pknd.storage.store.index.term_vectors import without_hashes
from pknd.storage.store.records.lookup import (
    COLUMNS,
    ITEM_KIND_LIST,
    Filter,
    Row,
    StoredRecord,
    filter_clauses,
    held_of_row,
)

_EXAMINED_AT_ONCE = 64
"""Number of scored documents whose rows are loaded in one batch. Filters drop some of them."""
NONE_WITHHELD: Mapping[int, Cid] = MappingProxyType({})
_ROUNDING = 1e-9
_SPARE_PASSERS_BY = 20
"""Further matches of passers-by that are ranked. Then the search goes on among known people alone."""
_MAX_TEXTS_READ = 1000
"""Maximum number of texts read to check phrases. Later matches stay unconfirmed."""


@value_class
class LocalHit:
    """Item that matches a query in the local index.

    `confirmed` is False if the query's quoted phrases could not be checked, as when the text is missing.
    `rank` includes trust, age and ratings for the user's own query, but not for a peer's.
    """

    held: StoredRecord
    text_score: float
    confirmed: bool
    rank: Rank

    def with_score(self, score: float) -> LocalHit:
        return LocalHit(self.held, score, self.confirmed, self.rank.with_text(score))


def statistics_of(
    db: sqlite3.Connection,
    query: Query,
    index: IndexReader | None = None,
    left_out: LeftOut | None = None,
) -> Statistics:
    """Count the documents, and those with each query word, to rank the user's own search results.

    `left_out` are documents not to count. The counts cover sealed items, so they must never go to peers.
    """
    return _statistics(db, query, index, left_out, public_only=False)


def told_statistics(
    db: sqlite3.Connection,
    query: Query,
    index: IndexReader | None = None,
    left_out: LeftOut | None = None,
) -> Statistics:
    """Count the public documents, and those with each query word, to send to peers along with a query.

    Released peers rank their answers by these counts, which are rounded. `left_out` are not counted.
    """
    return _statistics(db, query, index, left_out, public_only=True).as_told()


def _statistics(
    db: sqlite3.Connection,
    query: Query,
    index: IndexReader | None,
    left_out: LeftOut | None,
    *,
    public_only: bool,
) -> Statistics:
    index = index or IndexReader(db)
    totals = None if left_out is None else left_out.totals(public_only=public_only)
    if left_out is None or totals is None:
        totals = index.totals(public_only=public_only)
        found = [index.frequency(term.stems, public_only=public_only) for term in query.terms]
    else:
        found = [left_out.frequency(term.stems, index, public_only=public_only) for term in query.terms]
    if len(query.terms) > MAX_QUERY_WORDS:
        # A single letter in a long question is mostly somebody's initial, and no name such as C: how it is
        # written says nothing.
        places = [place for place, term in enumerate(query.terms) if term.stems == term.local]
        for place in places:
            found[place] = totals.documents
    return Statistics(totals.documents, believed_mean(totals.documents, totals.mean_length), tuple(found))


def local_query(
    db: sqlite3.Connection,
    query: Query,
    statistics: Statistics,
    wanted: Filter,
    *,
    limit: int,
    text_of: TextOf,
    distances: Mapping[AuthorId, int],
    weights: Mapping[AuthorId, float] | None = None,
    colleagues: Colleagues = NO_COLLEAGUES,
    index: IndexReader | None = None,
    rank_weights: Weights = DEFAULT_WEIGHTS,
    withheld: Mapping[int, Cid] = NONE_WITHHELD,
    scored: Iterable[tuple[int, float]] | None = None,
    outsiders: Outsiders | None = None,
) -> list[LocalHit]:
    """Search the index, and return the exact best `limit` hits by rank.

    The rank combines text score, trust, ratings, and age at `wanted.now`, as weighted by `rank_weights`.
    `distances` gives the steps of trust from the user to each author, and `weights` the strength of that
    trust. `withheld` maps row numbers to the ids of items that rank lower, as their author failed to supply
    the text. `scored`, if given, has (document, text score) pairs to rank instead of searching the index.

    `outsiders` ranks passers-by last. The best of them with all the words may then follow as an extra hit.
    """
    weights = {} if weights is None else weights
    ratings = (
        Ratings(db, distances, weights, wanted.now, colleagues)
        if rank_weights.ratings
        else Ratings(db, {}, {}, wanted.now)
    )

    passers_by: list[LocalHit] = []

    def standing(row: Row) -> float:
        _, block, received, *_, scope = row
        author, kind, claimed = glance_at(block)
        if outsiders is not None and author not in distances and not scope:
            return rank_weights.most(rated=False)
        return rank(
            1.0,
            # An upper bound: any sealed record may be one of a circle.
            distance=record_distance(distances.get(author), in_circle=bool(colleagues and scope)),
            weight=weights.get(author),
            kind=kind,
            claimed=claimed,
            received=received,
            now=wanted.now,
            weights=rank_weights,
        ).score

    best = _Best(limit, ratings, rank_weights, standing)
    matches = (
        Matches(db, query, statistics, index) if scored is None else sorted(scored, key=lambda one: -one[1])
    )
    for hit in _matches(db, query, matches, wanted, text_of, best):
        vain = is_withheld(db, hit.held, withheld)
        ranked = rank_of(
            db, hit, wanted.now, distances, weights, colleagues, ratings, rank_weights, asked_in_vain=vain
        )
        ranked = outsiders.ranked(ranked, hit.held) if outsiders else ranked
        best.enter(found := LocalHit(hit.held, hit.text_score, hit.confirmed, ranked))
        if outsiders and ranked.is_passer_by:
            passers_by.append(found)
            if len(passers_by) == limit + _SPARE_PASSERS_BY:
                best.only = replace(wanted, strangers=outsiders.strangers())
    hits = best.ordered()
    exact = next((hit for hit in passers_by if has_all_words(hit.held.record, query)), None)
    return hits if exact is None or exact in hits else [*hits, exact]


class _Best:
    """Heap of the best `limit` hits so far. It tells early which documents cannot get in, to skip them.

    `standing` is a function that gives a database row's rank factor for trust in the author and for age.
    """

    def __init__(
        self, limit: int, ratings: Ratings, weights: Weights, standing: Callable[[Row], float]
    ) -> None:
        self._standing = standing
        self._limit = limit
        self.ratings = ratings
        self.only: Filter | None = None
        """A narrower filter for the remaining matches."""
        self._unrated = weights.most(rated=False)
        self._rated = weights.most(rated=ratings.are_any)
        self._held: list[tuple[float, int, LocalHit]] = []

    def reaches(self, score: float) -> bool:
        """Tell whether any document with this text score could still enter the best hits."""
        return len(self._held) < self._limit or score * self._rated >= self._held[0][0]

    def may_take(self, doc: int, score: float) -> bool:
        """Tell whether a document with this text score could rank among the best hits, ratings included."""
        if len(self._held) < self._limit or score * self._unrated >= self._held[0][0]:
            return True
        return self.reaches(score) and self.ratings.may_have(doc)

    def may_take_row(self, row: Row, score: float) -> bool:
        """Tell whether a row could rank among the best hits, given its text score, author and age.

        This check avoids decoding hundreds of old notes.
        """
        if len(self._held) < self._limit or not self._unrated:
            return True
        return self.may_take(row[0], score) and self.may_take(
            row[0], score * self._standing(row) / self._unrated * (1 + _ROUNDING)
        )

    def enter(self, hit: LocalHit) -> None:
        entry = (hit.rank.score, -hit.held.rowid, hit)
        if len(self._held) < self._limit:
            heappush(self._held, entry)
        elif entry[:2] > self._held[0][:2]:
            heapreplace(self._held, entry)

    def ordered(self) -> list[LocalHit]:
        return [hit for *_, hit in sorted(self._held, key=lambda entry: entry[:2], reverse=True)]


def rank_of(
    db: sqlite3.Connection,
    hit: LocalHit,
    now: int,
    distances: Mapping[AuthorId, int],
    weights: Mapping[AuthorId, float],
    colleagues: Colleagues,
    ratings: Ratings,
    rank_weights: Weights,
    *,
    asked_in_vain: bool,
) -> Rank:
    """Compute a hit's rank from its text score, the user's trust in its author, its age and its ratings.

    `asked_in_vain` means that the author was asked for the text and did not supply it. This lowers the rank.
    """
    record = hit.held.record
    return rank(
        hit.text_score,
        distance=record_distance(distances.get(record.author), in_circle=record.audience in colleagues),
        weight=weights.get(record.author),
        claimed_long=is_claim(db, hit.held, distances),
        asked_in_vain=asked_in_vain,
        kind=record.kind,
        claimed=record.time if record.dated is None else record.dated,
        received=hit.held.received,
        now=now,
        ratings=ratings.of(record),
        weights=rank_weights,
    )


def is_claim(db: sqlite3.Connection, held: StoredRecord, distances: Mapping[AuthorId, int]) -> bool:
    """Tell whether an item may be spam: a stranger's sketch lists many words, with no local text to check.

    Always False for a user who trusts nobody, since all other authors are strangers to that user.
    """
    record = held.record
    return (
        record.author not in distances
        and len(distances) > 1
        and claims_much(record)
        and not (held.rowid and is_complete(db, held.rowid))
    )


def is_withheld(db: sqlite3.Connection, held: StoredRecord, withheld: Mapping[int, Cid]) -> bool:
    """Tell whether an item's text is still missing after its author failed to supply it.

    `withheld` maps the row numbers of such items to their ids. The id is checked too, as rows are reused.
    """
    return withheld.get(held.rowid) == held.record.id and not is_complete(db, held.rowid)


def _matches(
    db: sqlite3.Connection,
    query: Query,
    matches: Iterable[tuple[int, float]],
    wanted: Filter,
    text_of: TextOf,
    best: _Best,
) -> Iterator[LocalHit]:
    """Turn (document, text score) `matches`, best first, into hits that pass the filters and quoted phrases.

    Skip documents that cannot rank among `best`, the top hits so far.
    """
    ordered = iter(matches)
    needs_text = bool(query.phrases or query.excluded_phrases)
    hashes = [*filter(None, map(phrase_hashes, query.phrases))]
    texts_read = 0
    # Documents that the caller has scored have their reason, and a phrase is one.
    reasons = Reasons(query) if isinstance(matches, Matches) and not query.phrases else None
    while part := list(islice(ordered, _EXAMINED_AT_ONCE)):
        least = part[-1][1]
        if hashes:
            lacking = without_hashes(db, [doc for doc, _ in part], hashes)
            part = [(doc, score) for doc, score in part if doc not in lacking]
        best.ratings.look_at([doc for doc, _ in part])
        part = [(doc, score) for doc, score in part if best.may_take(doc, score)]
        allowed = admitted(db, [doc for doc, _ in part], best.only or wanted)
        for doc, score in part:
            row = allowed.get(doc)
            if row is None or not best.may_take_row(row, score):
                continue
            held = held_of_row(row)
            if not isinstance(held.record.body, Item):
                continue
            if reasons is not None and not reasons.admit(db, held, text_of):
                continue
            confirmed = True
            if needs_text:
                texts_read += 1
                verdict = stored_verdict(
                    db, held, query, text_of if texts_read <= _MAX_TEXTS_READ else no_text
                )
                if verdict is False:
                    continue
                confirmed = verdict is True
            yield LocalHit(held, score, confirmed, Rank(score, 1.0, 1.0, 1.0))
        if not best.reaches(least):
            return


def admitted(db: sqlite3.Connection, docs: Collection[int], wanted: Filter) -> dict[int, Row]:
    """Return the undecoded rows of the `docs` that may be shown and pass the filter `wanted`."""
    clause, values = filter_clauses(wanted)
    rows = db.execute(
        # With an index SQLite would go through all records of a kind or author instead of the few rows.
        f"SELECT {COLUMNS} FROM record NOT INDEXED WHERE rowid IN (SELECT value FROM json_each(?))"  # noqa: S608
        f" AND kind IN ({ITEM_KIND_LIST}) AND {clause}",
        (json.dumps([*docs]), *values),
    )
    return {row[0]: row for row in rows}
