"""State of a running query: the hits found so far, here and by peers."""

import sqlite3
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from heapq import nsmallest
from typing import TYPE_CHECKING, Any, NamedTuple

from pkn_protocol.control.query import Hit, Suggestion
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.search.documents import terms_of
from pkn_protocol.search.documents import text_score as summary_score
from pkn_protocol.search.names import names_of
from pkn_protocol.search.ongoing import is_good_result
from pkn_protocol.search.passages import Passage
from pkn_protocol.search.phrases import has_phrases
from pkn_protocol.search.query import Query
from pkn_protocol.search.rank import Rank
from pkn_protocol.search.repetition import matching_sentences
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.search.variants import VariantGroup, Variants
from pkn_protocol.sync.common_texts import CommonTexts
from pknd.search.hit_source import HitSource
from pknd.search.matching.hits import AnyHit, RankedHit
from pknd.search.matching.judging.ranking_context import Scoring
from pknd.search.matching.parsing.query_parsing import ParsedQuery
from pknd.search.matching.reading.texts import TextLoader, no_text
from pknd.search.passages.hit_passages import HitQuoter
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import AnyRecord, ItemFilter, StoredRecord

if TYPE_CHECKING:
    from pknd.search.meaning.ranking import QueryEmbedding


class Arrangement(NamedTuple):
    """The hits to show, as they were chosen under one view of the user's people."""

    view: PeopleView
    groups: list[VariantGroup]
    wants_more: bool
    """Whether further matches could take the places of hits that repeat one line."""
    moves: Mapping[Cid, Mapping[str, int]]
    """With `explain`, the places by which each signal has moved a hit up."""
    dated_count: int = 0
    """With "newest first", the number of groups at the start that are good, and sorted by date."""


