"""Heuristics for the number of coded symbols to request in a comparison.

They aim at few round trips and few wasted symbols, and at no more cost than a plain list. Each program may
choose its own, since the peer sends what is requested, within bounds.
"""

from __future__ import annotations

from pkn_protocol.aliases import add_aliases
from pkn_protocol.reconciliation.symbols import MAX_SYMBOLS, SYMBOL_BYTES
from pkn_protocol.records.ids import SHORT_BYTES

FIRST_SYMBOLS = 16
"""272 bytes: enough for some 8 differences, which is the ordinary case."""
MIN_FIRST_SYMBOLS = 2
FIRST_IN_ALL = 64
"""The budget of first symbols that all sets share. Where many sets differ, each differs little."""
MAX_REQUESTS_PER_SET = 48
"""After so many requests for symbols, a set's list is requested. Honest symbols need fewer than 12."""
_ROUGH_ESTIMATE_SYMBOLS = 64
"""With fewer symbols, the estimate of the differences is only accurate to about a third.

Only one symbol for each estimated difference is then requested. That is surely too few, but it improves the
estimate.
"""
_SYMBOLS_PER_DIFFERENCE = 1.36
"""The number of symbols per difference that suffices in nearly half of the cases."""
_SAFETY_MARGIN, _ROUGH_SAFETY_MARGIN = 1.15, 1.6
"""Factors on the expected cost of symbols when it is compared with a list's. Too few symbols are wasted."""
_STEP_FRACTION, _MIN_STEP_SYMBOLS = 0.08, 8
"""The size of a follow-up request: a fraction of the symbols received so far, and its minimum."""
_REQUESTS_BEFORE_DOUBLING = 4
"""After so many requests the step doubles each time. That wastes a few symbols, but limits round trips."""


def first_symbols(sets: int) -> int:
    """Return how many symbols of each set are sent before any request, given the number of sets."""
    return max(MIN_FIRST_SYMBOLS, min(FIRST_SYMBOLS, FIRST_IN_ALL // max(sets, 1)))


def most_symbols(total: int) -> int:
    """Return the most symbols that are sent for a set of `total` items: twice the cost of its list."""
    return min(MAX_SYMBOLS, FIRST_SYMBOLS + 2 * total * SHORT_BYTES // SYMBOL_BYTES)


def next_symbols(made: int, differences: float, total: int, asks: int) -> int:
    """Return how many more symbols to request for a set of `total` items, or 0 to request its list.

    `made` symbols have arrived after `asks` requests. `differences` is the estimated number of differences.
    """
    is_rough = made < _ROUGH_ESTIMATE_SYMBOLS and made < differences
    step = (
        made
        if made < _MIN_STEP_SYMBOLS
        else max(_MIN_STEP_SYMBOLS, _STEP_FRACTION * made) * 2 ** max(0, asks - _REQUESTS_BEFORE_DOUBLING)
    )
    goal = max(differences * (1 if is_rough else _SYMBOLS_PER_DIFFERENCE), made + step)
    expected = max(goal, _SYMBOLS_PER_DIFFERENCE * differences)
    list_bytes = total * SHORT_BYTES
    if asks >= MAX_REQUESTS_PER_SET or goal > most_symbols(total) or made * SYMBOL_BYTES >= list_bytes:
        return 0
    margin = _ROUGH_SAFETY_MARGIN if is_rough else _SAFETY_MARGIN
    return 0 if margin * (expected - made) * SYMBOL_BYTES >= list_bytes else int(goal) - made


add_aliases(globals())
