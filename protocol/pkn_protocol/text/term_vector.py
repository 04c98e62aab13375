"""Term vectors: the stems of a whole text in order, and which token each is from (SPEC, On disk).

A token is what stands between white space. With its vector a query counts and finds words in a text without
analysing it again, which takes a millisecond for a few kB.
"""

from __future__ import annotations

import struct
from bisect import bisect_right
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import accumulate
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.number_sets import are_among
from pkn_protocol.text.analysis import STEM_BITS
from pkn_protocol.text.sketch import Sketch, sketch_of_counts
from pkn_protocol.text.whole import TextStems

_STEM_BYTES = STEM_BITS // 8
_STEM_MASK = np.uint32((1 << STEM_BITS) - 1)
_WORD = np.dtype("<u4")
_FEW_STEMS = 12
"""So many are compared one by one. More are found by bisection."""
_MOST_SCANNED_BYTES = 32 * 1024
"""Scanning so much for stems takes as long as setting up arrays."""


class TermVector(NamedTuple):
    """`length` in stems by analysis 1. `sizes` has the number of `stems` for each of the `tokens`."""

    length: int
    tokens: int
    stems: bytes
    sizes: bytes

    def counts(self, wanted: frozenset[int]) -> Counter[int]:
        """Count how often the text has some stems."""
        if self._is_short(wanted):
            return Counter(stem for stem, _ in self._find(wanted))
        stems = self._stems()
        return Counter(stems[_are_wanted(stems, wanted)].tolist())

    def sketch(self) -> Sketch:
        """Class all stems by their counts, however many they are."""
        return sketch_of_counts(Counter(self._stems().tolist()).items(), self.length)

    def tokens_with(self, tokens: Sequence[str], wanted: frozenset[int]) -> set[str]:
        """Pick those of the text's `tokens` that have a wanted stem."""
        if self._is_short(wanted) and len(self.sizes) == self.tokens:
            bounds = list(accumulate(self.sizes))
            return {tokens[bisect_right(bounds, place)] for _, place in self._find(wanted)}
        ends = np.frombuffer(self.sizes, np.uint8 if len(self.sizes) == self.tokens else _WORD).cumsum(
            dtype=np.intp
        )
        [places] = _are_wanted(self._stems(), wanted).nonzero()
        return {tokens[number] for number in ends.searchsorted(places, "right").tolist()}

    def _is_short(self, wanted: frozenset[int]) -> bool:
        return len(wanted) * len(self.stems) <= _MOST_SCANNED_BYTES

    def _find(self, wanted: frozenset[int]) -> Iterator[tuple[int, int]]:
        """Yield each wanted stem of the text with its place."""
        find = self.stems.find
        for stem in wanted:
            packed = stem.to_bytes(_STEM_BYTES, "little")
            at = find(packed)
            while at >= 0:
                if not at % _STEM_BYTES:
                    yield stem, at // _STEM_BYTES
                at = find(packed, at + 1)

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


def _are_wanted(stems: NDArray[np.uint32], wanted: frozenset[int]) -> NDArray[np.bool_]:
    numbers = np.fromiter(wanted, np.uint32, len(wanted))
    if len(numbers) > _FEW_STEMS:
        return are_among(stems, numbers)
    found: NDArray[np.bool_] = np.logical_or.reduce(stems == numbers[:, None])
    return found
