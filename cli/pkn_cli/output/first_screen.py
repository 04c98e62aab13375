"""Fitting of a query's results to the terminal, so that the best ones do not scroll away."""

from collections.abc import Iterator, Sequence
from functools import cache
from itertools import accumulate
from typing import NamedTuple

from pkn_cli.output.amounts import count
from pkn_cli.output.hits import dim_rows, head_rows, headline, hit_rows, quoted_rows, tail_rows
from pkn_cli.output.wrapping import count_free_rows
from pkn_protocol.control.query import Hit

_MIN_HITS = 3
_MIN_PASSAGE_ROWS, _MAX_PASSAGE_ROWS = 2, 16
_ROW_DISCOUNT = 0.93
"""The worth of each further row of a passage, as a share of the row before."""
_PASSAGE_DISCOUNT = 0.9
"""The worth of each further passage of a result, as a share of an equally good one before it."""
_RESULT_DISCOUNT = 0.7
"""The worth of a result after the third. It is lower because title, origin and gap take three more rows."""


class Screen(NamedTuple):
    """The hits that are shown, also by title alone, and the rows that show them."""

    hits: Sequence[Hit]
    rows: list[str]
    counts_rest: bool = False
    """Whether the last row counts the hits: those that are not shown, or else all."""


class _Slot(NamedTuple):
    """A passage on the screen, by the number of its hit and its number within the hit, both from 0."""

    hit: int
    passage: int


_Limits = dict[_Slot, int | None]
"""The most rows of each passage that is shown. None means all."""


class _Bid(NamedTuple):
    """A passage's claim to a number of rows."""

    worth: float
    slot: _Slot
    rows: int


def all_hits(hits: Sequence[Hit]) -> Screen:
    """Show every hit."""
    rows = []
    for rank, hit in enumerate(hits, 1):
        rows += ["", *hit_rows(rank, hit)]
    return Screen(hits, rows[1:])


def first_screen(hits: Sequence[Hit], notes: Sequence[str], option_for_all: str) -> Screen:
    """Show as much of the hits as fits the terminal beside the lines of `notes`, and a row about the rest.

    Passages get the rows first, and further titles those that remain.
    """
    free_rows = count_free_rows(notes, has_gap=False)
    if free_rows is None or not hits:
        return all_hits(hits)
    painter = _Painter(hits, option_for_all)
    limits = _share_rows(painter, free_rows)
    longest_first = (painter.paint(limits, title_count) for title_count in range(len(hits), 0, -1))
    return next((screen for screen in longest_first if len(screen.rows) <= free_rows), painter.paint(limits))


def _share_rows(painter: _Painter, free_rows: int) -> _Limits:
    """Let the passages compete for the rows. Weak hits get none, and the first three others always stay."""
    limits: _Limits = {_Slot(number, 0): 1 for number, _ in enumerate(painter.hits[:_MIN_HITS])}
    closed = set[_Slot]()
    for _, slot, rows in sorted(_list_bids(painter.hits), key=lambda bid: -bid.worth):
        predecessor = _Slot(slot.hit, slot.passage - 1) if slot.passage else _Slot(max(0, slot.hit - 1), 0)
        if slot in closed or predecessor not in limits:
            continue
        is_too_high = len(painter.paint(limits | {slot: rows}).rows) > free_rows
        if not is_too_high:
            # A whole passage stays whole, also if a later one is put before it.
            limits[slot] = None if painter.is_whole(slot, limits | {slot: rows}) else rows
        if is_too_high or limits[slot] is None:
            closed.add(slot)
    return limits


def _list_bids(hits: Sequence[Hit]) -> Iterator[_Bid]:
    # A repeated line may score higher than the results that were moved before it.
    scores = accumulate((hit.score for hit in hits), min)
    for number, (hit, score) in enumerate(zip(hits, scores, strict=True)):
        # The square gives a clear winner the rows of the results below it.
        hit_worth = score**2 * (1.0 if number < _MIN_HITS else _RESULT_DISCOUNT)
        shares = accumulate((1.0, *(further.share for further in hit.further_passages)), min)
        for position, share in enumerate(shares):
            worth = hit_worth * share * _PASSAGE_DISCOUNT**position
            for rows in range(_MIN_PASSAGE_ROWS, _MAX_PASSAGE_ROWS + 1):
                yield _Bid(worth * _ROW_DISCOUNT**rows, _Slot(number, position), rows)


class _Painter:
    """Maker of the screen for given limits on the rows of each passage."""

    def __init__(self, hits: Sequence[Hit], option_for_all: str) -> None:
        self.hits = [hit for hit in hits if not hit.weak]
        self._weak_hits = [hit for hit in hits if hit.weak]
        self._option_for_all = option_for_all
        self._head = cache(lambda number: head_rows(number + 1, self.hits[number]))
        self._tail = cache(lambda number, limit: tail_rows(self.hits[number], limit))
        self._rows = cache(lambda number, limits: quoted_rows(self.hits[number], limits))

    def paint(self, limits: _Limits, title_count: int = 0) -> Screen:
        quoted_count = len({slot.hit for slot in limits})
        rows = []
        for number in range(quoted_count):
            limit = limits[_Slot(number, 0)]
            rows += ["", *self._head(number)]
            rows += self._rows(number, _limits_of(number, limits))
            rows += self._tail(number, limit)
        hits = [*self.hits, *self._weak_hits]
        shown = hits[: quoted_count + title_count]
        footer = [headline(rank, hit) for rank, hit in enumerate(shown[quoted_count:], quoted_count + 1)]
        if rest := hits[len(shown) :]:
            footer += dim_rows(f"{_describe_rest(rest)}; {self._option_for_all} shows all")
        elif footer:
            footer += dim_rows(f"{count(len(hits), 'result')}; {self._option_for_all} quotes all")
        if footer:
            rows += ["", *footer]
        return Screen(shown, rows[1:], counts_rest=bool(footer))

    def is_whole(self, slot: _Slot, limits: _Limits) -> bool:
        """Tell whether a higher limit would add no row, neither to a passage nor to its hit's comment."""
        if not slot.passage and self._tail(slot.hit, limits[slot]) != self._tail(slot.hit, None):
            return False
        unlimited = _limits_of(slot.hit, limits | {slot: None})
        return self._rows(slot.hit, _limits_of(slot.hit, limits)) == self._rows(slot.hit, unlimited)


def _describe_rest(hits: Sequence[Hit]) -> str:
    if all(hit.weak for hit in hits):
        return count(len(hits), "weaker match", "weaker matches")
    return count(len(hits), "more result")


def _limits_of(hit: int, limits: _Limits) -> tuple[int | None, ...]:
    """List the limits of a hit's passages. A passage gets its slot only after the better ones."""
    return tuple(limit for slot, limit in limits.items() if slot.hit == hit)
