"""Top-k retrieval from the postings alone (SPEC, Search, The text score).

This is MaxScore (Turtle and Flood, 1995). Scores accumulate in one array, rarest words first, until the
remaining words could not lift a new document to the top. Those frequent words are then looked up only for the
candidates. The result is exact, since asking for more documents accumulates more words.
"""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from functools import lru_cache
from typing import TypeAlias

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.number_sets import are_among
from pkn_protocol.search.names import MAX_QUERY_WORDS, WEIGHTS, naming_terms
from pkn_protocol.search.query import Query, stop_languages
from pkn_protocol.search.scoring import K1, Statistics, norm_of
from pkn_protocol.text.headings import HEADING_WEIGHT
from pkn_protocol.text.sketch import CLASS_FREQUENCY, LENGTH_CODES, length_of_code
from pkn_protocol.values import dataclass, value_class
from pknd.storage.store.index.index import IndexReader, in_other_languages
from pknd.storage.store.index.postings import Codes, Words, classes_of, documents_of, name_of

Scores: TypeAlias = NDArray[np.float64]
_CODE_BITS = 8
_LAST_CODE = (1 << _CODE_BITS) - 1
_FIRST_ASKED = 64
_GROWTH = 8
_LOOK = 8
"""Cost of looking up one document, in accumulated postings."""
_CHECK = 2
"""Cost of checking whether a document is a candidate."""
_SHORT = 8192
"""Fixed cost of either step."""
_ROUNDING = 1e-9
"""Relative margin for rounding errors in the bounds."""


@value_class
class _Found:
    """A term's distinct documents, each with class and length code packed in one number."""

    docs: Words
    kinds: NDArray[np.intp]


@value_class
class _Planned:
    """A term's stems, weight, gain by class and length code, and number of postings."""

    stems: frozenset[int]
    weight: float
    gains: Scores
    postings: int


@dataclass(slots=True)
class _Candidates:
    """Documents in ascending order with their length codes and scores so far."""

    docs: Words
    codes: Codes
    scores: Scores

    def where(self, kept: NDArray[np.bool_]) -> _Candidates:
        return _Candidates(self.docs[kept], self.codes[kept], self.scores[kept])

    def that_can_be_among(self, wanted: int, rest: float) -> _Candidates | None:
        """Return those that can reach the top `wanted` by gaining at most `rest`.

        Return None if other documents could too.
        """
        better = self.scores[self.scores > rest]
        if len(better) < wanted:
            return None
        found = self.where(self.scores + rest >= _kth(better, wanted))
        order = np.argsort(found.docs)
        return _Candidates(found.docs[order], found.codes[order], found.scores[order])


