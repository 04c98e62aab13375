"""Scores of the passages of a text, from its term vector alone (SPEC, Search, Passages)."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from itertools import repeat
from math import log, sqrt

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.text.passage_index import PassageStarts

NEIGHBOUR_SHARE = 0.4
"""The share of its weight with which a word counts for the passage or sentence beside it."""
PAIR_SHARE = 0.25
"""The bonus for two query words side by side, as a share of the lighter one's weight."""
_HEADING_SHARE = 0.7
"""The share with which a word of a heading counts for all passages below it."""
_TITLE_SHARE = 0.3
"""The share of its weight that a word of the title keeps, since the whole text is about it."""
_MAX_TITLE_TOTAL = 0.7
"""The most that the title's words weigh together, as a share of the heaviest other word."""
_OPENING_BONUS = 0.1
"""The bonus of a section's first passage, which tends to state its subject."""
_WHOLE_HEADING_BONUS = 0.5
"""The bonus of a heading that consists of query words."""
_MAX_TERMS = 32
"""Of a pasted text only the rarest terms count, since each needs a row with an entry for every passage."""
_DIGITS = 12
"""Scores are rounded, so that of equal passages the first wins in whatever order the CPU adds."""

_Numbers = NDArray[np.intp]
_Floats = NDArray[np.float64]


class PassageScores:
    """How well each passage of one text answers a query.

    `positions` are those of the query's stems in the term vector, the title's included. `terms` has the
    number of the query's term at each position, and `weights` the rarity of each term among all texts.
    """

    def __init__(
        self,
        positions: NDArray[np.intp],
        terms: Sequence[int],
        starts: PassageStarts,
        weights: Sequence[float],
    ) -> None:
        title_size = int(positions.searchsorted(starts.stems.item(0)))
        title_terms = set(terms[:title_size])
        self.terms = sorted(set(terms[title_size:]), key=weights.__getitem__)[-_MAX_TERMS:]
        """The terms that the passages have. Each has a row in the arrays, and each passage a column."""
        rows, positions = _to_rows(terms[title_size:], positions[title_size:], self.terms)
        passages = starts.stems[1:].searchsorted(positions, "right")
        is_heading = starts.headings[:-1] > 0
        self._has_term = np.zeros((len(self.terms), len(is_heading)))
        self._has_term[rows, passages] = 1.0
        self._query_weights = weights
        self._weights = np.array(self._weigh_terms(title_terms))
        self._heading_shares = _heading_shares(self._has_term, is_heading)
        self._shares = _with_neighbours(self._has_term, is_heading)
        np.maximum(self._shares, self._heading_shares, out=self._shares)

        is_not_in_title = np.array([term not in title_terms for term in self.terms], np.float64)
        term_counts = is_not_in_title.dot(self._has_term)
        self._factors = np.zeros(len(is_heading))
        self._factors[passages] = _place_factors(passages, term_counts, is_heading, starts)
        sums = self._weights.dot(self._shares) + self._pair_bonuses(rows, positions, passages)
        self.scores: NDArray[np.float64] = (sums * self._factors).round(_DIGITS)
        """The score of each passage, which is 0 if it has no term itself."""

    def add_lead(self, terms: Collection[int], passages: slice) -> None:
        """Count the terms of a list's introduction, or of a table's header, for the lines shown with it."""
        rows = [row for row, term in enumerate(self.terms) if term in terms]
        gains = self._weights[rows].dot(1 - self._shares[rows, passages])
        self.scores[passages] += (gains * self._factors[passages]).round(_DIGITS)
        self._shares[rows, passages] = 1.0

    def terms_in(self, first: int, last: int) -> set[int]:
        """Return the terms of the passages from number `first` to number `last`."""
        return {self.terms[row] for row in self._has_term[:, first : last + 1].nonzero()[0].tolist()}

    def weights_in(self, passage: int) -> list[float]:
        """Return what each of the query's terms adds to a sentence of a passage, beyond its heading."""
        weights = list(self._query_weights)
        heading_shares = self._heading_shares[:, passage].tolist()
        for term, weight, share in zip(self.terms, self._weights.tolist(), heading_shares, strict=True):
            weights[term] = weight * (1 - share)
        return weights

    def _weigh_terms(self, title_terms: Collection[int]) -> list[float]:
        """Weigh each term by its rarity among all texts and within this one. The title's count little."""
        passage_count = self._has_term.shape[1]
        weights = {
            term: self._query_weights[term] * sqrt(log((passage_count + 1) / (count + 0.5)))
            for term, count in zip(self.terms, self._has_term.sum(1).tolist(), strict=True)
        }
        title_total = sum(weights.get(term, 0.0) for term in title_terms)
        heaviest_other = max((weights[term] for term in weights if term not in title_terms), default=0.0)
        share = 1.0
        if title_total and heaviest_other:
            share = min(_TITLE_SHARE, _MAX_TITLE_TOTAL * heaviest_other / title_total)
        return [weight * share if term in title_terms else weight for term, weight in weights.items()]

    def _pair_bonuses(self, rows: _Numbers, positions: _Numbers, passages: _Numbers) -> _Floats | float:
        # Adding the passage's number keeps a pair within one passage.
        places = positions + passages
        [pairs] = ((places[1:] - places[:-1] == 1) & (rows[1:] != rows[:-1])).nonzero()
        if not len(pairs):
            return 0.0
        weights = self._weights[rows]
        # A term counts once in a passage, however often its pair is repeated.
        bonuses = np.zeros(self._has_term.shape)
        bonuses[rows[pairs], passages[pairs]] = np.minimum(weights[pairs], weights[1:][pairs])
        sums: _Floats = bonuses.sum(0)
        return PAIR_SHARE * sums


def _to_rows(terms: Sequence[int], positions: _Numbers, kept: Sequence[int]) -> tuple[_Numbers, _Numbers]:
    """Return the row and the position of each occurrence of a `kept` term."""
    row_by_term = {term: row for row, term in enumerate(kept)}
    rows = np.fromiter(map(row_by_term.get, terms, repeat(-1)), np.intp, len(terms))
    return (rows, positions) if len(kept) < _MAX_TERMS else (rows[rows >= 0], positions[rows >= 0])


def _heading_shares(has_term: _Floats, is_heading: NDArray[np.bool_]) -> _Floats:
    headings = np.maximum.accumulate(np.arange(len(is_heading)) * is_heading)
    return (has_term * (is_heading * _HEADING_SHARE)).take(headings, 1)


def _with_neighbours(has_term: _Floats, is_heading: NDArray[np.bool_]) -> _Floats:
    share_across = ~is_heading[1:] * NEIGHBOUR_SHARE
    shares = has_term.copy()
    np.maximum(shares[:, 1:], has_term[:, :-1] * share_across, out=shares[:, 1:])
    np.maximum(shares[:, :-1], has_term[:, 1:] * share_across, out=shares[:, :-1])
    return shares


def _place_factors(
    passages: _Numbers, term_counts: _Floats, is_heading: NDArray[np.bool_], starts: PassageStarts
) -> _Floats:
    """Return the factors of `passages`, each of which has a term."""
    matching_shares = term_counts[passages] / (starts.stems[1:][passages] - starts.stems[passages])
    opening_bonuses = _OPENING_BONUS * (is_heading[passages - 1] | (passages == 0))
    return 1.0 + np.where(is_heading[passages], _WHOLE_HEADING_BONUS * matching_shares**2, opening_bonuses)
