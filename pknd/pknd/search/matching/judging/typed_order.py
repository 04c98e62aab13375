"""Judging whether a hit has a query exactly as it was typed: its words in their order, or its codes.

The index of stems cannot tell, since it has neither stop words nor word order, and splits "v1.2" into words
(SPEC, Search, The typed order; Codes).
"""

import sqlite3
from collections.abc import Iterable
from heapq import nlargest

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.search.names import naming_terms
from pkn_protocol.search.passages import Passage
from pkn_protocol.search.phrases import fold_words
from pkn_protocol.search.query import Query, stop_languages
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.search.weights import IN_TEXT_BOOST, IN_TITLE_BOOST, WHOLE_TITLE_BOOST
from pkn_protocol.text.asked import plain_words
from pkn_protocol.text.forms import AMBIGUOUS_WORDS
from pkn_protocol.text.word_hashes import HASH_BYTES, word_hashes
from pknd.search.matching.hits import MEANING, AnyHit
from pknd.search.matching.reading.exact_matches import (
    ExactPattern,
    as_typed_pattern,
    item_has_pattern,
)
from pknd.search.matching.reading.texts import TextLoader, no_text
from pknd.storage.store.index.term_vectors import passages_of
from pknd.storage.store.records.lookup import AnyRecord

_HITS_THAT_SHOW_PASTING = 10


class ExactCheck:
    """Judge of the exact matches in the hits of one query."""

    def __init__(self, query: Query, statistics: Statistics, text_of: TextLoader) -> None:
        self._text_of = text_of
        self.pattern = as_typed_pattern(query)
        self._query_weight = sum(statistics.weights()[at] for at in naming_terms(query.terms))
        self.has_only_stop_words = all(map(stop_languages, query.words))
        self.has_dashes = bool(query.excluded) or " -" in f" {query.text}"
        self._order_matters = len(self.pattern.hashes) > HASH_BYTES or self.has_dashes
        self._is_all_quoted = query.phrases == (query.words,)
        self.counts_texts = self._order_matters and not self._is_all_quoted
        """Whether the order earns a text a boost. All hits of a quoted query have it."""
        self._are_hashes_enough = not self.has_dashes and all(
            word.isalnum() and word not in AMBIGUOUS_WORDS for word in query.words
        )
        self.peer_passages: dict[Cid, Passage] = {}
        """The passages that peers have sent, which alone may show the order in a text that is not here."""
        self._multiples: dict[Cid, float] = {}
        self._patterns_found: dict[tuple[Cid, tuple[str, ...]], bool] = {}

    def order_boost(self, db: sqlite3.Connection, version: AnyRecord) -> float:
        """Return the amount that an item's text score gains for having the words in their order, or 0."""
        cid = version.record.id
        if cid not in self._multiples:
            self._multiples[cid] = self._judge_order(db, version) if self.pattern.hashes else 0.0
        return self._multiples[cid] * self._query_weight

    def is_pasted(self, db: sqlite3.Connection, hits: Iterable[AnyHit]) -> bool:
        """Tell whether one of the best hits by words has the query's words in a row.

        A question with these words does not count, since the user may have asked it herself.
        """
        texts = (hit for hit in hits if hit.version.record.kind != "question")
        best_hits = nlargest(_HITS_THAT_SHOW_PASTING, texts, _score_by_words)
        if self._is_all_quoted or any(self.order_boost(db, hit.version) for hit in best_hits):
            return True
        # A peer could invent such a passage, so it counts only for a hit that it cannot lift any further.
        passage = self.peer_passages.get(best_hits[0].version.record.id) if best_hits else None
        return bool(passage and self.pattern.occurs_in(passage.text))

    def has_code(self, db: sqlite3.Connection, version: AnyRecord, code: ExactPattern) -> bool:
        key = version.record.id, code.words
        if key not in self._patterns_found:
            self._patterns_found[key] = self._has_pattern(db, version, code)
        return self._patterns_found[key]

    def _judge_order(self, db: sqlite3.Connection, version: AnyRecord) -> float:
        item = body_of(version.record)
        pattern = self.pattern
        if pattern.hashes in word_hashes(item.title) and pattern.occurs_in(item.title):
            if fold_words(plain_words(item.title)) == fold_words(pattern.words):
                return WHOLE_TITLE_BOOST
            if self._order_matters or self.has_only_stop_words:
                return IN_TITLE_BOOST
        if not self.counts_texts:
            return 0.0
        if self._are_hashes_enough:
            passages = passages_of(db, version)
            is_found = pattern.hashes in (passages.words if passages else word_hashes(item.excerpt))
        else:
            is_found = self._has_pattern(db, version, pattern)
        return IN_TEXT_BOOST if is_found else 0.0

    def _has_pattern(self, db: sqlite3.Connection, version: AnyRecord, pattern: ExactPattern) -> bool:
        return bool(item_has_pattern(db, version, pattern, self._text_of if version.rowid else no_text))


def _score_by_words(hit: AnyHit) -> float:
    return hit.rank.with_text(hit.rank.text_without(MEANING)).score