class Matches:
    """Lazy iterator over the documents that match a query, best first.

    Pass `index` to reuse a reader of the same snapshot. A `plain` score is BM25 without names and headings.
    """

    def __init__(
        self,
        db: sqlite3.Connection,
        query: Query,
        statistics: Statistics,
        index: IndexReader | None = None,
        *,
        plain: bool = False,
    ) -> None:
        self._db = db
        self._is_plain = plain
        self._index = IndexReader(db) if index is None else index
        self._query = query
        self._index.look_up(query.keys)
        self._plan = self._planned(statistics)
        # Upper bounds of the terms from each position on.
        most = [float(one.gains.max()) for one in self._plan]
        self._rest = [sum(most[place:]) * (1 + _ROUNDING) for place in range(len(most) + 1)]
        sizes = [one.postings for one in self._plan]
        self._left = [sum(sizes[place:]) for place in range(len(sizes) + 1)]
        # Fill it now, since untouched pages would fault on the first read and again on the write.
        self._scores: Scores = np.full(self._index.last_document() + 1, 0.0)
        self._added = 0
        self._touched: list[Words] = []
        """Documents with a score, each once, and their length codes."""
        self._codes: list[Codes] = []
        if not plain:
            self._begin_with_names()
        self._leave_out()

    def __iter__(self) -> Iterator[tuple[int, float]]:
        """Yield (document, text score), best first, ties by number."""
        given, wanted = 0, _FIRST_ASKED
        if self._query.quoted:
            # Phrase words are required, so score bounds cannot prune.
            self._add_all()
            self._require()
        while True:
            best = self._best(wanted)
            yield from best[given:]
            given = len(best)
            if given < wanted:
                return
            wanted *= _GROWTH

    def scores_of(self, docs: Collection[int]) -> dict[int, float]:
        """Score given documents, with 0 for those without a term. Excluded ones are left out."""
        self._add_all()
        found = {doc: float(self._scores[doc]) for doc in docs if doc < len(self._scores)}
        return {doc: score for doc, score in found.items() if score >= 0}

    def _planned(self, statistics: Statistics) -> list[_Planned]:
        """Order the terms by their largest gain. A repeated term counts twice."""
        weights: dict[frozenset[int], float] = defaultdict(float)
        for term, weight in zip(self._query.terms, statistics.weights(), strict=True):
            weights[term.stems] += weight
        for keys, weight in zip(self._query.heading_keys, statistics.weights(), strict=True):
            if not self._is_plain and any(map(self._index.list_of, keys)):
                weights[keys] += HEADING_WEIGHT * weight
        gains = _gains(statistics.mean_length)
        ordered = sorted(weights.items(), key=lambda one: -one[1])
        return [
            _Planned(stems, weight, weight * gains, sum(len(self._index.list_of(stem)) for stem in stems))
            for stems, weight in ordered
        ]

    def _best(self, wanted: int) -> list[tuple[int, float]]:
        """Return up to `wanted` best documents in order, plus ties with the last."""
        found = self._candidates(wanted)
        for place in range(self._added, len(self._plan)):
            found = self._looked_up(found, place)
            least = _kth(found.scores, wanted)
            found = found.where(found.scores + self._rest[place + 1] >= least)
        return _ordered(found, wanted)

    def _candidates(self, wanted: int) -> _Candidates:
        """Accumulate terms until the rest cannot bring a new document to the top."""
        while self._added < len(self._plan):
            left, touched = self._left[self._added], sum(map(len, self._touched))
            if wanted <= touched and _SHORT + _CHECK * touched < left:
                found = self._so_far().that_can_be_among(wanted, self._rest[self._added])
                if found is not None and _SHORT + _LOOK * len(found.docs) < left:
                    return found
            self._add(self._plan[self._added])
            self._added += 1
        return self._so_far()

    def _so_far(self) -> _Candidates:
        if len(self._touched) != 1:
            self._touched = [np.concatenate([*self._touched, np.zeros(0, np.uint32)])]
            self._codes = [np.concatenate([*self._codes, np.zeros(0, np.uint8)])]
        return _Candidates(self._touched[0], self._codes[0], self._scores[self._touched[0]])

    def _add(self, one: _Planned) -> None:
        found = self._find(one.stems)
        # Convert to NumPy's index type once for both uses.
        places = found.docs.astype(np.intp)
        before = self._scores[places]
        # A term lists each document once, so indexed addition is safe.
        self._scores[places] = before + one.gains[found.kinds]
        new = before == 0.0
        self._touched.append(found.docs[new])
        self._codes.append((found.kinds[new] & _LAST_CODE).astype(np.uint8))

    def _add_all(self) -> None:
        for one in self._plan[self._added :]:
            self._add(one)
        self._added = len(self._plan)

    def _looked_up(self, found: _Candidates, place: int) -> _Candidates:
        """Add a term's gain to the candidates by lookup."""
        one = self._plan[place]
        kinds = np.full(len(found.docs), -1, np.intp)
        for stem in one.stems:
            held, entries = self._index.list_of(stem).among(found.docs)
            kinds = np.where(held, np.maximum(kinds, classes_of(entries).astype(np.intp)), kinds)
        held = kinds >= 0
        scores = found.scores.copy()
        scores[held] += one.gains[kinds[held] << _CODE_BITS | found.codes[held]]
        return replace(found, scores=scores)

    def _begin_with_names(self) -> None:
        """Start from the scores of name matches (`pkn_protocol.search.names.name_score`)."""
        terms = self._query.terms
        telling = {terms[place].stems: terms[place].word for place in naming_terms(terms)}
        plan = [one for one in self._plan if one.stems in telling]
        if not 0 < len(plan) <= MAX_QUERY_WORDS:
            return
        self._index.look_up(name_of(stem) for one in plan for stem in one.stems)
        found = _whole_words([self._called(one.stems) for one in plan], [telling[one.stems] for one in plan])
        docs = np.concatenate([one.docs for one in found])
        if not len(docs):
            return
        weights = np.repeat([one.weight for one in plan], [len(one.docs) for one in found])
        kinds = np.concatenate([one.kinds for one in found])
        order = np.argsort(docs.astype(np.uint64) << np.uint64(16) | kinds.astype(np.uint64))
        docs, kinds, weights = docs[order], kinds[order], weights[order]
        last = np.append(docs[1:] != docs[:-1], True)
        sums = np.add.reduceat(weights, np.append(0, np.flatnonzero(last)[:-1] + 1))
        whole = sum(one.weight for one in plan)
        docs, kinds = docs[last], kinds[last]
        best = np.array(WEIGHTS)[kinds >> _CODE_BITS]
        self._scores[docs] = best * whole * (sums / whole) ** (2 * len(plan) - 1)
        self._touched.append(docs)
        self._codes.append((kinds & _LAST_CODE).astype(np.uint8))

    def _called(self, stems: frozenset[int]) -> _Found:
        """Find the documents with a word in their name."""
        lists = [one for stem in stems if (one := self._index.list_of(name_of(stem)))]
        return _found([held for one in lists for held in one.names()], once=len(lists) == 1)

    def _leave_out(self) -> None:
        """Rule out excluded and removed documents."""
        if not (self._query.excluded or self._index.forgotten):
            return
        for term in self._query.excluded:
            docs = self._find(term.stems).docs
            self._scores[docs] = -np.inf
        self._scores[np.fromiter(self._index.forgotten, np.int64)] = -np.inf
        if self._touched:
            called = self._so_far()
            kept = called.scores > 0
            self._touched, self._codes = [called.docs[kept]], [called.codes[kept]]

    def _require(self) -> None:
        """Keep only documents with all phrase words."""
        whole = self._so_far()
        kept = np.ones(len(whole.docs), np.bool_)
        # Stop words come last, since they need the language of each document that is left.
        for term in sorted(self._query.quoted, key=lambda term: bool(stop_languages(term.word))):
            held = np.zeros(len(self._scores), np.bool_)
            held[self._find(term.stems).docs] = True
            lacking = whole.docs[kept & ~held[whole.docs]]
            stop = stop_languages(term.word)
            if stop and len(lacking):
                # Sketches omit stop words, so only texts in other languages can fail this test.
                lacking = np.array(in_other_languages(self._db, lacking.tolist(), stop), np.uint32)
            kept &= ~are_among(whole.docs, lacking)
        self._touched, self._codes = [whole.docs[kept]], [whole.codes[kept]]

    def _find(self, stems: frozenset[int]) -> _Found:
        lists = [one for stem in stems if (one := self._index.list_of(stem))]
        return _found([held for one in lists for held in one.postings()], once=len(lists) == 1)


