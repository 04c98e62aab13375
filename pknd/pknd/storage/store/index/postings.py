"""Postings as arrays: which documents have a stem, how often, how long they are (SPEC, On disk, Postings).

A posting is a stem (24 bits), an entry of 32 bits (document x 8 + public x 4 + frequency class), and the
one-byte code of the document's length. So a posting can be scored without looking at its document.

A **name posting** says that a document is called by a stem, in its title or a tag. It is kept under another
number than the stem (`name_of`). The highest bit of its entry is set, so that no other posting is taken for
one. In place of the frequency class it has a `Name` (`pkn_protocol.search.names`).

A **comment posting** says that a comment has a stem (`store.index.comments`). It has a number of its own
too (`said_of`), and the second highest bit set.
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
MOST_DOCUMENT = (_SAID >> _DOC_SHIFT) - 1
"""Documents are rows of records; an entry has room for 134,217,727."""
_NAME_BITS = 0x5A5A5A
"""Any number serves: it keeps the names of documents apart from the long lists of the same words in texts."""
_SAID_BITS = 0x3C3C3C
"""The same for comments."""
_LITTLE = np.dtype("<u4")


@value_class
class IndexedTerms:
    """What a document is found by: frequency class by stem, the length in stems, whether it is public, and
    the stems that it is called by."""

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
    """The postings of documents by the place of their sketches; None: this one is left out.

    Raises:
        ValueError: a document beyond what an entry can name.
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
    # Of a stem that is in both, or twice among the extra ones, the highest class is the last.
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
    """What all entries of a document begin with."""
    if not 0 <= doc <= MOST_DOCUMENT:
        raise ValueError(f"document {doc} is beyond what postings can name")
    return doc << _DOC_SHIFT | (_PUBLIC if public else 0)


def postings_of(documents: Sequence[IndexedTerms]) -> Postings:
    """The postings of documents.

    Raises:
        ValueError: a document beyond what an entry can name.
    """
    stems: list[int] = []
    kinds: list[int] = []
    # Of each document the text, then the names.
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
    """The postings of comments: their stems alone, without classes.

    Raises:
        ValueError: a row beyond what an entry can name.
    """
    sizes = [len(one.classes) for one in comments]
    stems = np.array([said_of(stem) for one in comments for stem in one.classes], np.uint32)
    entries = np.array([_SAID | _low(one.doc, public=one.public) for one in comments], np.uint32)
    codes = np.array([length_code(one.length) for one in comments], np.uint8)
    return ordered(Postings(stems, np.repeat(entries, sizes), np.repeat(codes, sizes)))


def ordered(postings: Postings, *, in_runs: bool = False) -> Postings:
    """The same, sorted; `in_runs`: it is a few sorted parts, which the stable way merges."""
    # Stem, entry and code make one number of 64 bits: to sort numbers is a few times as quick as to find
    # their order.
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
    """All of several, each of which is sorted."""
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
    """The number under which it is kept which documents are called by a stem."""
    return stem ^ _NAME_BITS


def said_of(stem: int) -> int:
    """The number under which it is kept which comments have a stem."""
    return stem ^ _SAID_BITS


def names_begin(entries: Words) -> int:
    """Where the name postings begin among the ascending entries of one number."""
    return _begin(entries, _NAMED)


def comments_begin(entries: Words) -> int:
    """Where the comment postings begin, which stand between those of texts and of names."""
    return _begin(entries, _SAID)


def _begin(entries: Words, flag: int) -> int:
    # Mostly all are of one kind.
    if not len(entries) or entries.item(-1) < flag:
        return len(entries)
    if entries.item(0) >= flag:
        return 0
    return int(entries.searchsorted(np.uint32(flag)))


def keys_of(stems: Words, docs: Words) -> NDArray[np.uint64]:
    """One number for each posting of a stem and a document."""
    return stems.astype(np.uint64) << np.uint64(32) | docs


def documents_of(entries: Words) -> Words:
    return (entries & np.uint32(_SAID - 1)) >> np.uint32(_DOC_SHIFT)


def first_entry(docs: Words) -> Words:
    """The least entry that a document can have."""
    return docs << np.uint32(_DOC_SHIFT)


def least_entry(entries: Words) -> Words:
    """The least that entries of the same documents and kind of posting can be."""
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
