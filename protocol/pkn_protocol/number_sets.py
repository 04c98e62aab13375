"""Sets of numbers as arrays.

What numpy has for them (`unique`, `isin`, `setdiff1d`) loads its masked arrays when it is first called: some
30 ms, in which no other thread runs, just when two machines meet for the first time, and 1.3 MiB.
"""

from __future__ import annotations

from typing import TypeVar

import numpy as np
from numpy.typing import NDArray

Number = TypeVar("Number", np.uint32, np.uint64, np.int64)


def distinct(values: NDArray[Number]) -> NDArray[Number]:
    """The numbers that occur, in ascending order."""
    ordered = np.sort(values)
    is_first: NDArray[np.bool_] = np.ones(len(ordered), np.bool_)
    is_first[1:] = ordered[1:] != ordered[:-1]
    unique: NDArray[Number] = ordered[is_first]
    return unique


def are_among(values: NDArray[Number], wanted: NDArray[Number]) -> NDArray[np.bool_]:
    """Which of the values are wanted ones."""
    if not len(wanted):
        return np.zeros(len(values), np.bool_)
    ordered = np.sort(wanted)
    positions = np.minimum(np.searchsorted(ordered, values), len(ordered) - 1)
    mask: NDArray[np.bool_] = ordered[positions] == values
    return mask


def without(values: NDArray[Number], others: NDArray[Number]) -> NDArray[Number]:
    """The numbers that occur and are not among the others, in ascending order."""
    unique = distinct(values)
    remaining: NDArray[Number] = unique[~are_among(unique, others)]
    return remaining
