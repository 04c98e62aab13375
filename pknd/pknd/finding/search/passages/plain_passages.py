"""Passages for search results: whole sentences without markup, and the code that they introduce."""

from __future__ import annotations

import re
from bisect import bisect_right
from collections.abc import Collection, Sequence
from itertools import accumulate
from typing import NamedTuple

from pkn_protocol.records.model import Item
from pkn_protocol.search.passages import (
    PASSAGE_CHARS,
    Passage,
    best_passage,
    best_window_start,
    find_matches,
    merged_spans,
)
from pkn_protocol.search.query import Query
from pkn_protocol.text.whole import tokens_with
from pknd.finding.search.passages.layout import Anchor, lay_out
from pknd.finding.search.passages.pieces import Piece, pieces_around
from pknd.finding.search.passages.plain_text import PlainPieces, syntax_of
from pknd.finding.search.passages.sections import words_around

_MAX_FOCUS_CHARS = 720
"""Length of the longest range whose words are all read. In a longer one the source decides where to look."""
_LINK = re.compile(r"\[([^\[\]]{1,300}+)\](\([^()\s]++)")


class TextPart(NamedTuple):
    """The range of an item's text, or of its excerpt, in which a passage's best words are sought."""

    text: str
    item: Item
    begin: int = 0
    end: int | None = None
    section_start: int = 0
    """An offset at or before `begin` that lies outside code. No passage begins before it."""
    matching_tokens: Collection[str] | None = None
    """The tokens of the range that contain a query word, or None if they are not known."""


def plain_passages(parts: Sequence[TextPart], query: Query, weights: Sequence[float]) -> list[Passage | None]:
    """Make the best matching passage of each of `parts`. `weights` has one for each of the query's terms."""
    quoters = [_Quoter(_narrowed(part, query, weights), query) for part in parts]
    anchors = [quoter.find_anchor(weights) for quoter in quoters]
    return [anchor and quoter.quote(anchor) for quoter, anchor in zip(quoters, anchors, strict=True)]


def passage_at(text: str, start: int, item: Item, query: Query) -> Passage | None:
    """Make the passage of the sentence at the offset `start`, and highlight the query's words."""
    quoter = _Quoter(TextPart(text, item, start, start + PASSAGE_CHARS), query)
    number = next(iter(quoter.focus), None)
    return None if number is None else quoter.quote(Anchor(number, 0, 1))


def _narrowed(part: TextPart, query: Query, weights: Sequence[float]) -> TextPart:
    source = part.text[part.begin : part.end]
    if len(source) <= _MAX_FOCUS_CHARS:
        return part._replace(end=part.begin + len(source))
    window = best_passage(source, part.item.lang or "", query, weights, part.matching_tokens)
    if window is None:
        return part._replace(end=part.begin)
    begin = part.begin + window.start
    return part._replace(begin=begin, end=begin + len(window.text))


class _Quoter:
    """Maker of one passage."""

    def __init__(self, part: TextPart, query: Query) -> None:
        text, item, begin, end, section_start, matching_tokens = part
        end = len(text) if end is None else end
        self._text = text
        self._query = query
        self._lang = item.lang or ""
        self._pieces = pieces_around(text, begin, end, syntax_of(item, text), section_start)
        self._plain = PlainPieces(text, item, self._pieces)
        self._other_tokens = (
            set() if matching_tokens is None else set(text[begin:end].split()).difference(matching_tokens)
        )
        self._matching_tokens = set(matching_tokens or ())
        self._link_text = ""
        self.focus = [
            number
            for number, piece in enumerate(self._pieces)
            if begin < piece.end and piece.start < end and self._plain[number]
        ]
        """The numbers of the pieces that the range touches."""

    def find_anchor(self, weights: Sequence[float]) -> Anchor | None:
        """Find the word with which the best matching words begin."""
        texts = [self._plain[number] for number in self.focus]
        matches = self._find_matches(" ".join(texts))
        if not matches:
            return self._find_anchor_in_markup()
        start = best_window_start(matches, weights)
        end = next(end for begin, end, _ in matches if begin == start)
        offsets = list(accumulate((len(text) + 1 for text in texts), initial=0))
        position = bisect_right(offsets, start) - 1
        return Anchor(self.focus[position], start - offsets[position], end - offsets[position])

    def quote(self, anchor: Anchor) -> Passage:
        layout = lay_out(self._pieces, self._plain, anchor)
        spans = [(start, end) for start, end, _ in self._find_matches(layout.text)]
        if self._link_text and (start := layout.text.find(self._link_text)) >= 0:
            spans.append((start, start + len(self._link_text)))
        return Passage(
            layout.text,
            layout.start,
            merged_spans(sorted(spans)),
            target=words_around(self._plain[anchor.piece].replace(" · ", " | "), anchor.start, anchor.end),
            lines=layout.lines,
        )

    def _find_matches(self, text: str) -> list[tuple[int, int, int]]:
        # Stemming is slow, and the index has told of most tokens that they do not match.
        tokens = set(text.split()) - self._other_tokens
        self._matching_tokens.update(
            tokens_with(tokens - self._matching_tokens, self._lang, self._query.stems)
        )
        self._other_tokens |= tokens - self._matching_tokens
        return find_matches(text, self._lang, self._query, tokens & self._matching_tokens)

    def _find_anchor_in_markup(self) -> Anchor | None:
        """Find the piece whose markup has a query word. Of a link's address, the link's text is marked."""
        for number in self.focus:
            source = self._source(self._pieces[number])
            for link in _LINK.finditer(source):
                link_text = self._plain.strip_markup(link[1])
                start = self._plain[number].find(link_text)
                if link_text and start >= 0 and self._find_matches(link[2]):
                    self._link_text = link_text
                    return Anchor(number, start, start + len(link_text))
            if self._find_matches(source):
                return Anchor(number, 0, 1)
        return None

    def _source(self, piece: Piece) -> str:
        return self._text[piece.start : piece.end]
