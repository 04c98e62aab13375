"""State of a running query: the hits found so far, here and by peers."""

from __future__ import annotations

import asyncio
import sqlite3
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field, replace
from heapq import nsmallest
from typing import TYPE_CHECKING, Any

from pkn_protocol.control.query import (
    QueryRequest,
    Suggestion,
)
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.search.documents import terms_of, without_sketch
from pkn_protocol.search.passages import Passage
from pkn_protocol.search.phrases import has_phrases
from pkn_protocol.search.query import Query
from pkn_protocol.search.rank import PASSER_BY_FACTOR, SOLVED_FACTOR, Rank
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.search.variants import Ranked, VariantGroup, Variants, outdated
from pknd.finding.search.hit_source import HitSource
from pknd.finding.search.matching.comments import CommentsByItem
from pknd.finding.search.matching.local import LocalHit
from pknd.finding.search.matching.outsiders import has_all_words
from pknd.finding.search.matching.query_parsing import ParsedQuery
from pknd.finding.search.matching.ranking_context import Scoring
from pknd.finding.search.matching.texts import TextLoader, no_text
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import ItemFilter, StoredRecord

if TYPE_CHECKING:
    from pknd.finding.search.meaning.ranking import QueryEmbedding

_MIN_HITS_BEFORE_STRANGER = 5
"""Minimum length of a result list whose last place may go to a passer-by (an unknown author)."""


