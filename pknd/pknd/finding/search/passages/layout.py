"""Choice of the pieces around a match that make its passage, and of their lines (SPEC, Search, Passages)."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import takewhile
from typing import NamedTuple

from pkn_protocol.channel.messages import MAX_PASSAGE_LINES, PASSAGE_BYTES
from pkn_protocol.search.passages import PASSAGE_CHARS, Line
from pknd.finding.search.passages.pieces import MAX_LISTED_LINES, Kind, Piece
from pknd.finding.search.passages.plain_text import PlainPieces

_MAX_PROSE_CHARS = 320
"""Length up to which a passage grows to finish its first sentence, or to reach a block of code."""
_MIN_PROSE_CHARS = 100
"""Length below which a passage takes the start of the next sentence, if the whole does not fit."""
_MAX_CHARS_TO_CODE = 800
"""Distance in the source within which a block of code counts as what a sentence leads to."""
_MAX_LINE_CHARS = 120
_MIN_PART_CHARS = 40
"""Room in a line from which the start of a further sentence is worth showing."""
_CHARS_BEFORE_MATCH = 60
"""Characters shown before a match that lies deep in a very long sentence or line."""
_LISTED_KINDS = (Kind.CODE, Kind.ITEM, Kind.ROW)


class Anchor(NamedTuple):
    """The word that a passage must show: the number of its piece, and its offsets in the plain text."""

    piece: int
    start: int
    end: int


class Layout(NamedTuple):
    """A passage's text on one line, its offset in the source, and its lines."""

    text: str
    start: int
    lines: tuple[Line, ...]


class _Part(NamedTuple):
    """A piece with as much of its plain text as the passage shows."""

    piece: Piece
    text: str


def lay_out(pieces: Sequence[Piece], plain: PlainPieces, anchor: Anchor) -> Layout:
    """Make the passage that shows `anchor`."""
    chooser = _Chooser(pieces, plain, anchor)
    is_listed = pieces[anchor.piece].kind in _LISTED_KINDS
    parts = chooser.from_listing() if is_listed else chooser.from_prose()
    while not _is_accepted_by_peers(layout := _join(parts)):
        if len(parts) == 1:
            return _join([chooser.part(anchor.piece, PASSAGE_CHARS)])
        parts.pop(0 if parts[-1].piece is pieces[anchor.piece] else -1)
    return layout


def _is_accepted_by_peers(layout: Layout) -> bool:
    return (
        len(layout.text.encode(errors="replace")) <= PASSAGE_BYTES and len(layout.lines) <= MAX_PASSAGE_LINES
    )