@dataclass(slots=True)
class QueryState:
    """State of one running query: the records found so far, with their ranks and passages, by record id.

    `statistics` are the word and document counts for ranking. `sent_to_peers` is the query and statistics
    that peers get, or None if nothing can be sent. `parsed_query` has the spelling corrections.
    `items_arriving` is true if items were being received or indexed.
    """

    query: Query
    statistics: Statistics
    sent_to_peers: tuple[Query, Statistics] | None
    filters: ItemFilter
    parsed_query: ParsedQuery
    scoring: Scoring
    items_arriving: bool = False
    newest_first: bool = False
    as_typed: bool = False
    """Whether no word was to be corrected, by the user's wish or since a peer's hit has it."""
    common_texts: Mapping[DeviceId, CommonTexts] = field(default_factory=dict)
    """The texts that a peer need not search, since they were all searched here."""
    correctable_words: Collection[str] = ()
    """The typed words that a peer may correct."""
    peer_claims: dict[Cid, Sequence[tuple[str, str]]] = field(default_factory=dict)
    """Hits that rank by the score that a peer claims, each with the spelling corrections that found it."""
    locally_searched: set[Cid] = field(default_factory=set)
    """Peers' hits whose texts were searched locally. They are scored locally, whatever a peer claims."""
    index_changes: int | None = None
    """The index's counter of changes at the time of the local search."""
    records: dict[Cid, AnyRecord] = field(default_factory=dict)
    ranks: dict[Cid, Rank] = field(default_factory=dict)
    peer_passages: dict[Cid, Passage] = field(init=False)
    vouched_passages: set[tuple[Cid, str]] = field(default_factory=set)
    """The peers' passages, by their texts, that a known person's own computer has quoted."""
    hit_sources: dict[Cid, HitSource] = field(default_factory=dict)
    summaries: dict[Cid, dict[str, Any]] = field(default_factory=dict)
    """Cached summary fields of the hits shown so far, since each update shows them again."""
    built_hits: dict[Cid, tuple[object, Hit]] = field(default_factory=dict)
    """The hits shown so far, each after the parts of it that an answer can change."""
    variants: Variants = field(default_factory=Variants)
    text_of: TextLoader = no_text
    confirmed: set[Cid] = field(default_factory=set)
    """Ids of the records in which all phrases were found, locally or by a peer that has the record."""
    embedding: QueryEmbedding | None = None
    """The query's embedding, if search by meaning is working."""
    question: str = ""
    """The query's words, if the reranker is to order the hits."""
    logits: dict[str, float] = field(default_factory=dict)
    """The reranker's logits for the texts that it has read."""
    meaning_problem: str = ""
    arrangement: Arrangement | None = None
    """Cached result of `arrange`, cleared when a hit is added, or its rank or passage changes."""
    _quoter: HitQuoter = field(init=False)

    def __post_init__(self) -> None:
        self._quoter = HitQuoter(self.scoring)
        self.peer_passages = self.scoring.exact.peer_passages

    @property
    def sent_query(self) -> Query:
        """The query as peers get it, or the local one if nothing can be sent."""
        return self.sent_to_peers[0] if self.sent_to_peers else self.query

    @property
    def received_query(self) -> Query:
        """The query with the stems that any peer's sketch may have, once a peer's hit has been ranked."""
        return self.scoring.coverage.received_query

    def add_hit(self, version: AnyRecord, rank: Rank, passage: Passage | None, *, confirmed: bool) -> None:
        """Add a hit, or replace its rank. `passage` is a peer's, and is kept only if it is the first."""
        cid = version.record.id
        if self.ranks.get(cid) != rank or (
            passage and cid not in self.peer_passages and cid not in self.locally_searched
        ):
            self.arrangement = None
        self.records[cid] = version
        if confirmed:
            self.confirmed.add(cid)
        self.ranks[cid] = rank
        if passage is not None:
            self.peer_passages.setdefault(cid, passage)

    def hits_by_id(self) -> dict[Cid, AnyHit]:
        return {
            cid: RankedHit(self.records[cid], cid in self.confirmed, rank) for cid, rank in self.ranks.items()
        }

    def confirming_people(self, limit: int, introducers: Mapping[AuthorId, AuthorId]) -> set[AuthorId]:
        """Return who can confirm the quoted phrases for those of the top `limit` hits that still need it.

        These are their authors, and the friends through whom a vouched author gets the query.
        This runs on the event loop each time a peer answers.
        """
        if not (self.query.phrases or self.query.excluded_phrases):
            return set()
        best = nsmallest(limit, self.ranks, key=lambda cid: (-self.ranks[cid].score, cid))
        authors = {self.records[cid].record.author for cid in best if cid not in self.confirmed}
        return authors | {introducers[author] for author in authors if author in introducers}

    def is_good(self, db: sqlite3.Connection, cid: Cid) -> bool:
        """Tell whether a hit has all the words together, or may answer as a note may answer a question."""
        version = self.records[cid]
        query = self.received_query
        if query.phrases and cid not in self.confirmed:
            return False
        coverage = self.scoring.coverage.of(db, version)
        if coverage.has_all:
            # The rule says so too, but needs the stems of the names first.
            return True
        names = names_of(body_of(version.record))
        is_good_at_score = partial(is_good_result, query, self.statistics, coverage, names)
        if not is_good_at_score(self.ranks[cid].text):
            return False
        depends_on_whole_score = coverage.is_long and coverage.has_most and not is_good_at_score(0.0)
        if not depends_on_whole_score:
            return True
        # The rule takes the score of the whole text, which neither a best part nor a peer's claim is.
        whole_score = summary_score(version.record, query, self.statistics) or 0.0
        return is_good_at_score(whole_score)

    def passages_of(self, db: sqlite3.Connection, further_by_id: Mapping[Cid, bool]) -> list[Passage | None]:
        """Return `passage_of` for several hits, which is quicker than one by one."""
        own_ids = [cid for cid in further_by_id if not self._is_quoted_by_peer(db, cid)]
        self._quoter.quote_all(db, [(self.records[cid], further_by_id[cid]) for cid in own_ids])
        return [self.passage_of(db, cid, further=further) for cid, further in further_by_id.items()]

    def passage_of(self, db: sqlite3.Connection, cid: Cid, *, further: bool) -> Passage | None:
        """Return a hit's passage. It may have further ones even if they are not asked for."""
        if self._is_quoted_by_peer(db, cid):
            return self.peer_passages[cid]
        return self._quoter.quote(db, self.records[cid], further=further) or self.peer_passages.get(cid)

    def is_hearsay(self, db: sqlite3.Connection, cid: Cid) -> bool:
        """Tell whether a hit's passage is only the claim of a computer that the user does not know."""
        passage = self.peer_passages.get(cid)
        if passage is None or (cid, passage.text) in self.vouched_passages:
            return False
        return self.passage_of(db, cid, further=False) is passage

    def sentences_of(self, db: sqlite3.Connection, cid: Cid) -> frozenset[str] | None:
        """Return a hit's best matching sentences, or None if too many texts have been compared."""
        if self._is_quoted_by_peer(db, cid):
            return matching_sentences(self.peer_passages[cid])
        return self._quoter.sentences_of(db, self.records[cid])

    def can_quote_later(self, db: sqlite3.Connection, cid: Cid) -> bool:
        """Tell whether this computer could show a hit again without the peers' answers."""
        return isinstance(self.records[cid], StoredRecord) and not self._is_quoted_by_peer(db, cid)

    def _is_quoted_by_peer(self, db: sqlite3.Connection, cid: Cid) -> bool:
        """Prefer the passage of the machine that scored a hit, and a peer's to one from the excerpt."""
        if cid not in self.peer_passages:
            return False
        return cid in self.peer_claims or not self.text_of(db, self.records[cid]).content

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

    def _occurs_in_peer_hits(self, word: str) -> bool:
        """Tell whether a peer's hit has a typed word, apart from hits that a correction of it found."""
        query = self.received_query
        terms_by_word = {term.word: term for term in query.terms}
        stems = terms_by_word[word].stems - terms_by_word[word].local
        for cid, version in self.records.items():
            if version.rowid or word in dict(self.peer_claims.get(cid, ())):
                continue
            if not stems.isdisjoint(terms_of(version.record).classes):
                return True
        # A sketch lacks the late words of a long text.
        return any(has_phrases(passage.text, [[word]]) for passage in self.peer_passages.values())
