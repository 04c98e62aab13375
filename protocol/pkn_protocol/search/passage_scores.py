"""Scores of the passages of a text, from its term vector alone (SPEC, Search, Passages)."""

from __future__ import annotations

from collections.abc import Collection, Sequence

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
        self._starts = starts
        self._query_weights = weights
        title_size = int(positions.searchsorted(starts.stems.item(0)))
        self.terms = sorted(set(terms[title_size:]), key=weights.__getitem__)[-_MAX_TERMS:]
        """The terms that the passages have. Each has a row in the arrays, and each passage a column."""
        row_by_term = np.full(len(weights), -1)
        row_by_term[self.terms] = range(len(self.terms))
        rows = row_by_term[terms[title_size:]]
        self._rows = rows[rows >= 0]
        self._positions = positions[title_size:][rows >= 0]
        self._passages = starts.stems.searchsorted(self._positions, "right") - 1
        self._is_heading = starts.headings[:-1] > 0

        passage_count = len(self._is_heading)
        self._has_term = np.zeros((len(self.terms), passage_count), np.bool_)
        self._has_term[self._rows, self._passages] = True
        self.is_matching: NDArray[np.bool_] = np.logical_or.reduce(self._has_term)
        rarity_in_text = np.log((passage_count + 1) / (self._has_term.sum(1) + 0.5))
        self._weights = np.sqrt(rarity_in_text) * [weights[term] for term in self.terms]
        self._is_in_title = np.array([term in terms[:title_size] for term in self.terms], np.bool_)
        if title_size and self._is_in_title.any():
            self._lower_title_weights()
        self._is_above = self._terms_of_headings()
        self._shares = np.maximum(self._has_term, self._is_above * _HEADING_SHARE)
        np.maximum(self._shares, self._terms_of_neighbours() * NEIGHBOUR_SHARE, out=self._shares)

    def add_lead(self, terms: Collection[int], passages: slice) -> None:
        """Count the terms of a list's introduction, or of a table's header, for the lines shown with it."""
        self._shares[[row for row, term in enumerate(self.terms) if term in terms], passages] = 1.0

    def compute(self) -> NDArray[np.float64]:
        """Return the score of each passage, which is 0 if it has no term itself."""
        scores: NDArray[np.float64] = (self._shares * self._weights[:, None]).sum(0)
        if len(self.terms) > 1:
            scores += self._pair_bonuses()
        return scores * self._place_factors() * self.is_matching

    def terms_in(self, first: int, last: int) -> set[int]:
        """Return the terms of the passages from number `first` to number `last`."""
        return {self.terms[row] for row in self._has_term[:, first : last + 1].nonzero()[0].tolist()}

    def weights_in(self, passage: int) -> list[float]:
        """Return what each of the query's terms adds to a sentence of a passage, beyond its heading."""
        weights = list(self._query_weights)
        gains = self._weights * (1 - _HEADING_SHARE * self._is_above[:, passage])
        for term, gain in zip(self.terms, gains.tolist(), strict=True):
            weights[term] = gain
        return weights

    def _lower_title_weights(self) -> None:
        heaviest_other = self._weights[~self._is_in_title].max(initial=0.0)
        if heaviest_other:
            max_share = _MAX_TITLE_TOTAL * heaviest_other / self._weights[self._is_in_title].sum()
            self._weights[self._is_in_title] *= min(_TITLE_SHARE, max_share)

    def _terms_of_headings(self) -> NDArray[np.bool_]:
        headings = np.maximum.accumulate(np.arange(len(self._is_heading)) * self._is_heading)
        has_term: NDArray[np.bool_] = (self._has_term & self._is_heading)[:, headings]
        return has_term

    def _terms_of_neighbours(self) -> NDArray[np.bool_]:
        is_same_section = ~self._is_heading[1:]
        is_near = np.zeros(self._has_term.shape, np.bool_)
        is_near[:, 1:] = self._has_term[:, :-1] & is_same_section
        is_near[:, :-1] |= self._has_term[:, 1:] & is_same_section
        return is_near

    def _pair_bonuses(self) -> NDArray[np.float64]:
        rows = self._rows
        is_pair = (self._positions[1:] - self._positions[:-1] == 1) & (rows[1:] != rows[:-1])
        left = rows[:-1][is_pair]
        right = rows[1:][is_pair]
        # A term counts once in a passage, however often its pair is repeated.
        bonuses = np.zeros(self._has_term.shape)
        bonuses[left, self._passages[1:][is_pair]] = np.minimum(self._weights[left], self._weights[right])
        sums: NDArray[np.float64] = bonuses.sum(0)
        return PAIR_SHARE * sums

    def _place_factors(self) -> NDArray[np.float64]:
        sizes = np.maximum(self._starts.stems[1:] - self._starts.stems[:-1], 1)
        matching_shares = self._has_term[~self._is_in_title].sum(0) / sizes
        factors: NDArray[np.float64] = 1 + _WHOLE_HEADING_BONUS * self._is_heading * matching_shares**2
        is_opening = ~self._is_heading
        is_opening[1:] &= self._is_heading[:-1]
        return factors + _OPENING_BONUS * is_opening