class _Chooser:
    """Chooser of the parts of one passage."""

    def __init__(self, pieces: Sequence[Piece], plain: PlainPieces, anchor: Anchor) -> None:
        self._pieces = pieces
        self._plain = plain
        self._anchor = anchor

    def from_prose(self) -> list[_Part]:
        """Take the sentences from the anchor on, and the start of a listing that they lead to."""
        first = self._anchor.piece
        opening = self.part(first, _MAX_PROSE_CHARS)
        sentences = self._sentences_from(first + 1)
        after = first + 1 + len(sentences)
        next_kind = self._pieces[after].kind if after < len(self._pieces) else None
        is_listing_near = self._fit(sentences, _MAX_PROSE_CHARS - len(opening.text))
        if next_kind in _LISTED_KINDS and is_listing_near:
            return [opening, *self._whole_parts(sentences), *self._listing_from(after)]
        if next_kind is Kind.CODE and self._pieces[after].start - opening.piece.end < _MAX_CHARS_TO_CODE:
            return [*self._leading_to_code(opening, sentences), *self._listing_from(after)]
        room = PASSAGE_CHARS - len(opening.text)
        if self._fit(sentences, room):
            parts = [opening, *self._whole_parts(sentences)]
            earlier = self._sentences_before(first)
            is_all_short = self._fit(earlier, PASSAGE_CHARS - _length(parts))
            return [*self._whole_parts(earlier), *parts] if is_all_short else parts
        fitting = self._fitting(sentences, room)
        parts = [opening, *self._whole_parts(fitting)]
        if _length(parts) < _MIN_PROSE_CHARS:
            parts.append(self.part(sentences[len(fitting)], PASSAGE_CHARS - _length(parts)))
        return parts

    def _leading_to_code(self, opening: _Part, sentences: Sequence[int]) -> list[_Part]:
        """Take the `opening`, and the last of the `sentences`, which introduces code, with a gap between."""
        is_short = self._fit(sentences[-1:], _MAX_PROSE_CHARS - len(opening.text))
        introduction = self._whole_parts(sentences[-1:] if is_short else ())
        fitting = self._fitting(sentences[:-1], PASSAGE_CHARS - _length([opening, *introduction]))
        gap = _Part(self._pieces[sentences[0]], "…")
        return [opening, *self._whole_parts(fitting), gap, *introduction]

    def from_listing(self) -> list[_Part]:
        """Take the anchor's line of a listing. Near the listing's start, take its introduction too."""
        number = self._anchor.piece
        start = number
        lines_before = 0
        while self._continues_listing(start) and lines_before < MAX_LISTED_LINES:
            lines_before += self._opens_line(start)
            start -= 1
        if lines_before < MAX_LISTED_LINES and self._fit(range(start, number), PASSAGE_CHARS):
            follows_item = start > 0 and self._pieces[start - 1].kind is Kind.ITEM
            last_sentence = [start - 1] if follows_item else self._sentences_before(start)[-1:]
            introduction = self._fitting(last_sentence, PASSAGE_CHARS)
            return [*self._whole_parts(introduction), *self._listing_from(start)]
        # The line before is often the command whose output matches.
        is_code = self._pieces[number].kind is Kind.CODE
        return self._listing_from(number - 1 if is_code else number)

    def _sentences_from(self, first: int) -> list[int]:
        numbers = range(first, len(self._pieces))
        return [*takewhile(lambda number: self._pieces[number].kind is Kind.PARAGRAPH, numbers)]

    def _sentences_before(self, number: int) -> range:
        """Return the sentences that lead up to a piece within its section."""
        first = number
        if self._pieces[number].kind is not Kind.HEADING:
            while (
                first and self._pieces[first - 1].kind is Kind.PARAGRAPH and not self._lacks_start(first - 1)
            ):
                first -= 1
        return range(first, number)

    def _listing_from(self, first: int) -> list[_Part]:
        """Take the first lines of a block of code, a list or a table."""
        parts: list[_Part] = []
        line_count = 0
        room = 0
        for number in range(first, len(self._pieces)):
            kind = self._pieces[number].kind
            if number > first and not self._continues_listing(number):
                is_code_of_item = kind is Kind.CODE and self._pieces[first].kind is Kind.ITEM
                return [*parts, *self._listing_from(number)] if is_code_of_item else parts
            if number == first or self._opens_line(number):
                line_count += 1
                room = _MAX_LINE_CHARS
            if line_count > MAX_LISTED_LINES:
                # The start of a command must not pass for all of it.
                return _continued(parts)
            if number == self._anchor.piece and kind is not Kind.CODE:
                room = _MAX_PROSE_CHARS
            text = self._plain[number]
            if text and (room >= _MIN_PART_CHARS or len(text) <= room):
                parts.append(self.part(number, room))
            elif text:
                parts = _continued(parts)
            room -= len(text) + 1
        return parts

    def _lacks_start(self, number: int) -> bool:
        return number == 0 and not self._pieces[0].opens_block

    def _continues_listing(self, number: int) -> bool:
        piece = self._pieces[number]
        is_new_code = piece.kind is Kind.CODE and piece.opens_block
        return number > 0 and piece.kind is self._pieces[number - 1].kind and not is_new_code

    def _opens_line(self, number: int) -> bool:
        return self._pieces[number].opens_block or self._pieces[number].kind is Kind.CODE

    def _fit(self, numbers: Sequence[int], max_chars: int) -> bool:
        return len(self._fitting(numbers, max_chars)) == len(numbers)

    def _fitting(self, numbers: Sequence[int], max_chars: int) -> Sequence[int]:
        """Return as many of the first pieces as fit whole."""
        for position, number in enumerate(numbers):
            max_chars -= len(self._plain[number]) + 1
            if max_chars < 0:
                return numbers[:position]
        return numbers

    def _whole_parts(self, numbers: Sequence[int]) -> list[_Part]:
        return [_Part(self._pieces[number], self._plain[number]) for number in numbers if self._plain[number]]

    def part(self, number: int, max_chars: int) -> _Part:
        """Take at most `max_chars` of a piece: its start, unless that would leave out the anchor."""
        text = self._plain[number]
        anchor = self._anchor
        is_anchor_cut = len(text) > max_chars and anchor.end > max_chars - _CHARS_BEFORE_MATCH // 2
        if number == anchor.piece and (is_anchor_cut or self._lacks_start(number)):
            earliest = max(0, anchor.start - _CHARS_BEFORE_MATCH)
            start = (text.find(" ", earliest, anchor.start) + 1) or earliest
            text = f"… {text[start:]}" if earliest else text
        return _Part(self._pieces[number], _shorten(text, max_chars))


def _continued(parts: list[_Part]) -> list[_Part]:
    """Mark that text is left out after the last part."""
    if not parts or parts[-1].text.endswith("…"):
        return parts
    return [*parts[:-1], parts[-1]._replace(text=f"{parts[-1].text} …")]


def _length(parts: Sequence[_Part]) -> int:
    return sum(len(part.text) + 1 for part in parts)


def _shorten(text: str, max_chars: int) -> str:
    if len(text) <= max_chars:
        return text
    space = text.rfind(" ", max_chars - _CHARS_BEFORE_MATCH // 3, max_chars - 1)
    return f"{text[:space]} …" if space > 0 else f"{text[: max_chars - 1]}…"


def _join(parts: Sequence[_Part]) -> Layout:
    """Join parts by spaces. Paragraphs run on, and each other block begins a line."""
    code_texts = [text for piece, text in parts if piece.kind is Kind.CODE]
    indentation = min((len(text) - len(text.lstrip()) for text in code_texts), default=0)
    joined = ""
    lines = []
    previous_kind = None
    for piece, plain_text in parts:
        text = plain_text[indentation:] if piece.kind is Kind.CODE else plain_text
        if piece.kind is Kind.ITEM and piece.opens_block and not text[0].isdigit():
            text = f"• {text}"
        is_same_line = piece.kind is previous_kind and (
            piece.kind is Kind.PARAGRAPH or (piece.kind is Kind.ITEM and not piece.opens_block)
        )
        # Chinese and Japanese have no space between sentences.
        if joined and not (is_same_line and joined[-1] in "。！？"):
            joined += " "
        if not is_same_line:
            lines.append(Line(len(joined), piece.kind is Kind.CODE))
        joined += text
        previous_kind = piece.kind
    is_one_line_of_prose = lines == [Line(0, False)]
    return Layout(joined, parts[0].piece.start, () if is_one_line_of_prose else tuple(lines))
