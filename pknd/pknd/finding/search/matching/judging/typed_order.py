"""Matching of a query exactly as it was typed: whole titles, words in their order, and pasted commands.

The index of stems cannot find all such matches, since it has neither stop words nor word order (SPEC, Search,
The typed order).
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator, Sequence
from dataclasses import replace

from pkn_protocol.pages.history import body_of
from pkn_protocol.search.names import hash_title, hash_title_word, naming_terms
from pkn_protocol.search.phrases import fold_words
from pkn_protocol.search.query import Query, stop_languages
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.text.asked import plain_words
from pkn_protocol.text.forms import AMBIGUOUS_WORDS
from pkn_protocol.text.languages import primary
from pkn_protocol.text.word_hashes import HASH_BYTES, phrase_hashes, word_hashes
from pknd.finding.search.matching.hits import LocalHit
from pknd.finding.search.matching.reading.exact_matches import as_typed_pattern, item_has_pattern
from pknd.finding.search.matching.reading.texts import TextLoader
from pknd.finding.search.matching.sources.local import Ranker
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.scores import RankedMatches
from pknd.storage.store.index.term_vectors import (
    documents_missing_phrases,
    documents_with_phrase,
    passages_of,
)
from pknd.storage.store.records.lookup import StoredRecord

_IN_TEXT_BOOST, _IN_TITLE_BOOST, _WHOLE_TITLE_BOOST = 2.0, 2.5, 5.0
"""Score boosts for a query found as typed: in the text, in the title, or as the whole title.

Each is a multiple of the summed weights of the query's terms. For comparison, a title that has the query's
words in any order scores 4.2 times that sum without a boost.
"""
_MAX_EXAMINED_TEXTS = 64
"""Maximum number of texts that are checked for the query's word order.

Of the texts that have all the query's words, the newest are checked.

