"""Choice of the passages to show, from a text's term vector alone (SPEC, Search, Passages)."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.search.query import Query
from pkn_protocol.text.passage_index import PassageStarts

_STEMS_PER_WINDOW = 18
"""Length of a window in stems: about as many as a result shows after its first highlighted word."""
_MAX_TERMS = 32
"""Limit on the query terms that are considered, which matters if a whole text is pasted as the query.

The rarest terms are kept. Each term needs an array row with one entry for each matching word.
"""
_HEADING_WORD_BONUS = 2.0
"""The extra weight of a word that makes up a whole heading.

In a longer heading, the extra weight is divided among the words.
"""
_ADJACENT_TERMS_TIE_BONUS = 1e-6


def best_window(
    positions: NDArray[np.intp],
    stems: Sequence[int],
    passage_starts: PassageStarts,
    query: Query,
    weights: Sequence[float],
) -> tuple[int, int]:
    """Return the indexes of the first and the last passage of the window that best matches a query.

    A window is a run of stems within one section. The best window is the one whose distinct query terms have
    the greatest total weight. A tie goes to a window that begins with two terms in a row, and then to the
    first.

    `stems` lists each occurrence of a query stem in the passages, and must not be empty. `positions` has the
    position of each occurrence in the term vector.
    """
    term_numbers = list(map(query.term_index_by_stem.__getitem__, stems))
    present_terms = sorted(set(term_numbers), key=weights.__getitem__)[-_MAX_TERMS:]
    terms = np.array(term_numbers)
    term_weights = np.array(weights)
    next_passages = passage_starts.stems.searchsorted(positions, "right")
    passages = next_passages - 1
    hit_weights = term_weights[terms]
    passage_stem_counts = passage_starts.stems[next_passages] - passage_starts.stems[passages]
    scores = hit_weights * (passage_starts.headings[passages] > 0) * _HEADING_WORD_BONUS / passage_stem_counts
    if len(present_terms) == 1:
        best = passages.item(scores.argmax())
        return best, best
    # Each heading adds a gap, so that no window spans two sections.
    spaced_positions = positions + passage_starts.headings.cumsum()[passages] * _STEMS_PER_WINDOW
    window_ends = spaced_positions.searchsorted(spaced_positions + _STEMS_PER_WINDOW)
    is_term = terms == np.array(present_terms)[:, None]
    counts = is_term.cumsum(1)
    scores += (term_weights[present_terms, None] * (counts[:, window_ends - 1] + is_term > counts)).sum(0)
    scores[:-1] += (
        (terms[1:] != terms[:-1]) * _ADJACENT_TERMS_TIE_BONUS / (spaced_positions[1:] - spaced_positions[:-1])
    )
    first = int(scores.argmax())
    window = term_numbers[first : window_ends.item(first)]
    return passages.item(first), passages.item(first + max(map(window.index, window)))
