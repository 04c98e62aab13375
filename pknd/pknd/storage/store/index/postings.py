"""Postings as arrays (SPEC, On disk, Postings).

A posting has a stem (24 bits), a 32-bit entry (document x 8 + public x 4 + frequency class), and a one-byte
length code. So it can be scored without reading its document.

A **name posting** marks a stem in a title or tag. It has a separate key (`name_of`), its entry's highest bit
set, and a `pkn_protocol.search.names.Name` instead of the class.

A **comment posting** marks a stem in a comment (`store.index.comments`). It has a separate key (`said_of`),
and the second highest bit set.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import field
from itertools import chain
from typing import TypeAlias

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.text.sketch import length_code
from pkn_protocol.text.sketches import Entries
from pkn_protocol.values import value_class

Words: TypeAlias = NDArray[np.uint32]
Codes: TypeAlias = NDArray[np.uint8]

_DOC_SHIFT = 3
_PUBLIC = 4
CLASS_MASK = 3
_NAMED = 1 << 31
_SAID = 1 << 30
MAX_DOCUMENT = (_SAID >> _DOC_SHIFT) - 1
"""Documents are rows of records; an entry has room for 134,217,727."""
_NAME_BITS = 0x5A5A5A
"""An arbitrary mask that separates name postings from the long lists of the same words in texts."""
_SAID_BITS = 0x3C3C3C
"""The same for comments."""
_LITTLE = np.dtype("<u4")


@value_class
class IndexedTerms:
    """A document's frequency classes by stem, length in stems, visibility and name stems."""

    doc: int
    classes: Mapping[int, int]
    length: int
    public: bool
    names: Mapping[int, int] = field(default_factory=dict)


@value_class
class Postings:
    """Parallel arrays, in ascending order of (stem, document)."""

    stems: Words
    entries: Words
    codes: Codes

    def __len__(self) -> int:
        return len(self.stems)

    @property
    def docs(self) -> Words:
        return documents_of(self.entries)

    def where(self, kept: NDArray[np.bool_]) -> Postings:
        return Postings(self.stems[kept], self.entries[kept], self.codes[kept])


@value_class
class Sketched:
    """A document that is found by a decoded sketch and a few `extra` stems, which count once each."""

    doc: int
    length: int
    public: bool
    extra: Collection[int] = ()


def postings_of_sketches(documents: Sequence[Sketched | None], decoded: Entries) -> Postings:
    """Build postings for documents in the order of their sketches, skipping None.

    Raises ValueError above MAX_DOCUMENT.
    """
    lows = np.array([0 if one is None else _low(one.doc, public=one.public) for one in documents], np.uint32)
    codes = np.array([0 if one is None else length_code(one.length) for one in documents], np.uint8)
    kept = np.array([one is not None for one in documents], np.bool_)[decoded.owners]
    owners = decoded.owners[kept]
    found = Postings(
        decoded.stems[kept], lows[owners] | decoded.classes[kept].astype(np.uint32), codes[owners]
    )
    added = [() if one is None else one.extra for one in documents]
    if not any(added):
        return ordered(found)
    counts = np.fromiter(map(len, added), np.intp)
    extra = Postings(
        np.fromiter(chain.from_iterable(added), np.uint32), lows.repeat(counts), codes.repeat(counts)
    )
    # Sorting puts the highest class of a repeated stem last.
    both = ordered(
        Postings(
            np.concatenate([found.stems, extra.stems]),
            np.concatenate([found.entries, extra.entries]),
            np.concatenate([found.codes, extra.codes]),
        )
    )
    names = both.stems.astype(np.uint64) << np.uint64(32) | both.docs
    return both.where(np.append(names[1:] != names[:-1], True))


def _low(doc: int, *, public: bool) -> int:
    """Return the bits that a document's entries share."""
    if not 0 <= doc <= MAX_DOCUMENT:
        raise ValueError(f"document {doc} is beyond what postings can name")
    return doc << _DOC_SHIFT | (_PUBLIC if public else 0)


