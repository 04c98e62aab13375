"""Many sketches decoded together: the same stems as `decode_sketch` gives, in a fraction of the time.

Only the unary part of each entry has to be read in order, and a regular expression does that. It tells where
the other parts lie, which are then read all at once. They stay arrays, as an index wants them.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache
from itertools import accumulate, chain

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.text.analysis import STEM_BITS
from pkn_protocol.text.sketch import (
    CLASS_BITS,
    CLASS_MASK,
    HEADER_BYTES,
    LEAST_COUNT,
    BadSketch,
    decode_sketch,
    length_of_code,
    longest_of_code,
    rice_bits,
    stem_count,
)

MOST_TOGETHER = 256
"""Bound of the arrays: some 20 MB, if all sketches are as long as they can be."""
_WINDOW_BYTES = 8
_WINDOW_BITS = 64
_LEAST_COUNT = np.array(LEAST_COUNT, np.int64)


@dataclass(frozen=True, slots=True)
class Entries:
    """Entries of several sketches as parallel arrays; those of one sketch are together, their stems ascend.

    `owners` are the places of their sketches among those that were given.
    """

    owners: NDArray[np.intp]
    stems: NDArray[np.uint32]
    classes: NDArray[np.uint8]


@dataclass(frozen=True, slots=True)
class Sketches:
    """Decoded sketches. `lengths`: of each its length in stems, or why it is none (and has no entries)."""

    entries: Entries
    lengths: Sequence[int | BadSketch]


def decode_sketches(blobs: Sequence[bytes]) -> Sketches:
    """What `decode_sketch` returns or raises for each of them."""
    lengths: list[int | BadSketch] = [0] * len(blobs)
    parts = []
    for begin in range(0, len(blobs), MOST_TOGETHER):
        part = blobs[begin : begin + MOST_TOGETHER]
        entries, valid = _decode_together(part)
        parts.append(Entries(entries.owners + begin, entries.stems, entries.classes))
        for at, (blob, is_valid) in enumerate(zip(part, valid, strict=True), begin):
            try:
                # The plain decoder says what is wrong.
                lengths[at] = length_of_code(blob[1]) if is_valid else decode_sketch(blob).length
            except BadSketch as error:
                lengths[at] = error
    return Sketches(_joined(parts), lengths)


def _joined(parts: Sequence[Entries]) -> Entries:
    if len(parts) == 1:
        return parts[0]
    return Entries(
        np.concatenate([np.zeros(0, np.intp), *(part.owners for part in parts)]),
        np.concatenate([np.zeros(0, np.uint32), *(part.stems for part in parts)]),
        np.concatenate([np.zeros(0, np.uint8), *(part.classes for part in parts)]),
    )


@cache
def _entry(width: int) -> re.Pattern[bytes]:
    """Make the pattern of an entry, at one byte a bit: ones, a zero, `width` bits.

    It matches an entry that is cut off too. So no search fails, and none takes quadratic time.
    """
    return re.compile(rb"(\x01*+).{0,%d}+" % (1 + width), re.DOTALL)


def _unary_parts(blob: bytes, bits: bytes, start: int) -> list[bytes]:
    """Find the ones of each entry of a sketch at bit `start`; none unless the entries fill it exactly."""
    try:
        count = stem_count(blob)
    except BadSketch:
        return []
    width = rice_bits(count) + CLASS_BITS
    begin, end = start + 8 * HEADER_BYTES, start + 8 * len(blob)
    found: list[bytes] = _entry(width).findall(bits, begin, end)[:count]
    used = begin + len(b"".join(found)) + count * (1 + width)
    return found if 0 <= end - used < 8 and 1 not in bits[used:end] else []


def _decode_together(blobs: Sequence[bytes]) -> tuple[Entries, list[bool]]:
    """Decode the sketches that are valid and not empty, and tell which these are."""
    data = b"".join((*blobs, bytes(_WINDOW_BYTES)))
    bits = np.unpackbits(np.frombuffer(data, np.uint8)).tobytes()
    starts = list(accumulate((8 * len(blob) for blob in blobs[:-1]), initial=0))
    unary = [_unary_parts(blob, bits, start) for blob, start in zip(blobs, starts, strict=True)]
    counts = np.array([len(one) for one in unary], np.intp)
    owners = np.repeat(np.arange(len(blobs)), counts)
    firsts = (counts.cumsum() - counts)[owners]

    def running_sums(values: NDArray[np.int64]) -> NDArray[np.int64]:
        """Add up within each sketch."""
        sums = values.cumsum()
        found: NDArray[np.int64] = sums - (sums - values)[firsts]
        return found

    ones = np.fromiter(map(len, chain.from_iterable(unary)), np.int64, len(owners))
    rice = np.array([rice_bits(len(one)) for one in unary], np.int64)[owners]
    width = rice + CLASS_BITS
    places = np.array(starts)[owners] + 8 * HEADER_BYTES + running_sums(ones + 1 + width) - width
    # For each byte the number that it makes with the seven bytes after it.
    windows = np.ndarray(len(data) - _WINDOW_BYTES + 1, ">i8", data, strides=1)
    values = windows[places >> 3] >> (_WINDOW_BITS - width - (places & 7)) & ((1 << width) - 1)
    stems = running_sums(1 + (ones << rice | values >> CLASS_BITS)) - 1
    classes = values & CLASS_MASK

    # The rule of `sketch_with` for the length.
    longest = [longest_of_code(blob[1]) if one else -1 for blob, one in zip(blobs, unary, strict=True)]
    valid = np.bincount(owners, _LEAST_COUNT[classes], len(blobs)) <= longest
    valid[owners[stems >= 1 << STEM_BITS]] = False
    kept = valid[owners]
    return Entries(
        owners[kept], stems[kept].astype(np.uint32), classes[kept].astype(np.uint8)
    ), valid.tolist()
