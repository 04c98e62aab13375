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

from pkn_protocol.records.model import Item
from pkn_protocol.search.passages import Passage
from pkn_protocol.search.query import Query
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.search.windows import best_window
from pkn_protocol.text.passage_index import PassageIndex, PassageStarts, without_title_heading
from pkn_protocol.text.term_vector import TermVector
from pkn_protocol.text.word_hashes import word_hashes
from pknd.finding.search.matching.exact_matches import (
    ExactPattern,
    as_typed_pattern,
    code_patterns,
    find_passages,
    is_indexed_text,
    option_patterns,
    phrase_pattern,
)
from pknd.finding.search.matching.texts import TextLoader, indexed_item, load_full_text
from pknd.finding.search.passages.plain_passages import TextPart, plain_passages
from pknd.finding.search.passages.sections import with_section
from pknd.library.contents.document_excerpts import local_excerpt
from pknd.storage.store.index.term_vectors import passages_of, vector_and_passages
from pknd.storage.store.records.lookup import StoredRecord

_BATCH_SIZE = 20
"""Number of texts that are in memory at the same time."""
_MAX_EXACT_OCCURRENCES_TRIED = 8
"""Maximum number of places with a query word exactly as typed that `_choose_window` tries as the snippet."""


class _IndexedText(NamedTuple):
    """A text with its entries in the index."""

    item: Item
    text: str
    vector: TermVector
    passages: PassageIndex
    starts: PassageStarts


def select_passage(
    db: sqlite3.Connection, stored: StoredRecord, query: Query, statistics: Statistics, text_of: TextLoader
) -> Passage | None:
    """Return the best matching passage of an item's text, or of its excerpt if the text is missing."""
    return select_passages(db, [stored], query, statistics, text_of)[0]


def select_passages(
    db: sqlite3.Connection,
    items: Sequence[StoredRecord],
    query: Query,
    statistics: Statistics,
    text_of: TextLoader,
) -> list[Passage | None]:
    """Return the best matching passage of each item, as `select_passage` does for one."""
    batches = (items[at : at + _BATCH_SIZE] for at in range(0, len(items), _BATCH_SIZE))
    return [
        passage
        for batch in batches
        for passage in _select_for_batch(db, batch, query, statistics.weights(), text_of)
    ]


def _select_for_batch(
    db: sqlite3.Connection,
    items: Sequence[StoredRecord],
    query: Query,
    weights: Sequence[float],
    text_of: TextLoader,
) -> list[Passage | None]:
    # Each step runs for all items in turn, which keeps its code in the CPU's cache.
    patterns = [
        *map(phrase_pattern, query.phrases[:1]),
        *code_patterns(query),
        *option_patterns(query).values(),
    ]
    if not query.phrases and (len(query.words) > 1 or query.text.startswith("-") or not query.content_terms):
        patterns.insert(0, as_typed_pattern(query))
    texts = [text_of(db, stored) for stored in items]
    indexed = {
        number: indexed_text
        for number, text in enumerate(texts)
        if text and (indexed_text := _load_indexed_text(db, items[number], text))
    }
    matches = {
        number: indexed_text.vector.find(
            query.stems, indexed_text.starts.stems.item(0), indexed_text.starts.stems.item(-1)
        )
        for number, indexed_text in indexed.items()
    }
    windows = {
        number: _choose_window(indexed[number], *passages, query, weights)
        for number, passages in matches.items()
        if passages[1]
    }
    spans = {}
    parts = {}
    for number, indexed_text in indexed.items():
        if _needs_full_text(indexed_text, windows.get(number), patterns):
            indexed[number] = indexed_text = indexed_text._replace(text=load_full_text(db, indexed_text.text))
        if span := _choose_span(indexed_text, windows.get(number), patterns):
            spans[number], parts[number] = (
                span,
                _extract_passages(indexed_text, *span, matches[number][0].tolist()),
            )
    for number, (stored, text) in enumerate(zip(items, texts, strict=True)):
        if number not in indexed and isinstance(item := stored.record.body, Item):
            parts[number] = TextPart(
                local_excerpt(db, stored) if text is None else without_title_heading(text, item.title), item
            )
    passages = dict(zip(parts, plain_passages([*parts.values()], query, weights), strict=True))
    for number, (first, _) in spans.items():
        if passage := passages[number]:
            passages[number] = with_section(
                passage, indexed[number].text, indexed[number].item, indexed[number].starts, first
            )
    return [passages.get(number) for number in range(len(items))]


def _load_indexed_text(db: sqlite3.Connection, stored: StoredRecord, text: str) -> _IndexedText | None:
    index_data = vector_and_passages(db, stored)
    if index_data is None or not is_indexed_text(text, starts := index_data[1].unpack()):
        return None
    return _IndexedText(indexed_item(db, stored), text, *index_data, starts)