def postings_of(documents: Sequence[IndexedTerms]) -> Postings:
    """Build the documents' postings. Raises ValueError above MAX_DOCUMENT."""
    stems: list[int] = []
    kinds: list[int] = []
    # Two values per document, for text and names.
    lows: list[int] = []
    sizes: list[int] = []
    for one in documents:
        low = _low(one.doc, public=one.public)
        stems += one.classes
        kinds += one.classes.values()
        stems += one.names
        kinds += one.names.values()
        lows += low, _NAMED | low
        sizes += len(one.classes), len(one.names)
    counts = np.array(sizes, np.intp)
    entries = np.array(lows, np.uint32).repeat(counts) | np.frombuffer(bytes(kinds), np.uint8)
    codes = np.array([length_code(one.length) for one in documents], np.uint8).repeat(2).repeat(counts)
    numbers = np.array(stems, np.uint32)
    numbers[entries >= _NAMED] ^= np.uint32(_NAME_BITS)
    return ordered(Postings(numbers, entries, codes))


def postings_of_comments(comments: Sequence[IndexedTerms]) -> Postings:
    """Build comment postings, which have no classes. Raises ValueError above MAX_DOCUMENT."""
    sizes = [len(one.classes) for one in comments]
    stems = np.array([said_of(stem) for one in comments for stem in one.classes], np.uint32)
    entries = np.array([_SAID | _low(one.doc, public=one.public) for one in comments], np.uint32)
    codes = np.array([length_code(one.length) for one in comments], np.uint8)
    return ordered(Postings(stems, np.repeat(entries, sizes), np.repeat(codes, sizes)))


def ordered(postings: Postings, *, in_runs: bool = False) -> Postings:
    """Sort postings. `in_runs` selects the stable sort, which merges sorted parts quickly."""
    # Pack stem, entry and code into 64 bits, since sort is several times as fast as argsort.
    keys = postings.stems.astype(np.uint64) << np.uint64(40)
    keys |= postings.entries.astype(np.uint64) << np.uint64(8)
    keys |= postings.codes
    keys.sort(kind="stable" if in_runs else None)
    return Postings(
        (keys >> np.uint64(40)).astype(np.uint32),
        (keys >> np.uint64(8)).astype(np.uint32),
        keys.astype(np.uint8),
    )


def joined(parts: Iterable[Postings]) -> Postings:
    """Merge sorted postings."""
    held = [part for part in parts if len(part)]
    if len(held) == 1:
        return held[0]
    if not held:
        return postings_of(())
    return ordered(
        Postings(
            np.concatenate([part.stems for part in held]),
            np.concatenate([part.entries for part in held]),
            np.concatenate([part.codes for part in held]),
        ),
        in_runs=True,
    )


def name_of(stem: int) -> int:
    """Return the key of a stem's name postings."""
    return stem ^ _NAME_BITS


def said_of(stem: int) -> int:
    """Return the key of a stem's comment postings."""
    return stem ^ _SAID_BITS


def names_begin(entries: Words) -> int:
    """Return the index of the first name posting in one key's sorted entries."""
    return _begin(entries, _NAMED)


def comments_begin(entries: Words) -> int:
    """Return the index of the first comment posting. These lie between text and name postings."""
    return _begin(entries, _SAID)


def _begin(entries: Words, flag: int) -> int:
    # Mostly all are of one kind.
    if not len(entries) or entries.item(-1) < flag:
        return len(entries)
    if entries.item(0) >= flag:
        return 0
    return int(entries.searchsorted(np.uint32(flag)))


def keys_of(stems: Words, docs: Words) -> NDArray[np.uint64]:
    """Pack each (stem, document) into one number."""
    return stems.astype(np.uint64) << np.uint64(32) | docs


def documents_of(entries: Words) -> Words:
    return (entries & np.uint32(_SAID - 1)) >> np.uint32(_DOC_SHIFT)


def first_entry(docs: Words) -> Words:
    """Return each document's lowest possible entry."""
    return docs << np.uint32(_DOC_SHIFT)


def least_entry(entries: Words) -> Words:
    """Clear the public bit and class of entries."""
    return entries & ~np.uint32(_PUBLIC | CLASS_MASK)


def classes_of(entries: Words) -> Words:
    return entries & np.uint32(CLASS_MASK)


def are_public(entries: Words) -> NDArray[np.bool_]:
    public: NDArray[np.bool_] = (entries & np.uint32(_PUBLIC)) != 0
    return public


def words_of(blob: bytes) -> Words:
    return np.frombuffer(blob, _LITTLE).astype(np.uint32, copy=False)


def codes_of(blob: bytes) -> Codes:
    return np.frombuffer(blob, np.uint8)


def blob_of(words: Words) -> bytes:
    return words.astype(_LITTLE, copy=False).tobytes()
