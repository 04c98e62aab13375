"""Answering a query from the own disk: for the user, and for peers who ask."""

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
from pkn_protocol.search.believed import is_text
from pkn_protocol.search.names import MOST_WORDS
from pkn_protocol.search.passages import Passage
from pkn_protocol.search.phrases import has_any_phrase, has_phrases
from pkn_protocol.search.query import Query
from pkn_protocol.search.rank import DEFAULT_WEIGHTS, Rank, Weights, claims_much, rank
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.trust.colleagues import NO_COLLEAGUES, Colleagues, record_distance
from pkn_protocol.values import value_class
from pknd.library.search.item_passages import passage_of
from pknd.library.search.ratings import Ratings
from pknd.library.search.strangers import LeftOut
from pknd.library.search.texts import TEXT_BYTES, PartialText, TextOf
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.index.index import IndexReader, collection
from pknd.storage.store.index.scores import Matches
from pknd.storage.store.records.lookup import (
    COLUMNS,
    ITEM_KIND_LIST,
    Filter,
    Held,
    Row,
    filter_clauses,
    held_of_row,
)

Admit = Callable[[Held], bool]
"""Which items the asker may see, where that is not the user."""
_EXAMINED_AT_ONCE = 64
"""Scored documents whose rows are looked at together: filters leave some out."""
NONE_WITHHELD: Mapping[int, Cid] = MappingProxyType({})
_ROUNDING = 1e-9
_MOST_BEHIND = 1000
"""Matches whose text is withheld, among which better ones are looked for."""
_MOST_TEXTS = 1000
"""Texts that are read to confirm phrases; what comes after them stays unconfirmed."""


@value_class
class LocalHit:
    """`confirmed`: phrases were found in the text, title or excerpt, not only their words in the summary.

    `rank` is by text alone where nobody's trust was given.
    """

    held: Held
    text_score: float
    passage: Passage | None
    confirmed: bool
    rank: Rank


def statistics_of(
    db: sqlite3.Connection,
    query: Query,
    index: IndexReader | None = None,
    left_out: LeftOut | None = None,
) -> Statistics:
    """What the user's own results are ranked by: everything that can be read here, but for what is left out.

    It says what sealed items are about, so it never leaves this machine: see `told_statistics`.
    """
    return _statistics(db, query, index, left_out, public_only=False)


def told_statistics(
    db: sqlite3.Connection,
    query: Query,
    index: IndexReader | None = None,
    left_out: LeftOut | None = None,
) -> Statistics:
    """What those who are asked are told, so that they can send the best first: of public items alone, and
    rounded."""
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
        totals = collection(db, public_only=public_only)
        found = [index.frequency(term.stems, public_only=public_only) for term in query.terms]
    else:
        found = [left_out.frequency(term.stems, index, public_only=public_only) for term in query.terms]
    if len(query.terms) > MOST_WORDS:
        # A single letter in a long question is mostly somebody's initial, and no name such as C: how it is
        # written says nothing.
        places = [place for place, term in enumerate(query.terms) if term.stems == term.local]
        for place in places:
            found[place] = totals.documents
    return Statistics(totals.documents, totals.mean_length, tuple(found))


def search(
    db: sqlite3.Connection,
    query: Query,
    statistics: Statistics,
    wanted: Filter,
    *,
    limit: int,
    text_of: TextOf,
    admit: Admit | None = None,
    withheld: Mapping[int, Cid] = NONE_WITHHELD,
) -> list[LocalHit]:
    """The best documents by text score, phrases and exclusions applied: what a peer is answered with.

    `admit`: which items the asker may see; None is all. `withheld`: documents whose text is withheld, by row;
    they are put where half their score would.
    """
    hits: list[LocalHit] = []
    behind = 0
    for hit in _matches(db, query, Matches(db, query, statistics), wanted, text_of, admit=admit):
        vain = is_withheld(db, hit.held, withheld)
        hits.append(replace(hit, rank=replace(hit.rank, claim=DEFAULT_WEIGHTS.in_vain)) if vain else hit)
        behind += vain
        if len(hits) - behind >= limit or behind >= _MOST_BEHIND:
            break
    hits.sort(key=lambda hit: -hit.rank.score)
    return [
        replace(hit, passage=passage_of(db, hit.held, query, statistics, text_of)) for hit in hits[:limit]
    ]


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
) -> list[LocalHit]:
    """The best documents by final rank, best first, at `wanted.now`: what the user is shown.

    They have no passages yet. `distances` and `weights` are the reader's (`pkn_protocol.trust.graph`),
    `rank_weights` what each factor counts. `withheld`: documents whose text is withheld, by row.
    Exact: documents are looked at by falling text score until no later one could reach the rank of the last
    hit. `scored`: documents with their text scores, in place of those that the index finds.
    """
    weights = {} if weights is None else weights
    ratings = (
        Ratings(db, distances, weights, wanted.now, colleagues)
        if rank_weights.ratings
        else Ratings(db, {}, {}, wanted.now)
    )

    def standing(row: Row) -> float:
        _, block, received, *_, scope = row
        author, kind, claimed = glance_at(block)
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
    for hit in _matches(db, query, matches, wanted, text_of, best=best):
        vain = is_withheld(db, hit.held, withheld)
        ranked = rank_of(
            db, hit, wanted.now, distances, weights, colleagues, ratings, rank_weights, asked_in_vain=vain
        )
        best.enter(LocalHit(hit.held, hit.text_score, None, hit.confirmed, ranked))
    return best.ordered()


