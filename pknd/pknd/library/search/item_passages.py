"""Selection of the passage (snippet) to show for a stored item. The index says which part to read."""

from __future__ import annotations

import sqlite3
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from itertools import accumulate
from typing import NamedTuple

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.model import Item
from pkn_protocol.search.passages import Passage
from pkn_protocol.search.query import Query
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.search.windows import best_window
from pkn_protocol.text.passage_index import PassageIndex, Starts, without_heading
from pkn_protocol.text.term_vector import TermVector
from pknd.library.contents.document_excerpts import excerpt_here
from pknd.library.search.exact_places import Sought, find_passages, is_indexed_as, sought_codes, sought_phrase
from pknd.library.search.plain_passages import Part, plain_passages
from pknd.library.search.sections import with_section
from pknd.library.search.texts import TextOf
from pknd.storage.store.index.term_vectors import passages_of, vector_of
from pknd.storage.store.records.lookup import Held

_AT_ONCE = 20
"""Texts in memory together."""
_LEAST_CHARS = 140
"""A shorter part is shown with the passage behind it."""


class _Indexed(NamedTuple):
    """A text with its entries in the index. Of a very long one only the first passages are `readable`."""

    item: Item
    text: str
    vector: TermVector
    passages: PassageIndex
    starts: Starts
    readable: int


def passage_of(
    db: sqlite3.Connection, held: Held, query: Query, statistics: Statistics, text_of: TextOf
) -> Passage | None:
    """Return the best matching passage of an item's text, or of its excerpt if the text is missing."""
    return passages_for(db, [held], query, statistics, text_of)[0]


def passages_for(
    db: sqlite3.Connection, items: Sequence[Held], query: Query, statistics: Statistics, text_of: TextOf
) -> list[Passage | None]:
    """Return the `passage_of` each item."""
    batches = (items[at : at + _AT_ONCE] for at in range(0, len(items), _AT_ONCE))
    return [
        passage for batch in batches for passage in _of_batch(db, batch, query, statistics.weights(), text_of)
    ]


def _of_batch(
    db: sqlite3.Connection, items: Sequence[Held], query: Query, weights: Sequence[float], text_of: TextOf
) -> list[Passage | None]:
    # Each step runs for all items in turn, which keeps its code in the CPU's cache.
    exact = [*map(sought_phrase, query.phrases[:1]), *sought_codes(query)]
    texts = [text_of(db, held) for held in items]
    indexed = {
        at: entry
        for at, text in enumerate(texts)
        if text and (entry := _indexed(db, items[at], text, with_words=bool(exact)))
    }
    matches = {
        at: entry.vector.find(
            query.stems, entry.starts.stems.item(0), entry.starts.stems.item(entry.readable)
        )
        for at, entry in indexed.items()
    }
    windows = {
        at: best_window(places, stems, indexed[at].starts, query, weights)
        for at, (places, stems) in matches.items()
        if stems
    }
    spans = {at: _span(indexed[at], *window, exact) for at, window in windows.items()}
    parts = {at: _part(indexed[at], *span, matches[at][0].tolist()) for at, span in spans.items()}
    for at, (held, text) in enumerate(zip(items, texts, strict=True)):
        if at not in indexed and isinstance(item := held.record.body, Item):
            parts[at] = Part(
                excerpt_here(db, held) if text is None else without_heading(text, item.title), item
            )
    found = dict(zip(parts, plain_passages([*parts.values()], query, weights), strict=True))
    for at, (first, _) in spans.items():
        if passage := found[at]:
            found[at] = with_section(passage, indexed[at].text, indexed[at].item, indexed[at].starts, first)
    return [found.get(at) for at in range(len(items))]


def _indexed(db: sqlite3.Connection, held: Held, text: str, *, with_words: bool) -> _Indexed | None:
    item, vector = body_of(held.record), vector_of(db, held)
    passages = passages_of(db, held, with_words=with_words)
    if passages is None or vector is None or not is_indexed_as(text, item, starts := passages.unpack()):
        return None
    return _Indexed(item, text, vector, passages, starts, int(starts.chars.searchsorted(len(text))))


def _span(entry: _Indexed, first: int, last: int, exact: Sequence[Sought]) -> tuple[int, int]:
    """Choose the range of passages to read: the best window's, unless only others have a phrase or code."""
    starts, chars = entry.starts, entry.starts.chars.item
    for sought in exact:
        if sought.is_in(entry.text[chars(first) : chars(last + 1)]):
            break
        if span := find_passages(sought, entry.passages, starts, entry.text):
            first, last = span
            break
    after = last + 1
    while (
        after < entry.readable and chars(after) - chars(first) < _LEAST_CHARS and not starts.headings[after]
    ):
        after += 1
    return first, after


def _part(entry: _Indexed, first: int, after: int, places: Sequence[int]) -> Part:
    """Cut out a range of passages, with its tokens that have the stems at `places`."""
    starts = entry.starts
    text = entry.text[starts.chars.item(first) : starts.chars.item(after)].strip()
    tokens, sizes = (
        text.split(),
        entry.vector.token_sizes()[starts.tokens.item(first) : starts.tokens.item(after)],
    )
    if len(tokens) != len(sizes):
        return Part(text, entry.item)
    bounds = list(accumulate(sizes.tolist(), initial=starts.stems.item(first)))
    within = places[bisect_left(places, bounds[0]) : bisect_left(places, bounds[-1])]
    return Part(text, entry.item, {tokens[bisect_right(bounds, place) - 1] for place in within})


def located(db: sqlite3.Connection, held: Held, passage: Passage, text: str, item: Item) -> Passage:
    """Name the section of a passage that was cut out of the text `without_heading`."""
    passages = passages_of(db, held, with_words=False)
    if passages is None or not is_indexed_as(text, item, starts := passages.unpack()):
        return passage
    after = starts.chars.searchsorted(starts.chars.item(0) + passage.start, "right")
    return with_section(passage, text, item, starts, int(after) - 1)
