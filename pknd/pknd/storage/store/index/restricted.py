"""Views of the index that behave as if only some documents were stored (SPEC, Search, One matcher)."""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import chain, islice
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.text.accents import accented_spellings
from pkn_protocol.text.inflection import word_stems
from pknd.storage.store.index import recent, term_vectors, vocabulary
from pknd.storage.store.index.index import IndexReader, Totals
from pknd.storage.store.index.lists import PostingList
from pknd.storage.store.index.postings import Codes, Postings, Words, documents_of, postings_of

_FEW_DOCUMENTS = 500
"""Up to this number, reading their word lists is quicker than checking the words of the whole index."""
_WORDS_AT_ONCE = 64


class StandIns(NamedTuple):
    """Documents whose stored postings do not count, and the postings that take their place."""

    docs: frozenset[int] = frozenset()
    postings: Postings = postings_of(())


class Subset(NamedTuple):
    """A mask by document number that ends in False, and the total length and languages of its documents."""

    mask: NDArray[np.bool_]
    length: int
    languages: set[str]
    stand_ins: StandIns = StandIns()


def subset_of(db: sqlite3.Connection, docs: Collection[int]) -> Subset:
    rows = db.execute(
        "SELECT doc, length, lang FROM document WHERE doc IN (SELECT value FROM json_each(?))",
        (json.dumps([*docs]),),
    ).fetchall()
    mask = np.zeros(max(docs, default=0) + 2, np.bool_)
    mask[[doc for doc, _, _ in rows]] = True
    return Subset(mask, sum(length for _, length, _ in rows), {lang for _, _, lang in rows})


class RestrictedIndex(IndexReader):
    """Every posting, count, word and language comes from the subset. Limits apply after that."""

    def __init__(self, db: sqlite3.Connection, subset: Subset) -> None:
        super().__init__(db)
        self.forgotten = set()
        self._subset, self._count = subset, int(np.count_nonzero(subset.mask))
        self._as_stored = subset.mask.copy()
        self._as_stored[[*subset.stand_ins.docs]] = False

    def look_up(self, stems: Iterable[int]) -> None:
        new = set(stems).difference(self._known)
        super().look_up(new)
        stand_ins = self._subset.stand_ins
        others = recent.postings_in([stand_ins.postings], [*new]) if new and stand_ins.docs else {}
        for stem in new:
            if self._known[stem] or stem in others:
                parts = _within(self._as_stored, self._known[stem].parts()) + _within(
                    self._subset.mask, others.get(stem, ())
                )
                self._known[stem] = PostingList(self._db, parts, ())

    def counts(self, stems: Words) -> NDArray[np.int64]:
        return _recounted(self, stems, super().counts(stems))

    def totals(self, *, public_only: bool = False) -> Totals:
        return Totals(self._count, self._subset.length / self._count if self._subset.length else 1.0)

    def languages(self) -> set[str]:
        return self._subset.languages - {""}

    def within(self, docs: Words) -> Words:
        return docs[self._subset.mask.take(docs, mode="clip")]

    def newest_with_hashes(self, hashes: bytes, langs: Sequence[str]) -> list[int]:
        mask = self._subset.mask
        return term_vectors.newest_with_hashes(
            self._db, hashes, langs, lambda doc: doc < len(mask) and mask.item(doc)
        )

    def own_words(self) -> str | None:
        return self._words

    @cached_property
    def _words(self) -> str | None:
        is_few = self._count <= _FEW_DOCUMENTS
        return vocabulary.words_of(self._db, self._subset.mask.nonzero()[0].tolist()) if is_few else None

    def completions(self, beginning: str) -> list[str]:
        if self._words is not None:
            return vocabulary.completions_in(self._words, beginning)
        # The shortest first, since the stored frequencies count all documents.
        words = sorted(sorted(vocabulary.words_beginning_with(self._db, beginning, most=None)), key=len)
        return [*islice(self.present(words), vocabulary.MAX_COMPLETIONS)]

    def present(self, words: Sequence[str]) -> Iterator[str]:
        return _present(self._db, self, words) if self._words is None else iter(words)