class _Best:
    """The best hits by rank so far, and which documents may still come among them.

    `standing` tells what author and age make of a record's text score.
    """

    def __init__(
        self, limit: int, ratings: Ratings, weights: Weights, standing: Callable[[Row], float]
    ) -> None:
        self._standing = standing
        self._limit = limit
        self.ratings = ratings
        self._unrated = weights.most(rated=False)
        self._rated = weights.most(rated=ratings.are_any)
        self._held: list[tuple[float, int, LocalHit]] = []

    def reaches(self, score: float) -> bool:
        """Whether any document of this text score may come among them."""
        return len(self._held) < self._limit or score * self._rated >= self._held[0][0]

    def may_take(self, doc: int, score: float) -> bool:
        """Whether this document may: beyond what others could add only those that somebody has rated."""
        if len(self._held) < self._limit or score * self._unrated >= self._held[0][0]:
            return True
        return self.reaches(score) and self.ratings.may_have(doc)

    def may_take_row(self, row: Row, score: float) -> bool:
        """The same by its author and age too. Among old notes that spares decoding hundreds of records."""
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
    """The rank of a hit by its text score, and by what its reader thinks of its author and of it."""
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


def is_claim(db: sqlite3.Connection, held: Held, distances: Mapping[AuthorId, int]) -> bool:
    """Whether a stranger's summary says that a text is long which is not here, and the reader trusts somebody
    (who trusts nobody has only strangers' word)."""
    record = held.record
    return (
        record.author not in distances
        and len(distances) > 1
        and claims_much(record)
        and not (held.rowid and is_complete(db, held.rowid))
    )


def is_withheld(db: sqlite3.Connection, held: Held, withheld: Mapping[int, Cid]) -> bool:
    """Whether an item's text is withheld, and not here. The id decides: its row may have been another's."""
    return withheld.get(held.rowid) == held.record.id and not is_complete(db, held.rowid)


def _matches(
    db: sqlite3.Connection,
    query: Query,
    matches: Iterable[tuple[int, float]],
    wanted: Filter,
    text_of: TextOf,
    *,
    admit: Admit | None = None,
    best: _Best | None = None,
) -> Iterator[LocalHit]:
    """Documents by falling text score, without passages; `best`: only those that may come among these."""
    ordered = iter(matches)
    needs_text = bool(query.phrases or query.excluded_phrases)
    texts_read = 0
    while part := list(islice(ordered, _EXAMINED_AT_ONCE)):
        least = part[-1][1]
        if best is not None:
            best.ratings.look_at([doc for doc, _ in part])
            part = [(doc, score) for doc, score in part if best.may_take(doc, score)]
        allowed = admitted(db, [doc for doc, _ in part], wanted)
        for doc, score in part:
            row = allowed.get(doc)
            if row is None or (best is not None and not best.may_take_row(row, score)):
                continue
            held = held_of_row(row)
            if not isinstance(held.record.body, Item):
                continue
            if admit is not None and not admit(held):
                continue
            confirmed = True
            if needs_text:
                texts_read += 1
                text = text_of(db, held) if texts_read <= _MOST_TEXTS else None
                verdict = phrase_verdict(held.record.body, text, query)
                if verdict is False:
                    continue
                confirmed = verdict is True
            yield LocalHit(held, score, None, confirmed, Rank(score, 1.0, 1.0, 1.0))
        if best is not None and not best.reaches(least):
            return


def phrase_verdict(item: Item, text: str | None, query: Query) -> bool | None:
    """Whether an item has all phrases and none that is excluded; None where only its text could say."""
    fields = [item.title, item.excerpt, *([] if text is None else [text])]
    if any(has_any_phrase(field, query.excluded_phrases) for field in fields):
        return False
    if all(any(has_phrases(field, [phrase]) for field in fields) for phrase in query.phrases):
        return True
    whole = text is not None and (
        item.payload is None or item.payload.size <= TEXT_BYTES or not is_text(item.payload)
    )
    return False if whole and not isinstance(text, PartialText) else None


def admitted(db: sqlite3.Connection, docs: Collection[int], wanted: Filter) -> dict[int, Row]:
    """Of documents, those that may be shown and that a filter admits, with their undecoded rows."""
    clause, values = filter_clauses(wanted)
    rows = db.execute(
        # With an index SQLite would go through all records of a kind or author instead of the few rows.
        f"SELECT {COLUMNS} FROM record NOT INDEXED WHERE rowid IN (SELECT value FROM json_each(?))"  # noqa: S608
        f" AND kind IN ({ITEM_KIND_LIST}) AND {clause}",
        (json.dumps([*docs]), *values),
    )
    return {row[0]: row for row in rows}
