"""Fitting of a query's results to the terminal, so that the best ones do not scroll away."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from pkn_cli.output.amounts import count
from pkn_cli.output.hits import hit_rows
from pkn_cli.output.terminal import dim
from pkn_protocol.control.query import Hit

_MIN_HITS = 3
_PASSAGE_ROWS_TRIED = (None, 6, 5, 4, 3, 2, 1)
"""The limits on a passage's rows. The first one is taken with which `_MIN_HITS` results fit."""
_LAST_PASSAGE_ROWS = 2
"""The rows of the passage of a further result that would not fit whole."""


class Screen(NamedTuple):
    """The hits that are shown, and the rows that show them."""

    hits: Sequence[Hit]
    rows: list[str]


def all_hits(hits: Sequence[Hit]) -> Screen:
    return Screen(hits, _join([hit_rows(rank, hit) for rank, hit in enumerate(hits, 1)]))


def first_screen(hits: Sequence[Hit], free_rows: int) -> Screen:
    """Show as many of the hits that are not weak as fit in `free_rows`, and a line about the rest."""
    strong_hits = [hit for hit in hits if not hit.weak]
    blocks: list[list[str]] = []
    for max_rows in _PASSAGE_ROWS_TRIED:
        blocks = [hit_rows(rank, hit, max_rows) for rank, hit in enumerate(strong_hits[:_MIN_HITS], 1)]
        screen = _screen(hits, strong_hits, blocks)
        if len(screen.rows) <= free_rows:
            break
    for rank, hit in enumerate(strong_hits[_MIN_HITS:], _MIN_HITS + 1):
        block = hit_rows(rank, hit, max_rows)
        if len(_screen(hits, strong_hits, [*blocks, block]).rows) > free_rows:
            block = hit_rows(rank, hit, _LAST_PASSAGE_ROWS)
        longer_screen = _screen(hits, strong_hits, [*blocks, block])
        if len(longer_screen.rows) > free_rows:
            break
        blocks.append(block)
        screen = longer_screen
    return screen


def _screen(hits: Sequence[Hit], strong_hits: Sequence[Hit], blocks: Sequence[list[str]]) -> Screen:
    further_count = len(strong_hits) - len(blocks)
    weak_count = len(hits) - len(strong_hits)
    rest = []
    if further_count:
        rest.append(count(further_count, "more result"))
    if weak_count:
        rest.append(f"{weak_count} weaker {'match' if weak_count == 1 else 'matches'}")
    if rest:
        blocks = [*blocks, [dim(f"{' and '.join(rest)}; --limit {len(hits)} shows all")]]
    return Screen(strong_hits[: len(strong_hits) - further_count], _join(blocks))


def _join(blocks: Sequence[list[str]]) -> list[str]:
    return [row for block in blocks for row in ("", *block)][1:]
