"""Views of the index that behave as if only some documents were stored (SPEC, Search, One matcher)."""

import json
import sqlite3
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import batched, chain, islice
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.text.accents import accented_spellings
from pkn_protocol.text.inflection import word_stems
from pknd.storage.store.index import recent, term_vectors, vocabulary
from pknd.storage.store.index.index import IndexReader, IndexTotals
from pknd.storage.store.index.posting_lists import PostingList
from pknd.storage.store.index.postings import LengthCodes, Postings, Uint32Array, documents_of, postings_of

_MAX_SMALL_VIEW_DOCS = 500
"""Most documents for which a view of the index builds its own vocabulary from their word lists.

For a larger view, it is quicker to check the words of the whole index against the view.
"""
_WORDS_PER_BATCH = 64


class SubstitutePostings(NamedTuple):
    """Documents whose stored postings do not count, and the postings that take their place."""

    docs: frozenset[int] = frozenset()
    postings: Postings = postings_of(())


class DocumentSubset(NamedTuple):
    """A set of documents, with their total length and their languages."""

    mask: NDArray[np.bool_]
    """Whether each document is in the set, indexed by document number.

    The last element is False, and stands for all higher document numbers.
    """
    length: int
    languages: set[str]
    substitutes: SubstitutePostings = SubstitutePostings()


def subset_of(db: sqlite3.Connection, docs: Collection[int]) -> DocumentSubset:
    rows = db.execute(
        "SELECT doc, length, lang FROM document WHERE doc IN (SELECT value FROM json_each(?))",
        (json.dumps([*docs]),),
    ).fetchall()
    mask = np.zeros(max(docs, default=0) + 2, np.bool_)
    mask[[doc for doc, _, _ in rows]] = True
    return DocumentSubset(mask, sum(length for _, length, _ in rows), {lang for _, _, lang in rows})


class RestrictedIndex(IndexReader):
    """A view of the index with only the documents of a subset.

    Every posting, count, word and language comes from the subset. Any limit on the number of results is
    applied only after the other documents were filtered out.
    """

    def __init__(self, db: sqlite3.Connection, subset: DocumentSubset) -> None:
        super().__init__(db)
        self.removed_docs = set()
        self._subset = subset
        self._document_count = int(np.count_nonzero(subset.mask))
        self._stored_postings_mask = subset.mask.copy()
        self._stored_postings_mask[[*subset.substitutes.docs]] = False

    def prefetch(self, stems: Iterable[int]) -> None:
        new_stems = set(stems).difference(self._posting_lists)
        super().prefetch(new_stems)
        substitutes = self._subset.substitutes
        substitute_parts = (
            recent.find_postings([substitutes.postings], [*new_stems])
            if new_stems and substitutes.docs
            else {}
        )
        for stem in new_stems:
            if self._posting_lists[stem] or stem in substitute_parts:
                parts = _apply_mask(
                    self._stored_postings_mask, self._posting_lists[stem].all_postings()
                ) + _apply_mask(self._subset.mask, substitute_parts.get(stem, ()))
                self._posting_lists[stem] = PostingList(self._db, parts, ())

    def document_counts(self, stems: Uint32Array) -> NDArray[np.int64]:
        return _recount_stems_in_view(self, stems, super().document_counts(stems))

    def totals(self, *, public_only: bool = False) -> IndexTotals:
        return IndexTotals(
            self._document_count, self._subset.length / self._document_count if self._subset.length else 1.0
        )

    def languages(self) -> set[str]:
        return self._subset.languages - {""}

    def filter_documents(self, docs: Uint32Array) -> Uint32Array:
        return docs[self._subset.mask.take(docs, mode="clip")]

    def newest_with_hashes(self, hashes: bytes, langs: Sequence[str]) -> list[int]:
        mask = self._subset.mask
        return term_vectors.newest_with_hashes(
            self._db, hashes, langs, lambda doc: doc < len(mask) and mask.item(doc)
        )

    def own_vocabulary(self) -> str | None:
        return self._vocabulary

    @cached_property
    def _vocabulary(self) -> str | None:
        has_few_documents = self._document_count <= _MAX_SMALL_VIEW_DOCS
        return (
            vocabulary.read_word_lists(self._db, self._subset.mask.nonzero()[0].tolist())
            if has_few_documents
            else None
        )

    def completions(self, prefix: str) -> list[str]:
        if self._vocabulary is not None:
            return vocabulary.completions_in(self._vocabulary, prefix)
        # The shortest first, since the stored frequencies count all documents.
        words = sorted(sorted(vocabulary.words_beginning_with(self._db, prefix, limit=None)), key=len)
        return [*islice(self.filter_words(words), vocabulary.MAX_COMPLETIONS)]

    def filter_words(self, words: Sequence[str]) -> Iterator[str]:
        return _words_in_view(self._db, self, words) if self._vocabulary is None else iter(words)


