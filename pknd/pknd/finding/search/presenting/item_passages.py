"""Selection of the passage (snippet) to show for a stored item. The index says which part to read."""

from __future__ import annotations

import sqlite3
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from dataclasses import replace
from itertools import accumulate, islice
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.file_formats import PAGE_BREAK
from pkn_protocol.records.model import Item
from pkn_protocol.search.passages import Passage
from pkn_protocol.search.query import Query
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.search.windows import best_window
from pkn_protocol.text.passage_index import PassageIndex, Starts, without_heading
from pkn_protocol.text.term_vector import TermVector
from pkn_protocol.text.word_hashes import word_hashes
from pknd.finding.search.matching.exact_places import (
    ExactPattern,
    as_typed_pattern,
    code_patterns,
    find_passages,
    is_indexed_as,
    phrase_pattern,
)
from pknd.finding.search.matching.texts import TextOf, indexed_item, whole_text
from pknd.finding.search.presenting.plain_passages import Part, plain_passages
from pknd.finding.search.presenting.sections import with_section
from pknd.library.contents.document_excerpts import excerpt_here
from pknd.storage.store.index.term_vectors import passages_of, vector_and_passages
from pknd.storage.store.records.lookup import StoredRecord

_AT_ONCE = 20
"""Texts in memory together."""
_MAX_TYPED_OCCURRENCES = 8
"""Places with the typed form of a word that are compared with the best window."""
_MIN_SNIPPET_CHARS = 140
"""A shorter part is shown with the passage behind it."""


class _Indexed(NamedTuple):
    """A text with its entries in the index."""

    item: Item
    text: str
    vector: TermVector
    passages: PassageIndex
    starts: Starts


def passage_of(
    db: sqlite3.Connection, held: StoredRecord, query: Query, statistics: Statistics, text_of: TextOf
) -> Passage | None:
    """Return the best matching passage of an item's text, or of its excerpt if the text is missing."""
    return passages_for(db, [held], query, statistics, text_of)[0]


def passages_for(
    db: sqlite3.Connection,
    items: Sequence[StoredRecord],
    query: Query,
    statistics: Statistics,
    text_of: TextOf,
) -> list[Passage | None]:
    """Return the `passage_of` each item."""
    batches = (items[at : at + _AT_ONCE] for at in range(0, len(items), _AT_ONCE))
    return [
        passage for batch in batches for passage in _of_batch(db, batch, query, statistics.weights(), text_of)
    ]


def _of_batch(
    db: sqlite3.Connection,
    items: Sequence[StoredRecord],
    query: Query,
    weights: Sequence[float],
    text_of: TextOf,
) -> list[Passage | None]:
    # Each step runs for all items in turn, which keeps its code in the CPU's cache.
    exact = [*map(phrase_pattern, query.phrases[:1]), *code_patterns(query)]
    if not query.phrases and (len(query.words) > 1 or query.text.startswith("-") or not query.telling):
        exact.insert(0, as_typed_pattern(query))
    texts = [text_of(db, held) for held in items]
    indexed = {
        at: entry for at, text in enumerate(texts) if text and (entry := _indexed(db, items[at], text))
    }
    matches = {
        at: entry.vector.find(query.stems, entry.starts.stems.item(0), entry.starts.stems.item(-1))
        for at, entry in indexed.items()
    }
    windows = {at: _window(indexed[at], *found, query, weights) for at, found in matches.items() if found[1]}
    spans, parts = {}, {}
    for at, entry in indexed.items():
        if _reaches_further(entry, windows.get(at), exact):
            indexed[at] = entry = entry._replace(text=whole_text(db, entry.text))
        if span := _span(entry, windows.get(at), exact):
            spans[at], parts[at] = span, _part(entry, *span, matches[at][0].tolist())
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


def _indexed(db: sqlite3.Connection, held: StoredRecord, text: str) -> _Indexed | None:
    stored = vector_and_passages(db, held)
    if stored is None or not is_indexed_as(text, starts := stored[1].unpack()):
        return None
    return _Indexed(indexed_item(db, held), text, *stored, starts)


def _window(
    entry: _Indexed, places: NDArray[np.intp], stems: Sequence[int], query: Query, weights: Sequence[float]
) -> tuple[int, int]:
    """Choose the `best_window`, or one with the same terms that has a word in the typed form."""
    starts = entry.starts
    first, last = best = best_window(places, stems, starts, query, weights)
    shown = entry.text[starts.chars.item(first) : starts.chars.item(last + 1)].casefold()

    if all(term.word in shown for term in query.telling):
        return best
    ordered = places.tolist()

    def terms_in(first: int, last: int) -> set[int]:
        begin, end = (
            bisect_left(ordered, starts.stems.item(first)),
            bisect_left(ordered, starts.stems.item(last + 1)),
        )
        return set(map(query.term_numbers.__getitem__, stems[begin:end]))

    terms = terms_in(*best)
    # Several words together say more than the form of one.
    word = query.terms[max(terms, key=weights.__getitem__)].word if len(terms) <= 2 else ""
    if word in shown or not (hashes := word_hashes(word)):
        return best
    others = islice(entry.passages.find(hashes, starts), _MAX_TYPED_OCCURRENCES)
    return next((other for other in others if terms <= terms_in(*other)), best)


def _reaches_further(entry: _Indexed, window: tuple[int, int] | None, exact: Sequence[ExactPattern]) -> bool:
    """Tell whether the passage may lie behind the part of a long text that has been read."""
    chars = entry.starts.chars.item
    if len(entry.text) == chars(-1):
        return False
    spans = [
        window,
        *(next(entry.passages.find(one.hashes, entry.starts), None) for one in exact if one.hashes),
    ]
    return any(chars(span[1] + 1) > len(entry.text) for span in spans if span)


def _span(
    entry: _Indexed, window: tuple[int, int] | None, exact: Sequence[ExactPattern]
) -> tuple[int, int] | None:
    """Choose the range of passages to read: the best window's, unless only others have a phrase or code."""
    starts, chars = entry.starts, entry.starts.chars.item
    for pattern in exact:
        if pattern.hashes not in entry.passages.words:
            continue
        if window and pattern.is_in(entry.text[chars(window[0]) : chars(window[1] + 1)]):
            break
        if span := find_passages(pattern, entry.item, entry.passages, starts, entry.text):
            window = span
            break
    if window is None:
        return None
    first, after = window[0], window[1] + 1
    while (
        chars(after) < min(len(entry.text), chars(-1), chars(first) + _MIN_SNIPPET_CHARS)
        and not starts.headings[after]
        and entry.text[chars(after) - 1] != PAGE_BREAK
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
    if not within:
        # Only a language without stop words and stemming can mark this phrase.
        return Part(text, replace(entry.item, lang=""))
    return Part(text, entry.item, {tokens[bisect_right(bounds, place) - 1] for place in within})


def located(db: sqlite3.Connection, held: StoredRecord, passage: Passage, text: str, item: Item) -> Passage:
    """Name the section of a passage that was cut out of the text `without_heading`."""
    passages = passages_of(db, held, with_words=False)
    if passages is None or not is_indexed_as(text, starts := passages.unpack()):
        return passage
    after = starts.chars.searchsorted(starts.chars.item(0) + passage.start, "right")
    return with_section(passage, text, item, starts, int(after) - 1)