There is no limit for a query with dashes, such as a pasted command. A dash excludes the word after it, so the
ordinary search would miss the very text from which the command was copied.
"""
_MIN_SCORE = 1e-6


class WordOrderBooster:
    """Score booster for items that contain a query exactly as typed, in their title or their text."""

    def __init__(self, query: Query, statistics: Statistics) -> None:
        self._query = query
        self._statistics = statistics
        self._pattern = as_typed_pattern(query)
        self._query_terms_weight = sum(statistics.weights()[at] for at in naming_terms(query.terms))
        self._only_stop_words = all(map(stop_languages, query.words))
        self._has_dashes = bool(query.excluded) or " -" in f" {query.text}"
        self._order_matters = len(self._pattern.hashes) > HASH_BYTES or self._has_dashes
        self._is_phrase = query.phrases == (query.words,)
        self._are_phrase_hashes_enough = not self._has_dashes and all(
            word.isalnum() and word not in AMBIGUOUS_WORDS for word in query.words
        )

    def boost_for(self, db: sqlite3.Connection, stored: StoredRecord, text_of: TextLoader) -> float:
        """Return the amount to add to an item's text score for containing the query as typed, or 0."""
        item = body_of(stored.record)
        pattern = self._pattern
        if not pattern.hashes:
            return 0.0
        if pattern.hashes in word_hashes(item.title) and pattern.occurs_in(item.title):
            if fold_words(plain_words(item.title)) == fold_words(pattern.words):
                return _WHOLE_TITLE_BOOST * self._query_terms_weight
            if self._order_matters or self._only_stop_words:
                return _IN_TITLE_BOOST * self._query_terms_weight
        if self._is_phrase or not self._order_matters:
            return 0.0
        if self._are_phrase_hashes_enough:
            passages = passages_of(db, stored)
            is_found = pattern.hashes in (passages.words if passages else word_hashes(item.excerpt))
        else:
            is_found = bool(item_has_pattern(db, stored, pattern, text_of))
        return _IN_TEXT_BOOST * self._query_terms_weight * is_found

    def boost_hits(
        self,
        db: sqlite3.Connection,
        index: IndexReader,
        hits: Sequence[LocalHit],
        text_of: TextLoader,
        ranker: Ranker,
    ) -> list[LocalHit]:
        """Boost the hits that contain the query as typed.

        Also add the items that contain the query as typed but are not yet among the `hits`.

        `ranker` is a function that takes a query and (document, score) pairs as `scored`, and returns ranked
        hits.
        """
        query = self._query
        hits = [*hits, *self._find_phrase_hits(db, index, hits, ranker)]
        if not self._pattern.hashes:
            return hits
        known_docs = {hit.stored.rowid for hit in hits}
        candidate_sets = [*self._title_candidates(index), self._word_order_candidates(db, index, known_docs)]
        all_candidates = set[int]().union(*candidate_sets)
        boosted_hits = [
            _with_boost(hit, self.boost_for(db, hit.stored, text_of))
            if hit.stored.rowid in all_candidates
            else hit
            for hit in hits
        ]
        # An item that has the dashes too is not excluded by them.
        pasted_query = replace(query, excluded=()) if query.excluded else query
        for candidates in candidate_sets:
            if docs := candidates - known_docs:
                known_docs |= docs
                extra_hits = ranker(pasted_query, scored=self._score_docs(db, index, pasted_query, docs))
                boosted_hits += [
                    _with_boost(hit, boost)
                    for hit in extra_hits
                    if (boost := self.boost_for(db, hit.stored, text_of))
                ]
        return boosted_hits

    def _title_candidates(self, index: IndexReader) -> Iterator[set[int]]:
        yield set(index.documents_named(hash_title(self._query.text)))
        if self._only_stop_words:
            yield set.intersection(
                *(set(index.documents_named(hash_title_word(word))) for word in set(self._query.words))
            )

    def _word_order_candidates(
        self, db: sqlite3.Connection, index: IndexReader, known_docs: set[int]
    ) -> set[int]:
        """Pick the documents that may have the query's words consecutively and in the typed order.

        The candidates come from `known_docs`, which are already hits, and from the index.
        """
        query = self._query
        hashes = self._pattern.hashes
        if self._is_phrase or not self._order_matters:
            return known_docs if self._order_matters else set()
        terms = [term.stems for term in (*query.terms, *query.excluded) if not stop_languages(term.word)]
        if not terms:
            return known_docs.union(index.newest_with_hashes(hashes, ["", *index.languages()]))
        docs = index.documents_with_all(terms)
        if candidates := known_docs.intersection(docs):
            candidates -= documents_missing_phrases(db, [*candidates], [hashes])
        # Two words are seldom a quotation, and many texts have both.
        if self._has_dashes or not (candidates or len(query.words) == 2):
            others = [
                doc
                for doc in docs[0 if self._has_dashes else -_MAX_EXAMINED_TEXTS :]
                if doc not in known_docs
            ]
            candidates.update(documents_with_phrase(db, others, hashes) if others else ())
        return candidates

    def _find_phrase_hits(
        self,
        db: sqlite3.Connection,
        index: IndexReader,
        hits: Sequence[LocalHit],
        ranker: Ranker,
    ) -> list[LocalHit]:
        """Find hits for the quoted phrases that a search by stems misses.

        Such a phrase consists only of stop words, or has words whose stems change with their accents.
        """
        query = self._query
        if not (hashes := max(map(phrase_hashes, query.phrases), key=len, default=b"")):
            return []
        if all(stop_languages(term.word) for term in query.terms):
            langs = ["", *index.languages()]
        else:
            # German stems have no accents. Only its stop words do.
            accented_langs = {"es", "fr"} if any(hit.confirmed for hit in hits) else {"de", "es", "fr", "ru"}
            langs = [lang for lang in index.languages() if primary(lang) in accented_langs]
        docs = set(index.newest_with_hashes(hashes, langs) if langs else ())
        docs -= {hit.stored.rowid for hit in hits}
        return ranker(query, scored=self._score_docs(db, index, query, docs)) if docs else []

    def _score_docs(
        self, db: sqlite3.Connection, index: IndexReader, query: Query, docs: set[int]
    ) -> list[tuple[int, float]]:
        scores = RankedMatches(db, query, self._statistics, index).scores_of(docs)
        return [(doc, max(score, _MIN_SCORE)) for doc, score in scores.items()]


def _with_boost(hit: LocalHit, boost: float) -> LocalHit:
    return hit.with_score(hit.rank.text + boost) if boost else hit