class NarrowedIndex(RestrictedIndex):
    """A view that finds only some documents of a wider view, but counts as that view does."""

    def __init__(self, db: sqlite3.Connection, subset: DocumentSubset, wider_index: IndexReader) -> None:
        super().__init__(db, subset)
        self._wider_index = wider_index

    def totals(self, *, public_only: bool = False) -> IndexTotals:
        return self._wider_index.totals(public_only=public_only)

    def document_frequency(self, stems: Iterable[int], *, public_only: bool) -> int:
        return self._wider_index.document_frequency(stems, public_only=public_only)

    def indexed_stems(self, stems: Iterable[int]) -> frozenset[int]:
        return self._wider_index.indexed_stems(stems)


class Exclusion(NamedTuple):
    """The public documents that a `ReducedIndex` leaves out."""

    mask: NDArray[np.bool_]
    """False for each excluded document and True for all others, indexed by document number.

    The last element is True, and stands for all higher document numbers.
    """
    documents: int
    """Number of excluded documents."""
    length: int
    """Total length of the excluded documents."""
    languages: set[str]
    """Languages of the documents that are not excluded."""


class ReducedIndex(IndexReader):
    """A view of the user's index without the excluded documents.

    Unlike a `RestrictedIndex` it has comments.
    """

    def __init__(self, db: sqlite3.Connection, exclusion: Exclusion) -> None:
        super().__init__(db)
        self._exclusion = exclusion

    def prefetch(self, stems: Iterable[int]) -> None:
        new_stems = set(stems).difference(self._posting_lists)
        super().prefetch(new_stems)
        for stem in new_stems:
            if self._posting_lists[stem]:
                parts = _apply_mask(self._exclusion.mask, self._posting_lists[stem].all_postings())
                self._posting_lists[stem] = PostingList(self._db, parts, ())

    def document_counts(self, stems: Uint32Array) -> NDArray[np.int64]:
        return _recount_stems_in_view(self, stems, super().document_counts(stems))

    def totals(self, *, public_only: bool = False) -> IndexTotals:
        full_totals = super().totals(public_only=public_only)
        documents = full_totals.documents - self._exclusion.documents
        length = round(full_totals.mean_length * full_totals.documents) - self._exclusion.length
        return IndexTotals(documents, length / documents if documents > 0 and length > 0 else 1.0)

    def languages(self) -> set[str]:
        return self._exclusion.languages - {""}

    def filter_documents(self, docs: Uint32Array) -> Uint32Array:
        return docs[self._exclusion.mask.take(docs, mode="clip")]

    def completions(self, prefix: str) -> list[str]:
        # Words of excluded documents match nothing here. Filter them only if they could crowd out others.
        words = super().completions(prefix)
        if len(words) < vocabulary.MAX_COMPLETIONS:
            return words
        words = vocabulary.words_beginning_with(self._db, prefix, limit=None)
        return [*islice(self.filter_words(words), vocabulary.MAX_COMPLETIONS)]

    def filter_words(self, words: Sequence[str]) -> Iterator[str]:
        return _words_in_view(self._db, self, words)


class ExtendedIndex(IndexReader):
    """A view of the whole index that completes prefixes with the help of a smaller view, the core.

    The number of completions is limited. This view always includes the core's completions, so that words from
    other documents cannot crowd them out.
    """

    def __init__(self, db: sqlite3.Connection, get_core: Callable[[], IndexReader]) -> None:
        super().__init__(db)
        self._get_core = get_core

    def completions(self, prefix: str) -> list[str]:
        words = super().completions(prefix)
        if len(words) < vocabulary.MAX_COMPLETIONS:
            return words
        return [*dict.fromkeys((*self._get_core().completions(prefix), *words))]


def _recount_stems_in_view(
    index: IndexReader, stems: Uint32Array, counts: NDArray[np.int64]
) -> NDArray[np.int64]:
    """Recount how many documents have each stem, within one view of the index.

    `counts` has the counts for the whole index. It is updated in place and returned.
    """
    counted_stems = stems[counts > 0].tolist()
    index.prefetch(counted_stems)
    counts[counts > 0] = [len(index.posting_list(stem)) for stem in counted_stems]
    return counts


def _words_in_view(db: sqlite3.Connection, index: IndexReader, words: Sequence[str]) -> Iterator[str]:
    langs = {*index.languages(), "en"}
    for batch in batched(words, _WORDS_PER_BATCH):
        # The listed words have lost their accents.
        stems = {
            word: word_stems(word, langs).union(spelling.stem for spelling in accented_spellings(word, langs))
            for word in batch
        }
        index.prefetch(chain.from_iterable(stems.values()))
        yield from (
            word for word in stems if vocabulary.has_word(db, index.documents_with_any(stems[word]), word)
        )


def _apply_mask(
    mask: NDArray[np.bool_], parts: Iterable[tuple[Uint32Array, LengthCodes]]
) -> list[tuple[Uint32Array, LengthCodes]]:
    masked_parts = []
    for entries, codes in parts:
        [indices] = mask.take(documents_of(entries), mode="clip").nonzero()
        if len(indices):
            masked_parts.append(
                (entries, codes) if len(indices) == len(entries) else (entries[indices], codes[indices])
            )
    return masked_parts
