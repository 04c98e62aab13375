"""Choice of the passages to show, from a text's term vector alone (SPEC, Search, Passages)."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.search.query import Query
from pkn_protocol.text.passage_index import Starts

_WINDOW_STEMS = 18
"""About as many as a result shows behind its first mark."""
_MAX_TERMS = 32
"""The rarest terms of a pasted text decide. Each takes a row as long as the matches."""
_HEADING_GAIN = 2.0
"""Added weight of a word that is a whole heading. The words of a longer one share it."""
_TIE_BREAK = 1e-6


def best_window(
    places: NDArray[np.intp], stems: Sequence[int], starts: Starts, query: Query, weights: Sequence[float]
) -> tuple[int, int]:
    """Return the first and the last passage of the window with the greatest weight of distinct terms.

    `stems` are the query's stems in the passages, at least one, and `places` are theirs in the term vector.
    A window lies in one section. Ties go to a window that begins with two terms in a row, then to the first.
    """
    numbers = list(map(query.term_numbers.__getitem__, stems))
    present = sorted(set(numbers), key=weights.__getitem__)[-_MAX_TERMS:]
    terms, gains = np.array(numbers), np.array(weights)
    after = starts.stems.searchsorted(places, "right")
    passages = after - 1
    own = gains[terms]
    sizes = starts.stems[after] - starts.stems[passages]
    values = own * (starts.headings[passages] > 0) * _HEADING_GAIN / sizes
    if len(present) == 1:
        best = passages.item(values.argmax())
        return best, best
    # Each heading moves the later places out of the reach of the earlier ones.
    apart = places + starts.headings.cumsum()[passages] * _WINDOW_STEMS
    ends = apart.searchsorted(apart + _WINDOW_STEMS)
    is_term = terms == np.array(present)[:, None]
    counts = is_term.cumsum(1)
    values += (gains[present, None] * (counts[:, ends - 1] + is_term > counts)).sum(0)
    values[:-1] += (terms[1:] != terms[:-1]) * _TIE_BREAK / (apart[1:] - apart[:-1])
    first = int(values.argmax())
    window = numbers[first : ends.item(first)]
    return passages.item(first), passages.item(first + max(map(window.index, window)))