class Remainder(NamedTuple):
    """The index without some public documents.

    `mask` ends in True, and is False for those alone. `documents` and `length` are their totals.
    `languages` are those of the rest.
    """

    mask: NDArray[np.bool_]
    documents: int
    length: int
    languages: set[str]


class ReducedIndex(IndexReader):
    """The user's index as it would be without some documents. Unlike a `RestrictedIndex` it has comments."""

    def __init__(self, db: sqlite3.Connection, remainder: Remainder) -> None:
        super().__init__(db)
        self._remainder = remainder

    def look_up(self, stems: Iterable[int]) -> None:
        new = set(stems).difference(self._known)
        super().look_up(new)
        for stem in new:
            if self._known[stem]:
                parts = _within(self._remainder.mask, self._known[stem].parts())
                self._known[stem] = PostingList(self._db, parts, ())

    def counts(self, stems: Words) -> NDArray[np.int64]:
        return _recounted(self, stems, super().counts(stems))

    def totals(self, *, public_only: bool = False) -> Totals:
        whole = super().totals(public_only=public_only)
        documents = whole.documents - self._remainder.documents
        length = round(whole.mean_length * whole.documents) - self._remainder.length
        return Totals(documents, length / documents if documents > 0 and length > 0 else 1.0)

    def languages(self) -> set[str]:
        return self._remainder.languages - {""}

    def within(self, docs: Words) -> Words:
        return docs[self._remainder.mask.take(docs, mode="clip")]

    def completions(self, beginning: str) -> list[str]:
        # The words of other documents match nothing here. They only must not take all places.
        words = super().completions(beginning)
        if len(words) < vocabulary.MAX_COMPLETIONS:
            return words
        words = vocabulary.words_beginning_with(self._db, beginning, most=None)
        return [*islice(self.present(words), vocabulary.MAX_COMPLETIONS)]

    def present(self, words: Sequence[str]) -> Iterator[str]:
        return _present(self._db, self, words)


class ExtendedIndex(IndexReader):
    """The whole index, in which a prefix has at least the words that it has in a `core` of it."""

    def __init__(self, db: sqlite3.Connection, core: Callable[[], IndexReader]) -> None:
        super().__init__(db)
        self._core = core

    def completions(self, beginning: str) -> list[str]:
        words = super().completions(beginning)
        if len(words) < vocabulary.MAX_COMPLETIONS:
            return words
        return [*dict.fromkeys((*self._core().completions(beginning), *words))]


def _recounted(index: IndexReader, stems: Words, counts: NDArray[np.int64]) -> NDArray[np.int64]:
    """Correct the stored counts of some stems by the lists of a view."""
    present = stems[counts > 0].tolist()
    index.look_up(present)
    counts[counts > 0] = [len(index.list_of(stem)) for stem in present]
    return counts


def _present(db: sqlite3.Connection, index: IndexReader, words: Sequence[str]) -> Iterator[str]:
    langs = {*index.languages(), "en"}
    for start in range(0, len(words), _WORDS_AT_ONCE):
        # The listed words have lost their accents.
        stems = {
            word: word_stems(word, langs).union(spelling.stem for spelling in accented_spellings(word, langs))
            for word in words[start : start + _WORDS_AT_ONCE]
        }
        index.look_up(chain.from_iterable(stems.values()))
        yield from (word for word in stems if vocabulary.has_word(db, index.documents(stems[word]), word))


def _within(mask: NDArray[np.bool_], parts: Iterable[tuple[Words, Codes]]) -> list[tuple[Words, Codes]]:
    found = []
    for entries, codes in parts:
        [kept] = mask.take(documents_of(entries), mode="clip").nonzero()
        if len(kept):
            found.append((entries, codes) if len(kept) == len(entries) else (entries[kept], codes[kept]))
    return found
