"""Passages for search results: whole sentences without markup, and the code that they introduce."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from dataclasses import replace
from math import fsum
from typing import NamedTuple

from pkn_protocol.file_formats import PAGE_BREAK
from pkn_protocol.records.model import Item
from pkn_protocol.search.passage_scores import NEIGHBOUR_SHARE, PAIR_SHARE
from pkn_protocol.search.passages import (
    PASSAGE_CHARS,
    Passage,
    WordFinder,
    WordMatch,
    adjacent_terms,
    best_passage,
    best_window_start,
    merged_spans,
)
from pkn_protocol.search.query import Query
from pkn_protocol.search.repetition import all_sentences
from pkn_protocol.text.titles import without_title_heading
from pknd.finding.search.passages.layout import Anchor, Layouter
from pknd.finding.search.passages.listings import Listings
from pknd.finding.search.passages.pieces import CELL_SEPARATOR, Kind, Piece, Span, pieces_around
from pknd.finding.search.passages.plain_text import PlainPieces, syntax_of
from pknd.finding.search.passages.sections import link_target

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
    listings: Listings | None = None
    finder: WordFinder | None = None
    """The finder for the item's language, if it knows tokens from the index or from other texts."""
    headings: Sequence[Span] = ()
    """The headings in and around the range, if no markup shows them."""


def plain_passage(
    part: TextPart, query: Query, weights: Sequence[float], shown_text: str = ""
) -> Passage | None:
    """Make the best matching passage of a part. `weights` has one for each of the query's terms.

    The sentences in `shown_text`, which has the result's earlier passages, are not shown again.
    """
    quoter = _Quoter(_narrowed(part, query, weights), query, shown_text)
    anchor = quoter.find_anchor(weights)
    return anchor and quoter.quote(anchor)


def passage_at(text: str, offset: int, item: Item, query: Query) -> Passage | None:
    """Make the passage of the sentence at an `offset` after the title, and mark the query's words."""
    title_end = len(text) - len(without_title_heading(text, item.title))
    start = title_end + offset
    passage = first_passage(TextPart(text, item, start, start + PASSAGE_CHARS, title_end), query)
    return passage and replace(passage, start=start)


def first_passage(part: TextPart, query: Query) -> Passage | None:
    """Make the passage with which a part begins, whether or not it has a word of the query."""
    quoter = _Quoter(part, query)
    return quoter.quote(Anchor(quoter.focus[0], 0, 1)) if quoter.focus else None


def sentences_around(part: TextPart) -> set[str]:
    """Return the sentences and lines in and near a part, in the form that `matching_sentences` has."""
    listings = part.listings or Listings(part.text, syntax_of(part.item, part.text))
    plain = PlainPieces(part.text, part.item, listings.syntax)
    end = part.end or len(part.text)
    pieces = pieces_around(
        part.text, part.begin, end, listings.syntax, part.section_start, part.headings, listings.is_in_table
    )
    texts = [plain[piece] for piece in pieces]
    return all_sentences(" ".join(texts)).union(*map(all_sentences, texts))


def _narrowed(part: TextPart, query: Query, weights: Sequence[float]) -> TextPart:
    source = part.text[part.begin : part.end]
    if len(source) <= _MAX_FOCUS_CHARS:
        return part._replace(end=part.begin + len(source))
    window = best_passage(source, part.item.lang or "", query, weights)
    if window is None:
        return part._replace(end=part.begin)
    begin = part.begin + window.start
    return part._replace(begin=begin, end=begin + len(window.text))


