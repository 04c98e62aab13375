"""Collection and display of a query's hits. Duplicates are grouped, and outdated versions are hidden."""

from __future__ import annotations

import asyncio
import sqlite3
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from heapq import nsmallest
from itertools import starmap
from typing import TYPE_CHECKING, Any

from pkn_protocol.control.query import (
    MAX_VARIANTS,
    Hit,
    Mark,
    QueryRequest,
    Suggestion,
    Variant,
)
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.paths import TOP
from pkn_protocol.search.documents import terms_of, without_sketch
from pkn_protocol.search.passages import Passage
from pkn_protocol.search.phrases import has_phrases
from pkn_protocol.search.query import Query
from pkn_protocol.search.rank import PASSER_BY, SOLVED, Rank
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.search.variants import Ranked, VariantGroup, Variants, outdated
from pkn_protocol.values import value_class
from pknd.finding.search.matching.comments import CommentsFound, shown_comments
from pknd.finding.search.matching.matcher import matching_passages
from pknd.finding.search.matching.outsiders import has_all_words
from pknd.finding.search.matching.query_parsing import ParsedQuery
from pknd.finding.search.matching.texts import TextOf, no_text
from pknd.finding.search.peers.recent_hits import HitSource
from pknd.finding.search.presenting.sections import fragment_of
from pknd.library.reading.summaries import Holders, fields_of, summary_of, supplier_name
from pknd.library.reading.whereabouts import parent_note
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import Filter, StoredRecord
from pknd.storage.store.records.places import place_of

if TYPE_CHECKING:
    from pknd.finding.search.meaning.ranking import Question

_MIN_HITS_FOR_PASSER_BY = 5
"""A shorter list has no place to spare for a passer-by."""
Sources = Mapping[Cid, Collection[DeviceId]]
"""For each record id, the devices that answered with that record."""


