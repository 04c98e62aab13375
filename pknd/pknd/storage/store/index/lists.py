"""The postings of one stem, wherever they lie: read whole, or looked into for some documents alone."""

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
"""What is read of a list at once, where not all of it is: a page of SQLite's."""
_LOOKS = 8
"""To find a document's block in a list costs about as much as to read so many blocks in a row."""


@dataclass(slots=True)
class PostingList:
    """Postings of documents that are no more are among them. `recent` has entries and length codes; `read`
    counts the entries that were read of runs. Name and comment postings of other stems, which one number in
    some hundreds has too, count in `len` and `public` alone."""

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
        """How many are of public documents; nothing is read for that."""
        return sum(int(np.count_nonzero(are_public(entries))) for entries, _ in self.recent) + sum(
            place.public for place in self.places
        )

    def postings(self) -> Iterator[tuple[Words, Codes]]:
        """All entries and length codes."""
        for entries, codes in self._postings():
            end = comments_begin(entries)
            yield entries[:end], codes[:end]

    def comments(self) -> Iterator[tuple[Words, Codes]]:
        """The comment postings of the stem that has them under this number."""
        for entries, codes in self._postings():
            begin, end = comments_begin(entries), names_begin(entries)
            yield entries[begin:end], codes[begin:end]

    def names(self) -> Iterator[tuple[Words, Codes]]:
        """The name postings of the stem that has them under this number."""
        for entries, codes in self._postings():
            begin = names_begin(entries)
            yield entries[begin:], codes[begin:]

    def entries(self) -> Iterator[Words]:
        """All entries, without the length codes."""
        for entries, _ in self.recent:
            yield entries[: comments_begin(entries)]
        for place in self.places:
            entries = self._entries(place)
            yield entries[: comments_begin(entries)]

    def _postings(self) -> Iterator[tuple[Words, Codes]]:
        yield from self.recent
        for place in self.places:
            self.read += place.end - place.start
            yield place.read(self.db)

    def among(self, docs: Words) -> tuple[NDArray[np.bool_], Words]:
        """Which of some documents have the stem, and the entries of those; `docs` ascend, each once."""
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
        """The blocks that may have some of a few documents."""
        wanted: list[int] = first_entry(docs).tolist()
        found: list[Words] = []
        # Parts of the list, and which of the documents may be in each.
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