class _Quoter:
    """Maker of one passage."""

    def __init__(self, part: TextPart, query: Query, shown_text: str = "") -> None:
        text, item, begin, end, section_start, listings, finder, headings = part
        end = len(text) if end is None else end
        self._text = text
        self._finder = finder or WordFinder(query, item.lang or "")
        self._shown_text = shown_text
        self._listings = listings or Listings(text, syntax_of(item, text))
        self._pieces = pieces_around(
            text, begin, end, self._listings.syntax, section_start, headings, self._listings.is_in_table
        )
        self._plain = PlainPieces(text, item, self._listings.syntax)
        self._matches_by_text: dict[str, list[WordMatch]] = {}
        self._link_text = ""
        self.focus = [
            number
            for number, piece in enumerate(self._pieces)
            if begin < piece.end and piece.start < end and self._plain[piece] not in shown_text
        ]
        """The numbers of the pieces that the range touches."""

    def find_anchor(self, weights: Sequence[float]) -> Anchor | None:
        """Find the best matching piece, and the word with which its best matching words begin."""
        matching = [number for number in self.focus if self._matches_in(number)]
        if not matching:
            return self._find_anchor_in_markup()
        best = matching[0]
        if len(matching) > 1:
            if self._pieces[best].kind is Kind.ROW:
                # Of rows with the same words, the one with the shortest name is most about them.
                matching.sort(
                    key=lambda number: len(
                        self._plain[self._pieces[number]].partition(CELL_SEPARATOR)[0].split()
                    )
                )
            best = max(matching, key=lambda number: self._score(number, matching, weights))
        matches = self._matches_in(best)
        start = best_window_start(matches, weights)
        return Anchor(best, start, next(end for begin, end, _ in matches if begin == start))

    def quote(self, anchor: Anchor) -> Passage:
        piece = self._pieces[anchor.piece]
        layouter = Layouter(
            self._pieces, self._plain, self._listings, anchor, self._terms_in, self._shown_text
        )
        layout = layouter.lay_out()
        spans = [(start, end) for start, end, _ in self._find_matches(layout.text)]
        if self._link_text and (start := layout.text.find(self._link_text)) >= 0:
            spans.append((start, start + len(self._link_text)))
        text_before = self._text[: piece.start]
        page_breaks = text_before.count(PAGE_BREAK) if PAGE_BREAK in text_before else 0
        return Passage(
            layout.text,
            layout.start,
            merged_spans(sorted(spans)),
            target=link_target(self._plain[piece], anchor.start, anchor.end, text_before),
            lines=layout.lines,
            span=(piece.start - page_breaks, piece.end - page_breaks),
        )

    def _score(self, number: int, matching: Collection[int], weights: Sequence[float]) -> float:
        """Add up the weights of the terms in a piece, in its lead, and in the sentences beside it."""
        piece = self._pieces[number]
        texts = [self._plain[shown] for shown in (*self._listings.lead_of_line(piece), piece)]
        terms = set[int]().union(*map(self._terms_in, texts))
        pairs = {pair for text in texts for pair in adjacent_terms(self._find_matches(text))}
        neighbours = [other for other in (number - 1, number + 1) if other in matching]
        near_terms = {term for other in neighbours for *_, term in self._matches_in(other)} - terms
        return (
            fsum(weights[term] for term in terms)
            + NEIGHBOUR_SHARE * fsum(weights[term] for term in near_terms)
            + PAIR_SHARE * fsum(min(weights[left], weights[right]) for left, right in pairs)
        )

    def _matches_in(self, number: int) -> list[WordMatch]:
        return self._find_matches(self._plain[self._pieces[number]])

    def _terms_in(self, text: str) -> set[int]:
        return {term for _, _, term in self._find_matches(text)}

    def _find_matches(self, text: str) -> list[WordMatch]:
        if text not in self._matches_by_text:
            self._matches_by_text[text] = self._finder.find(text)
        return self._matches_by_text[text]

    def _find_anchor_in_markup(self) -> Anchor | None:
        """Find the piece whose markup has a query word. Of a link's address, the link's text is marked."""
        for number in self.focus:
            source = self._source(self._pieces[number])
            for link in _LINK.finditer(source):
                link_text = self._plain.strip_markup(link[1])
                start = self._plain[self._pieces[number]].find(link_text)
                if link_text and start >= 0 and self._find_matches(link[2]):
                    self._link_text = link_text
                    return Anchor(number, start, start + len(link_text))
            if self._find_matches(source):
                return Anchor(number, 0, 1)
        return None

    def _source(self, piece: Piece) -> str:
        return self._text[piece.start : piece.end]