@dataclass(slots=True)
class QueryState:
    """State of one running query: the records found so far, with their ranks and passages, by record id.

    `statistics` are the word and document counts for ranking. `sent` is the query and statistics to send to
    peers, or None if nothing can be sent. `parsed_query` is the parsed query with its spelling corrections.
    `comments` has the matching comments by item. `arriving` is true if items were being received or indexed.
    """

    query: Query
    statistics: Statistics
    sent: tuple[Query, Statistics] | None
    wanted: Filter
    parsed_query: ParsedQuery
    arriving: bool = False
    in_all_languages: Query | None = None
    """The query with the stems that any peer's sketch may have."""
    correctable: Collection[str] = ()
    """The typed words that a peer may correct."""
    claims: dict[Cid, Sequence[tuple[str, str]]] = field(default_factory=dict)
    """The hits that rank by a peer's word, each with the corrections by which it was found."""
    searched: set[Cid] = field(default_factory=set)
    """Peers' hits whose texts are here, so that no claim counts for them."""
    by_parts: Collection[int] = ()
    """Documents that have a word of the query only within a compound."""
    comments: CommentsFound = field(default_factory=dict)
    solved: Collection[Cid] = ()
    """The matching questions that are solved, by item."""
    held: dict[Cid, StoredRecord] = field(default_factory=dict)
    ranks: dict[Cid, Rank] = field(default_factory=dict)
    passages: dict[Cid, Passage | None] = field(default_factory=dict)
    peer_passages: dict[Cid, Passage] = field(default_factory=dict)
    hit_sources: dict[Cid, HitSource] = field(default_factory=dict)
    summaries: dict[Cid, dict[str, Any]] = field(default_factory=dict)
    """The fields of the hits shown so far. Each update shows them again."""
    variants: Variants = field(default_factory=Variants)
    text_of: TextOf = no_text
    confirmed: set[Cid] = field(default_factory=set)
    """Ids of the records in which all phrases were found, locally or by a peer that has the record."""
    question: Question | None = None
    """The query's embedding, if search by meaning is working."""
    meaning_problem: str = ""
    _groups: tuple[PeopleView, list[VariantGroup]] | None = None
    """Cached result of `groups`, cleared when a hit is added or its rank changes."""

    def enter(self, held: StoredRecord, ranked: Rank, passage: Passage | None, *, confirmed: bool) -> None:
        if held.record.item_id in self.solved:
            ranked = replace(ranked, solved=SOLVED)
        if self.ranks.get(held.record.id) != ranked:
            self._groups = None
        self.held[held.record.id] = held
        if confirmed:
            self.confirmed.add(held.record.id)
        self.ranks[held.record.id] = ranked
        if passage is not None:
            self.peer_passages.setdefault(held.record.id, passage)

    def unconfirmed_authors(self, most: int) -> set[AuthorId]:
        """Return the authors of the top `most` hits that are not yet known to match the quoted phrases.

        This runs on the event loop each time a peer answers.
        """
        if not (self.query.phrases or self.query.excluded_phrases):
            return set()
        best = nsmallest(most, self.ranks, key=lambda cid: (-self.ranks[cid].score, cid))
        return {self.held[cid].record.author for cid in best if cid not in self.confirmed}

    async def grouped(self, view: PeopleView, request: QueryRequest) -> list[VariantGroup]:
        """Return the hits to show, best first. Near-duplicates are grouped, unless `request.each` is set.

        Comparing many long texts is slow, so the result is cached, and computed outside the database threads.
        """
        if self._groups is None or self._groups[0] is not view:
            return await asyncio.to_thread(self.groups, view, request)
        return self._groups[1]

    def groups(self, view: PeopleView, request: QueryRequest) -> list[VariantGroup]:
        """Sort, group and cache the hits in this thread. `request` must not change during a query."""
        self._groups = view, self._compared(view, request)
        return self._groups[1]

    def _compared(self, view: PeopleView, request: QueryRequest) -> list[VariantGroup]:
        held = {cid for cid, one in self.held.items() if one.rowid}
        old = outdated([one.record for one in self.held.values()], view.near, held)
        shown, items = [], set[Cid]()
        for cid, rank in sorted(self.ranks.items(), key=lambda entry: (-entry[1].score, entry[0])):
            if cid not in old and rank.score > 0:
                record = self.held[cid].record
                if cid in held and self.held[cid].head:
                    # The current versions of an item are one text to its readers.
                    if record.item_id in items:
                        continue
                    items.add(record.item_id)
                believed = without_sketch(record) if record.author in view.doubted else record
                is_page = record.kind in ("page", "note") and record.audience in view.circles
                shown.append(Ranked(believed, rank.distance * rank.crowd, is_page))
        if request.each or len(shown) < 2:
            groups = [VariantGroup(one) for one in shown[: request.limit]]
        else:
            groups = self.variants.grouped(shown, request.limit)
        return self._with_passer_by(groups, shown)

    def _with_passer_by(self, groups: list[VariantGroup], hits: Sequence[Ranked]) -> list[VariantGroup]:
        """Give the last place to a passer-by's exact match, so that weak matches do not hide a newcomer."""
        if (
            len(groups) < _MIN_HITS_FOR_PASSER_BY
            or (last := self.ranks[groups[-1].shown.record.id]).is_passer_by
        ):
            return groups
        copies = {one.record.id for group in groups for one, _ in group.variants}
        for hit in hits:
            rank = self.ranks[hit.record.id]
            is_better = rank.is_passer_by and rank.score / PASSER_BY > last.score
            if is_better and hit.record.id not in copies and has_all_words(hit.record, self.query):
                return [*groups[:-1], VariantGroup(hit)]
        return groups

    def sent_weight(self) -> float:
        """Add up the weights of the terms that peers get."""
        sent = self.sent[0] if self.sent else self.query
        words = {term.word for term in (self.query if sent.text == self.query.text else sent).terms}
        pairs = zip(self.query.terms, self.statistics.weights(), strict=True)
        return sum(weight for term, weight in pairs if term.word in words)

    def has_wrong_correction(self) -> bool:
        """Tell whether a peer has a word that was taken for a typing error."""
        return any(map(self._is_written, {typo.word for typo in self.corrected(self.claims)}))

    def corrected(self, hits: Iterable[Cid]) -> tuple[Suggestion, ...]:
        """List this computer's corrections, and then those by which peers found some hits."""
        found = {(typo.word, typo.instead.casefold()): typo for typo in self.parsed_query.corrected}
        counts = Counter(pair for cid in hits for pair in self.claims.get(cid, ()))
        for (word, instead), documents in counts.items():
            found.setdefault((word, instead.casefold()), Suggestion(word, instead, documents))
        return tuple(found.values())

    def still_meant(self, corrected: Sequence[Suggestion]) -> tuple[Suggestion, ...]:
        """Return the spelling suggestions, except for typed words that occur in a peer's hits."""
        words = {typo.word for typo in corrected}
        offered = (typo for typo in self.parsed_query.meant if typo.word not in words)
        return (*corrected, *(typo for typo in offered if not self._is_written(typo.word)))

    def _is_written(self, word: str) -> bool:
        stems = {term.word: term.stems - term.local for term in (self.in_all_languages or self.query).terms}[
            word
        ]
        far = (
            held.record
            for cid, held in self.held.items()
            if not held.rowid and word not in dict(self.claims.get(cid, ()))
        )
        # A sketch lacks the late words of a long text.
        return any(not stems.isdisjoint(terms_of(record).classes) for record in far) or any(
            has_phrases(passage.text, [[word]]) for passage in self.peer_passages.values()
        )


