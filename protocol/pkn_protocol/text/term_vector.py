"""Term vectors: the stems of a whole text in order, and which token each is from (SPEC, On disk).

A token is what stands between white space. With its vector a query counts and finds words in a text without
analysing it again, which takes a millisecond for a few kB.
"""

from __future__ import annotations

import struct
from collections import Counter
from collections.abc import Sequence
from functools import lru_cache
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.text.analysis import STEM_BITS
from pkn_protocol.text.sketch import Sketch, sketch_of_counts
from pkn_protocol.text.whole import TextStems

_STEM_BYTES = STEM_BITS // 8
_STEM_MASK = np.uint32((1 << STEM_BITS) - 1)
_WORD, _HALF = np.dtype("<u4"), np.dtype("<u2")


class TermVector(NamedTuple):
    """`length` in stems by analysis 1. `sizes` has the number of `stems` for each of the `tokens`.

    The `heading_keys` follow the stems of the last token.
    """

    length: int
    tokens: int
    stems: bytes
    sizes: bytes

    def counts(self, wanted: frozenset[int]) -> Counter[int]:
        """Count how often the text has some stems."""
        return Counter(self.find(wanted)[1])

    def sketch(self) -> Sketch:
        """Class all stems by their counts, however many they are."""
        return sketch_of_counts(Counter(self._stems().tolist()).items(), self.length)

    def tokens_with(self, tokens: Sequence[str], wanted: frozenset[int]) -> set[str]:
        """Pick those of the text's `tokens` that have a wanted stem."""
        ends = self.token_sizes().cumsum(dtype=np.intp)
        numbers = ends.searchsorted(self.find(wanted)[0], "right").tolist()
        return {tokens[number] for number in numbers if number < self.tokens}

    def token_sizes(self) -> NDArray[np.uint8 | np.uint32]:
        return np.frombuffer(self.sizes, np.uint8 if len(self.sizes) == self.tokens else _WORD)

    def find(
        self, wanted: frozenset[int], start: int = 0, end: int | None = None
    ) -> tuple[NDArray[np.intp], list[int]]:
        """Return the places from `start` to `end` that have a wanted stem, and these stems."""
        packed, count = self.stems + b"\0", len(self.stems) // _STEM_BYTES
        halves: NDArray[np.uint16] = np.ndarray(count, _HALF, packed, strides=_STEM_BYTES)
        places = _table_of(wanted).take(halves[start:end]).nonzero()[0] + start
        stems = (np.ndarray(count, _WORD, packed, strides=_STEM_BYTES)[places] & _STEM_MASK).tolist()
        if wanted.issuperset(stems):
            return places, stems
        return places[[stem in wanted for stem in stems]], [stem for stem in stems if stem in wanted]

    def _stems(self) -> NDArray[np.uint32]:
        words: NDArray[np.uint32] = np.ndarray(
            len(self.stems) // _STEM_BYTES, _WORD, self.stems + b"\0", strides=_STEM_BYTES
        )
        return words & _STEM_MASK


def packed_stems(stems: Sequence[int]) -> bytes:
    """Encode stems as a vector has them."""
    packed = bytearray(_words(stems))
    del packed[_STEM_BYTES :: _WORD.itemsize]
    return bytes(packed)


def term_vector(text: TextStems) -> TermVector:
    try:
        sizes = bytes(text.sizes)
    except ValueError:
        # In a script without spaces a paragraph is one token.
        sizes = _words(text.sizes)
    return TermVector(len(text.analysed), len(text.sizes), packed_stems(text.whole), sizes)


def _words(numbers: Sequence[int]) -> bytes:
    return struct.pack(f"<{len(numbers)}I", *numbers)


@lru_cache(maxsize=4)
def _table_of(wanted: frozenset[int]) -> NDArray[np.bool_]:
    """Mark the lower 16 bits of some stems, so that one pass finds any number of them."""
    table = np.zeros(1 << 16, np.bool_)
    table[[stem & 0xFFFF for stem in wanted]] = True
    return table