def _found(parts: Sequence[tuple[Words, Codes]], *, once: bool = False) -> _Found:
    """Return the postings' distinct documents. `once` promises no duplicates."""
    parts = [part for part in parts if len(part[0])]
    if not parts:
        return _Found(np.zeros(0, np.uint32), np.zeros(0, np.intp))
    entries = np.concatenate([entries for entries, _ in parts])
    codes = np.concatenate([codes for _, codes in parts])
    docs = documents_of(entries)
    kinds = classes_of(entries).astype(np.intp) << _CODE_BITS | codes
    if once or len(parts) == 1:
        return _Found(docs, kinds)
    # Score a word once, by its best stem. Sorting puts a document's highest class last.
    order = np.argsort(docs.astype(np.uint64) << np.uint64(16) | kinds.astype(np.uint64))
    docs, kinds = docs[order], kinds[order]
    last = np.append(docs[1:] != docs[:-1], True)
    return _Found(docs[last], kinds[last])


def _whole_words(found: Sequence[_Found], words: Sequence[str]) -> list[_Found]:
    """Keep only names that match all terms of a word in a script without spaces."""
    whole = []
    for one, word in zip(found, words, strict=True):
        others = [other for other, its in zip(found, words, strict=True) if its == word and other is not one]
        for other in others:
            kept = are_among(one.docs, other.docs)
            one = _Found(one.docs[kept], one.kinds[kept])
        whole.append(one)
    return whole


def _kth(scores: Scores, wanted: int) -> float:
    """Return the k-th largest score, or -inf if there are fewer."""
    if len(scores) < wanted:
        return -np.inf
    return float(np.partition(scores, len(scores) - wanted)[len(scores) - wanted])


def _ordered(found: _Candidates, wanted: int) -> list[tuple[int, float]]:
    """Sort the best `wanted`, plus ties with the last."""
    docs, scores = found.docs, found.scores
    [kept] = (scores >= _kth(scores, wanted)).nonzero()
    docs, scores = docs[kept], scores[kept]
    order = np.lexsort((docs, -scores))
    return list(zip(docs[order].tolist(), scores[order].tolist(), strict=True))


@lru_cache(maxsize=16)
def _gains(mean_length: float) -> Scores:
    """Return BM25's saturated frequency for each class and length code."""
    norms = np.array([norm_of(length_of_code(code), mean_length) for code in range(LENGTH_CODES)])
    gains: Scores = np.concatenate([count * (K1 + 1) / (count + norms) for count in CLASS_FREQUENCY])
    gains.flags.writeable = False
    return gains
