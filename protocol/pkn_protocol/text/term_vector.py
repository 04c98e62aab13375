"""Term vectors: the stems of a whole text in order, and which token each is from (SPEC, On disk).

A token is what stands between white space. With its vector a query counts and finds words in a text without
analysing it again, which takes a millisecond for a few kB.
"""

from __future__ import annotations

import struct
from collections import Counter
from collections.abc import Sequence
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


class TermVector(NamedTuple):
    """`length` in stems by analysis 1. `sizes` has the number of `stems` for each of the `tokens`."""

    length: int
    tokens: int
    stems: bytes
    sizes: bytes

    def counts(self, wanted: frozenset[int]) -> Counter[int]:
        """Count how often the text has some stems."""
        stems = self._stems()
        return Counter(stems[_are_wanted(stems, wanted)].tolist())

    def sketch(self) -> Sketch:
        """Class all stems by their counts, however many they are."""
        return sketch_of_counts(Counter(self._stems().tolist()).items(), self.length)

    def tokens_with(self, tokens: Sequence[str], wanted: frozenset[int]) -> set[str]:
        """Pick those of the text's `tokens` that have a wanted stem."""
        ends = np.frombuffer(self.sizes, np.uint8 if len(self.sizes) == self.tokens else _WORD).cumsum(
            dtype=np.intp
        )
        [places] = _are_wanted(self._stems(), wanted).nonzero()
        return {tokens[number] for number in ends.searchsorted(places, "right").tolist()}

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
