"""How many symbols to ask for: few round trips, few symbols too many, and never more than a list costs.

Each program's own business: the other side sends what it is asked for, within bounds.
"""

from __future__ import annotations

from pkn_protocol.aliases import add_aliases
from pkn_protocol.reconciliation.symbols import MAX_SYMBOLS, SYMBOL_BYTES
from pkn_protocol.records.ids import SHORT_BYTES

FIRST_SYMBOLS = 16
"""272 bytes: enough for some 8 differences, which is the ordinary case."""
MIN_FIRST_SYMBOLS = 2
FIRST_IN_ALL = 64
"""Where many sets differ, each differs little: their first symbols share these, within the two above."""
MAX_REQUESTS_PER_SET = 48
"""For one set; after that its list is asked for. Honest symbols take fewer than 12."""
_ROUGH_ESTIMATE_SYMBOLS = 64
"""From fewer symbols the number of differences is known within a third or so: then no more are asked for than
there may be differences, which is too few for sure, and known better afterwards."""
_SYMBOLS_PER_DIFFERENCE = 1.36
"""Symbols a difference that suffice in nearly half of the cases."""
_SAFETY_MARGIN, _ROUGH_SAFETY_MARGIN = 1.15, 1.6
"""How many times more symbols than expected must cost less than the list: too few are lost beside it."""
_STEP_FRACTION, _MIN_STEP_SYMBOLS = 0.08, 8
"""What is asked for when that did not suffice, as a part of what has come and in symbols."""
_REQUESTS_BEFORE_DOUBLING = 4
"""After so many asks the step doubles with each: a few symbols too many, and an end to round trips."""


def first_symbols(sets: int) -> int:
    """How many symbols of each of so many sets go unasked."""
    return max(MIN_FIRST_SYMBOLS, min(FIRST_SYMBOLS, FIRST_IN_ALL // max(sets, 1)))


def most_symbols(total: int) -> int:
    """How many symbols of a set of `total` items are sent at most: twice what its list costs."""
    return min(MAX_SYMBOLS, FIRST_SYMBOLS + 2 * total * SHORT_BYTES // SYMBOL_BYTES)


def next_symbols(made: int, differences: float, total: int, asks: int) -> int:
    """How many more to ask for, after so many symbols and asks, of a set of `total` items; 0: its list."""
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