@dataclass(slots=True)
class QueryState:
    """State of one running query: the records found so far, with their ranks and passages, by record id.

    `statistics` are the word and document counts for ranking. `sent_to_peers` is the query and statistics
    that peers get, or None if nothing can be sent. `parsed_query` has the spelling corrections. `comments`
    has the matching comments by item. `items_arriving` is true if items were being received or indexed.
    """

    query: Query
    statistics: Statistics
    sent_to_peers: tuple[Query, Statistics] | None
    filters: ItemFilter
    parsed_query: ParsedQuery
    scoring: Scoring
    items_arriving: bool = False
    multilingual_query: Query | None = None
    """The query with the stems that any peer's sketch may have."""
    correctable_words: Collection[str] = ()
    """The typed words that a peer may correct."""
    peer_claims: dict[Cid, Sequence[tuple[str, str]]] = field(default_factory=dict)
    """Hits that rank by the score that a peer claims, each with the spelling corrections that found it."""
    locally_searched: set[Cid] = field(default_factory=set)
    """Peers' hits whose texts are stored locally. They are scored locally, whatever a peer claims."""
    compound_docs: Collection[int] = ()
    """Documents that have a word of the query only within a compound."""
    comments: CommentsByItem = field(default_factory=dict)
    solved: Collection[Cid] = ()
    """The matching questions that are solved, by item."""
    records: dict[Cid, StoredRecord] = field(default_factory=dict)
    ranks: dict[Cid, Rank] = field(default_factory=dict)
    passages: dict[Cid, Passage | None] = field(default_factory=dict)
    peer_passages: dict[Cid, Passage] = field(default_factory=dict)
    hit_sources: dict[Cid, HitSource] = field(default_factory=dict)
    summaries: dict[Cid, dict[str, Any]] = field(default_factory=dict)
    """Cached summary fields of the hits shown so far, since each update shows them again."""
    variants: Variants = field(default_factory=Variants)
    text_of: TextLoader = no_text
    confirmed: set[Cid] = field(default_factory=set)
    """Ids of the records in which all phrases were found, locally or by a peer that has the record."""
    embedding: QueryEmbedding | None = None
    """The query's embedding, if search by meaning is working."""
    meaning_problem: str = ""
    _groups: tuple[PeopleView, list[VariantGroup]] | None = None
    """Cached result of `update_groups`, cleared when a hit is added or its rank changes."""

    @property
    def sent_query(self) -> Query:
        """The query as peers get it, or the local one if nothing can be sent."""
        return self.sent_to_peers[0] if self.sent_to_peers else self.query

    def add_hit(self, stored: StoredRecord, rank: Rank, passage: Passage | None, *, confirmed: bool) -> None:
        """Add a hit, or replace its rank. `passage` is a peer's, and is kept only if it is the first."""
        cid = stored.record.id
        if stored.record.item_id in self.solved:
            rank = replace(rank, solved=SOLVED_FACTOR)
        if self.ranks.get(cid) != rank:
            self._groups = None
        self.records[cid] = stored
        if confirmed:
            self.confirmed.add(cid)
        self.ranks[cid] = rank
        if passage is not None:
            self.peer_passages.setdefault(cid, passage)

    def hits_by_id(self) -> dict[Cid, LocalHit]:
        return {
            cid: LocalHit(self.records[cid], rank.text, cid in self.confirmed, rank)
            for cid, rank in self.ranks.items()
        }

    def is_scattered(self, db: sqlite3.Connection, stored: StoredRecord) -> bool | None:
        """Tell whether a hit has words of the query only far apart. None if its summary cannot tell."""
        if any(comment.has_all_words for comment in self.comments.get(stored.record.item_id, ())):
            return False
        return self.scoring.coverage.is_scattered(db, stored)

    def unconfirmed_authors(self, limit: int) -> set[AuthorId]:
        """Return the authors of the top `limit` hits that are not yet known to match the quoted phrases.

        This runs on the event loop each time a peer answers.
        """
        if not (self.query.phrases or self.query.excluded_phrases):
            return set()
        best = nsmallest(limit, self.ranks, key=lambda cid: (-self.ranks[cid].score, cid))
        return {self.records[cid].record.author for cid in best if cid not in self.confirmed}

    async def get_groups(self, view: PeopleView, request: QueryRequest) -> list[VariantGroup]:
        """Return the hits to show, best first. Near-duplicates are grouped, unless `request.each` is set.

        Comparing many long texts is slow, so the result is cached, and computed outside the database threads.
        """
        if self._groups is None or self._groups[0] is not view:
            return await asyncio.to_thread(self.update_groups, view, request)
        return self._groups[1]

    def update_groups(self, view: PeopleView, request: QueryRequest) -> list[VariantGroup]:
        """Sort, group and cache the hits in this thread. `request` must not change during a query."""
        self._groups = view, self._group_hits(view, request)
        return self._groups[1]

    def sent_terms_weight(self) -> float:
        """Add up the weights of the terms that peers get."""
        terms = self.query.terms
        if self.sent_query.text != self.query.text:
            terms = self.sent_query.terms
        sent_words = {term.word for term in terms}
        pairs = zip(self.query.terms, self.statistics.weights(), strict=True)
        return sum(weight for term, weight in pairs if term.word in sent_words)

    def has_wrong_correction(self) -> bool:
        """Tell whether a peer's hit contains a word that was corrected as a typo."""
        corrected_words = {typo.word for typo in self.list_corrections(self.peer_claims)}
        return any(self._occurs_in_peer_hits(word) for word in corrected_words)

    def list_corrections(self, hits: Iterable[Cid]) -> tuple[Suggestion, ...]:
        """List the local spelling corrections, and then those by which peers found any of `hits`."""
        corrections = {(typo.word, typo.instead.casefold()): typo for typo in self.parsed_query.corrections}
        counts = Counter(pair for cid in hits for pair in self.peer_claims.get(cid, ()))
        for (word, replacement), documents in counts.items():
            corrections.setdefault((word, replacement.casefold()), Suggestion(word, replacement, documents))
        return tuple(corrections.values())

    def remaining_suggestions(self, corrections: Sequence[Suggestion]) -> tuple[Suggestion, ...]:
        """Return the spelling suggestions, except for typed words that occur in a peer's hits."""
        corrected_words = {typo.word for typo in corrections}
        uncorrected = [typo for typo in self.parsed_query.suggestions if typo.word not in corrected_words]
        suggestions = [typo for typo in uncorrected if not self._occurs_in_peer_hits(typo.word)]
        return (*corrections, *suggestions)

    def _group_hits(self, view: PeopleView, request: QueryRequest) -> list[VariantGroup]:
        hits = self._list_current_hits(view)
        if request.each or len(hits) < 2:
            groups = [VariantGroup(hit) for hit in hits[: request.limit]]
        else:
            groups = self.variants.grouped(hits, request.limit)
        return self._include_stranger_exact_match(groups, hits)

    def _list_current_hits(self, view: PeopleView) -> list[Ranked]:
        """List the hits best first, without outdated versions."""
        stored_ids = {cid for cid, stored in self.records.items() if stored.rowid}
        records = [stored.record for stored in self.records.values()]
        outdated_ids = outdated(records, view.trust_network, stored_ids)
        hits = []
        seen_items = set[Cid]()
        for cid, rank in sorted(self.ranks.items(), key=lambda entry: (-entry[1].score, entry[0])):
            is_shown = cid not in outdated_ids and rank.score > 0
            if not is_shown:
                continue
            record = self.records[cid].record
            if cid in stored_ids and self.records[cid].head:
                # The current versions of an item are one text to its readers.
                if record.item_id in seen_items:
                    continue
                seen_items.add(record.item_id)
            is_page = record.kind in ("page", "note") and record.audience in view.circles
            if record.author in view.doubted_authors:
                record = without_sketch(record)
            hits.append(Ranked(record, rank.distance * rank.crowd, is_page))
        return hits

    def _include_stranger_exact_match(
        self, groups: list[VariantGroup], hits: Sequence[Ranked]
    ) -> list[VariantGroup]:
        """Give the last place to a passer-by's exact match, so that weak matches do not hide a newcomer."""
        if len(groups) < _MIN_HITS_BEFORE_STRANGER:
            return groups
        last_rank = self.ranks[groups[-1].shown.record.id]
        if last_rank.is_passer_by:
            return groups
        variant_ids = {variant.record.id for group in groups for variant, _ in group.variants}
        for hit in hits:
            rank = self.ranks[hit.record.id]
            is_better = rank.is_passer_by and rank.score / PASSER_BY_FACTOR > last_rank.score
            if is_better and hit.record.id not in variant_ids and has_all_words(hit.record, self.query):
                return [*groups[:-1], VariantGroup(hit)]
        return groups

    def _occurs_in_peer_hits(self, word: str) -> bool:
        """Tell whether a peer's hit has a typed word, apart from hits that a correction of it found."""
        query = self.multilingual_query or self.query
        terms_by_word = {term.word: term for term in query.terms}
        stems = terms_by_word[word].stems - terms_by_word[word].local
        for cid, stored in self.records.items():
            if stored.rowid or word in dict(self.peer_claims.get(cid, ())):
                continue
            if not stems.isdisjoint(terms_of(stored.record).classes):
                return True
        # A sketch lacks the late words of a long text.
        return any(has_phrases(passage.text, [[word]]) for passage in self.peer_passages.values())