@value_class
class Shown:
    """Hits to display, and spelling suggestions (`meant`) for unknown words of the query."""

    hits: tuple[Hit, ...]
    meant: tuple[Suggestion, ...]
    corrected: tuple[Suggestion, ...]


@value_class
class Presenter:
    """Builder of the search hits that the user sees. It runs in a database reader thread."""

    request: QueryRequest
    state: QueryState
    view: PeopleView
    holders: Holders
    sources: Sources

    def shown(self, db: sqlite3.Connection, groups: Sequence[VariantGroup], *, final: bool) -> Shown:
        """Build the hits with their summaries and passages. Only a final result suggests spellings."""
        ids = [group.shown.record.id for group in groups]
        self._find_passages(db, ids)
        summaries = [self._summary(db, cid) for cid in ids]
        hits = tuple(self._hit(db, *pair) for pair in zip(groups, summaries, strict=True))
        corrected = self.state.corrected(ids)
        return Shown(hits, self.state.still_meant(corrected) if final else (), corrected)

    def _hit(self, db: sqlite3.Connection, group: VariantGroup, summary: Mapping[str, Any]) -> Hit:
        state, cid = self.state, group.shown.record.id
        rank, held = state.ranks[cid], state.held[cid]
        own, theirs = state.passages.get(cid), state.peer_passages.get(cid)
        passage = (theirs or own) if cid in state.claims else (own or theirs)
        comments = state.comments.get(held.record.item_id, ())
        question, place = state.question, place_of(db, held.record.item_id)
        return Hit(
            **summary,
            folder=(place and place.path) or TOP,
            attached_to=parent_note(db, held.record.item_id) if place and place.is_attached else None,
            score=rank.score,
            passage=None if passage is None else passage.text,
            marks=() if passage is None else tuple(starmap(Mark, passage.marks)),
            section="" if passage is None else passage.section,
            fragment="" if passage is None else fragment_of(passage),
            page=None if passage is None else passage.page,
            seconds=None if passage is None else passage.seconds,
            explain=rank.explained() if self.request.explain else None,
            confirmed=cid in state.confirmed,
            by_meaning=question is not None and question.is_sole_reason(cid),
            text_parts=question.explained(cid) if question and self.request.explain else None,
            remarks=shown_comments(db, held, comments, state.query, state.statistics, self.view),
            variants=tuple(
                Variant(
                    **self._summary(db, one.record.id),
                    score=state.ranks[one.record.id].score,
                    likeness=likeness.value,
                )
                for one, likeness in group.variants[:MAX_VARIANTS]
            ),
        )

    def _summary(self, db: sqlite3.Connection, cid: Cid) -> dict[str, Any]:
        known = self.state.summaries
        if cid not in known:
            known[cid] = fields_of(summary_of(db, self.state.held[cid], self.view, self.holders))
        values = dict(known[cid])
        if (
            hit_source := self.state.hit_sources.get(cid)
        ) and hit_source.record.author not in self.view.neighbours:
            author, name = hit_source.record.author, hit_source.claimed_name
            values["through"] = supplier_name(self.view, hit_source.supplier) or values["through"]
            if name and author not in self.view.names and author not in self.view.known:
                values |= {"author_name": name, "author_claimed": True}
        if answered := self.sources.get(cid):
            values["sources"] = tuple(dict.fromkeys((*values["sources"], *(one.hex() for one in answered))))
        return values

    def _find_passages(self, db: sqlite3.Connection, ids: Sequence[Cid]) -> None:
        found, text_of = self.state, self.state.text_of
        # A peer's passage is better than an excerpt, but only a local text tells the section.
        new = [
            found.held[cid]
            for cid in ids
            if cid not in found.passages and (cid not in found.peer_passages or text_of(db, found.held[cid]))
        ]
        found.passages |= matching_passages(
            db, new, found.parsed_query, found.statistics, found.by_parts, text_of, found.question
        )
