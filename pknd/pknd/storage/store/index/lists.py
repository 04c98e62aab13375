"""One stem's postings across all runs, read whole or probed for single documents."""

from __future__ import annotations

import sqlite3
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray

from pknd.storage.store.index.postings import (
    Codes,
    Words,
    are_public,
    comments_begin,
    first_entry,
    least_entry,
    names_begin,
    words_of,
)
from pknd.storage.store.index.runs import PostingSpan

BLOCK_POSTINGS = 1024
"""Postings per partial read, which fill one SQLite page."""
_LOOKS = 8
"""Cost of finding a document's block, in sequential block reads."""


@dataclass(slots=True)
class PostingList:
    """A stem's postings, including those of removed documents.

    `recent` has entries and length codes. `read` counts entries read from runs. Rare colliding name and
    comment postings of other stems count only in `len` and `public`.
    """

    db: sqlite3.Connection
    recent: Sequence[tuple[Words, Codes]]
    places: Sequence[PostingSpan]
    read: int = field(default=0)
    _length: int = field(init=False)

    def __post_init__(self) -> None:
        self._length = sum(len(entries) for entries, _ in self.recent)
        self._length += sum(place.end - place.start for place in self.places)

    def __len__(self) -> int:
        return self._length

    @property
    def public(self) -> int:
        """Number of public postings, known without a read."""
        return sum(int(np.count_nonzero(are_public(entries))) for entries, _ in self.recent) + sum(
            place.public for place in self.places
        )

    def postings(self) -> Iterator[tuple[Words, Codes]]:
        """Yield all entries and length codes."""
        for entries, codes in self.parts():
            end = comments_begin(entries)
            yield entries[:end], codes[:end]

    def comments(self) -> Iterator[tuple[Words, Codes]]:
        """Yield the comment postings under this key."""
        for entries, codes in self.parts():
            begin, end = comments_begin(entries), names_begin(entries)
            yield entries[begin:end], codes[begin:end]

    def names(self) -> Iterator[tuple[Words, Codes]]:
        """Yield the name postings under this key."""
        for entries, codes in self.parts():
            begin = names_begin(entries)
            yield entries[begin:], codes[begin:]

    def entries(self) -> Iterator[Words]:
        """Yield all entries without length codes."""
        for entries, _ in self.recent:
            yield entries[: comments_begin(entries)]
        for place in self.places:
            entries = self._entries(place)
            yield entries[: comments_begin(entries)]

    def parts(self) -> Iterator[tuple[Words, Codes]]:
        """Yield the entries and length codes of all kinds."""
        yield from self.recent
        for place in self.places:
            self.read += place.end - place.start
            yield place.read(self.db)

    def among(self, docs: Words) -> tuple[NDArray[np.bool_], Words]:
        """Return a mask of the sorted, distinct `docs` that have the stem, and their entries."""
        held = np.zeros(len(docs), np.bool_)
        found = np.zeros(len(docs), np.uint32)
        if not len(docs):
            return held, found
        parts = [entries for entries, _ in self.recent]
        for place in self.places:
            blocks = (place.end - place.start) // BLOCK_POSTINGS
            parts += [self._entries(place)] if len(docs) * _LOOKS >= blocks else self._blocks(place, docs)
        wanted = first_entry(docs)
        for entries in parts:
            at = np.searchsorted(entries, wanted)
            inside = at < len(entries)
            at[~inside] = 0
            here = inside & (least_entry(entries[at]) == wanted) if len(entries) else inside
            held |= here
            found[here] = entries[at[here]]
        return held, found

    def _entries(self, place: PostingSpan) -> Words:
        self.read += place.end - place.start
        with self.db.blobopen("posting", "entries", place.chunk, readonly=True) as blob:
            blob.seek(4 * place.start)
            return words_of(blob.read(4 * (place.end - place.start)))

    def _blocks(self, place: PostingSpan, docs: Words) -> list[Words]:
        """Read only the blocks that may hold the documents."""
        wanted: list[int] = first_entry(docs).tolist()
        found: list[Words] = []
        # Ranges of the list, each with the range of documents that it may hold.
        left = [(place.start, place.end, 0, len(wanted))]
        with self.db.blobopen("posting", "entries", place.chunk, readonly=True) as blob:

            def read(start: int, end: int) -> Words:
                self.read += end - start
                blob.seek(4 * start)
                return words_of(blob.read(4 * (end - start)))

            while left:
                start, end, first, last = left.pop()
                if first == last:
                    continue
                if end - start <= BLOCK_POSTINGS:
                    found.append(read(start, end))
                    continue
                middle = (start + end) // 2
                cut = bisect_left(wanted, int(least_entry(read(middle, middle + 1))[0]), first, last)
                left += [(start, middle, first, cut), (middle, end, cut, last)]
        return found