def _choose_window(
    indexed_text: _IndexedText,
    positions: NDArray[np.intp],
    stems: Sequence[int],
    query: Query,
    weights: Sequence[float],
) -> tuple[int, int]:
    """Choose the window (range of consecutive passages) that matches a query best.

    If another window matches the same terms and has a word exactly as typed, prefer that window. Return the
    numbers of the first and the last passage.
    """
    starts = indexed_text.starts
    first, last = best = best_window(positions, stems, starts, query, weights)
    window_text = indexed_text.text[starts.chars.item(first) : starts.chars.item(last + 1)].casefold()

    if all(term.word in window_text for term in query.content_terms):
        return best
    position_list = positions.tolist()

    def terms_in(first: int, last: int) -> set[int]:
        begin = bisect_left(position_list, starts.stems.item(first))
        end = bisect_left(position_list, starts.stems.item(last + 1))
        return set(map(query.term_index_by_stem.__getitem__, stems[begin:end]))

    terms = terms_in(*best)
    # Several words together say more than the form of one.
    word = query.terms[max(terms, key=weights.__getitem__)].word if len(terms) <= 2 else ""
    if word in window_text or not (hashes := word_hashes(word)):
        return best
    other_windows = islice(indexed_text.passages.find(hashes, starts), _MAX_EXACT_OCCURRENCES_TRIED)
    return next((window for window in other_windows if terms <= terms_in(*window)), best)


def _needs_full_text(
    indexed_text: _IndexedText, window: tuple[int, int] | None, patterns: Sequence[ExactPattern]
) -> bool:
    """Tell whether the rest of a partly loaded text must be read to show the best passage."""
    chars = indexed_text.starts.chars.item
    if len(indexed_text.text) == chars(-1):
        return False
    spans = [
        window,
        *(
            next(indexed_text.passages.find(pattern.hashes, indexed_text.starts), None)
            for pattern in patterns
            if pattern.hashes
        ),
    ]
    return any(chars(span[1] + 1) > len(indexed_text.text) for span in spans if span)


def _choose_span(
    indexed_text: _IndexedText, window: tuple[int, int] | None, patterns: Sequence[ExactPattern]
) -> tuple[int, int] | None:
    """Choose the range of passages from which a hit's snippet is made.

    Normally this is `window`, the range that matches the query's words best. If `window` lacks an exact
    phrase or identifier from `patterns`, and other passages have it, those passages are chosen instead.
    """
    starts = indexed_text.starts
    chars = indexed_text.starts.chars.item
    for pattern in patterns:
        if pattern.hashes not in indexed_text.passages.words:
            continue
        if window and pattern.occurs_in(indexed_text.text[chars(window[0]) : chars(window[1] + 1)]):
            break
        if span := find_passages(
            pattern, indexed_text.item, indexed_text.passages, starts, indexed_text.text
        ):
            window = span
            break
    return None if window is None else (window[0], window[1] + 1)


def _extract_passages(
    indexed_text: _IndexedText, first: int, after: int, positions: Sequence[int]
) -> TextPart:
    """Return the range of the passages from number `first` to just before number `after`.

    The result also lists the tokens in that range that match the query. `positions` says where the query's
    stems occur in the whole text.
    """
    starts = indexed_text.starts
    [headings] = starts.headings[: first + 1].nonzero()
    section_start = starts.chars.item(headings.item(-1) if len(headings) else 0)
    part = TextPart(
        indexed_text.text,
        indexed_text.item,
        starts.chars.item(first),
        starts.chars.item(after),
        section_start,
    )
    tokens = part.text[part.begin : part.end].split()
    sizes = indexed_text.vector.token_sizes()[starts.tokens.item(first) : starts.tokens.item(after)]
    if len(tokens) != len(sizes):
        return part
    bounds = list(accumulate(sizes.tolist(), initial=starts.stems.item(first)))
    inner_positions = positions[bisect_left(positions, bounds[0]) : bisect_left(positions, bounds[-1])]
    if not inner_positions:
        # Only a language without stop words and stemming can mark this phrase.
        return part._replace(item=replace(indexed_text.item, lang=""))
    matching_tokens = {tokens[bisect_right(bounds, position) - 1] for position in inner_positions}
    return part._replace(matching_tokens=matching_tokens)


def add_section_name(
    db: sqlite3.Connection, stored: StoredRecord, passage: Passage, text: str, item: Item
) -> Passage:
    """Label a passage with the name of the section that it is in.

    `passage.start` must be an offset in the text as `without_title_heading` returns it.
    """
    passages = passages_of(db, stored, with_words=False)
    if passages is None or not is_indexed_text(text, starts := passages.unpack()):
        return passage
    passage = replace(passage, start=starts.chars.item(0) + passage.start)
    next_passage_number = starts.chars.searchsorted(passage.start, "right")
    return with_section(passage, text, item, starts, int(next_passage_number) - 1)
