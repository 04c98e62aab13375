"""Division of a part of a text into the pieces that a passage is made of: sentences, items and lines of code.

The renderer's parser needs a whole text, and would cost a query more than its search. These rules read a few
lines around a match.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from enum import Enum, auto
from typing import NamedTuple

from pkn_protocol.file_formats import PAGE_BREAK


class Syntax(Enum):
    """The rules by which a text is divided."""

    MARKDOWN = auto()
    PROSE = auto()
    CODE = auto()


class Kind(Enum):
    """The kind of block that a piece belongs to."""

    PARAGRAPH = auto()
    HEADING = auto()
    ITEM = auto()
    ROW = auto()
    CODE = auto()
    BREAK = auto()
    """A page break or a rule, at which a passage ends."""


class Piece(NamedTuple):
    """A sentence, a heading, a table's row or a line of code, as offsets in the text."""

    start: int
    end: int
    kind: Kind
    opens_block: bool = True


_CHARS_BEFORE, _CHARS_AFTER = 200, 900
"""Characters read around a match. Markup takes room, and a block of code may follow the paragraph."""
_MAX_PARAGRAPH_SEARCH_CHARS = 1000
_MIN_WRAPPED_LINE_CHARS, _MAX_WRAPPED_LINE_CHARS = 40, 130
"""The lengths of a line that an editor has wrapped. After another line, a capital begins a new sentence."""

_LINE = re.compile(rf"[^\r\n{PAGE_BREAK}]*+(?:\r\n?|[\n{PAGE_BREAK}]|\Z)")
_MARGIN = r"[ \t>]*+(?:(?:[-*+]|\d{1,9}[.)]) ++)?"
_FENCE_MARK = re.compile(r"```|~~~|#\+(?i:begin|end)_")
_FENCE = re.compile(
    rf"(?P<margin>{_MARGIN})(?P<mark>`{{3,}}+(?![^\r\n`]*+`)|~{{3,}}+|#\+(?i:(?:begin|end)_(?:src|example)))"
    r"(?P<info>[^\r\n]*+)"
)
_BLOCK_START = re.compile(
    r"[ \t>]*+(?:(?P<rule>(?P<sign>[-*_=+])(?:[ \t]*+(?P=sign)){2,}+\s*+\Z)"
    r"|(?P<table_rule>[|:+ \t]*+[-=]{2}[-=|:+ \t]*+\s*+\Z)"
    r"|(?P<heading>#{1,6}[ \t])|(?P<row>\|)|(?P<item>(?:[-*+•]|\d{1,9}[.)])[ \t])"
    r"|(?P<container>!!!|\?\?\?|:::|<)|(?P<definition>\[[^\[\]^]++\]:))?"
)
_QUOTE_MARKS = re.compile(r"(?:[ \t]{0,3}> ?)*+")
_SENTENCE_BREAK = re.compile(r"""[.!?…]["'”’)\]*_]{0,3}+\s++|[。！？]\s*+|\r?\n[ \t>]*+(?=[^\W_])""")
_OPEN_EMPHASIS = re.compile(r"[*_](?<!\S.)[^\W_][^*_]*+\Z")
_ABBREVIATION = re.compile(r"(?:\b[^\W\d_]|\A\s*\d+|\b(?:Dr|Mrs?|Ms|Prof|St|vs|cf|ca|bzw|Nr|No|Fig))\.\Z")


def pieces_around(text: str, begin: int, end: int, syntax: Syntax, section_start: int) -> list[Piece]:
    """Divide `text[begin:end]` and its surroundings. `section_start` is an earlier offset outside code.

    If the first piece opens no block, it may lack the start of its sentence.
    """
    start = _find_region_start(text, max(section_start, begin - _CHARS_BEFORE), section_start)
    reader = _BlockReader(text, syntax, _open_fence(text, section_start, start))
    pieces: list[Piece] = []
    for block in reader.read(start, min(len(text), end + _CHARS_AFTER)):
        if block.kind in (Kind.PARAGRAPH, Kind.ITEM):
            pieces += _split_sentences(text, block)
        else:
            pieces.append(block)
    is_within_paragraph = start > section_start and not text.endswith(("\n\n", "\n\r\n"), 0, start)
    if is_within_paragraph and pieces and pieces[0].kind is Kind.PARAGRAPH:
        pieces[0] = pieces[0]._replace(opens_block=False)
    return pieces


def _find_region_start(text: str, position: int, section_start: int) -> int:
    """Go back to a paragraph that is not indented, or else to the start of a line or word."""
    earliest = max(section_start, position - _MAX_PARAGRAPH_SEARCH_CHARS)
    end = position
    while (blank := max(text.rfind("\n\n", earliest, end), text.rfind("\n\r\n", earliest, end))) >= 0:
        start = text.index("\n", blank + 1) + 1
        if not text[start : start + 1].isspace():
            return start
        end = blank
    if earliest == section_start:
        return section_start
    return (text.rfind("\n", earliest, position) + 1) or (text.rfind(" ", earliest, position) + 1) or position


def _open_fence(text: str, start: int, end: int) -> re.Match[str] | None:
    """Return the fence of the code in which the offset `end` lies, if any."""
    fence = None
    position = start
    while mark := _FENCE_MARK.search(text, position, end):
        line_start = max(text.rfind("\n", position, mark.start()) + 1, position)
        position = (text.find("\n", mark.end(), end) + 1) or end
        if line := _FENCE.match(text, line_start, position):
            fence = _fence_after(line, fence)
    return fence


def _fence_after(line: re.Match[str], fence: re.Match[str] | None) -> re.Match[str] | None:
    """Return the open fence after a line that looks like a fence."""
    is_org_end = line["mark"].lower().startswith("#+end")
    if fence is None:
        return None if is_org_end else line
    if fence["mark"].startswith("#"):
        return None if is_org_end else fence
    is_closing = line["mark"].startswith(fence["mark"]) and not line["info"].strip()
    return None if is_closing else fence


class _BlockReader:
    """Reader of the blocks in a range of lines. Each line of code and each row is a block of its own."""

    def __init__(self, text: str, syntax: Syntax, fence: re.Match[str] | None) -> None:
        self._text = text
        self._syntax = syntax
        self._fence = fence
        self._blocks: list[Piece] = []
        self._is_block_open = False
        """Whether the next line may continue the last block."""
        self._is_in_container = False
        """Whether an indented line belongs to a list or a callout, and so is no code."""

    def read(self, start: int, end: int) -> list[Piece]:
        for match in _LINE.finditer(self._text, start, end):
            line = match[0].rstrip()
            self._read_line(line, match.start(), match.start() + len(line))
            if match[0].endswith(PAGE_BREAK):
                self._add(match.end(), match.end(), Kind.BREAK)
        return self._blocks

    def _read_line(self, line: str, start: int, end: int) -> None:
        if self._syntax is Syntax.CODE:
            self._add_code(start, end)
        elif not (line and self._read_fence(line, start)):
            self._read_text_line(line, start, end)

    def _read_fence(self, line: str, start: int) -> bool:
        """Read a line if it is a fence or lies behind one."""
        fence = self._fence
        is_plain_rule = self._syntax is Syntax.PROSE and line.startswith("~")
        if not is_plain_rule and (mark := _FENCE.match(line)):
            self._fence = _fence_after(mark, fence)
            if fence is None or self._fence is None:
                self._is_block_open = False
                return True
        if fence is not None:
            margin = _quote_width(line) if ">" in fence["margin"] else 0
            self._add_code(start + margin, start + len(line))
        return fence is not None

    def _read_text_line(self, line: str, start: int, end: int) -> None:
        if not line.strip("> \t"):
            self._is_block_open = self._fence is not None and self._is_block_open
            return
        is_indented = line.startswith(("    ", "\t"))
        last_kind = self._blocks[-1].kind if self._is_block_open else None
        may_be_code = self._syntax is Syntax.MARKDOWN and not self._is_in_container
        if is_indented and may_be_code and last_kind in (None, Kind.CODE):
            self._add_code(start, end)
            return
        opening = _BLOCK_START.match(line)
        name = opening.lastgroup if opening else None
        if name in ("item", "container"):
            self._is_in_container = True
        elif not line[0].isspace() and last_kind is not Kind.ITEM:
            self._is_in_container = False
        self._read_block_line(name, last_kind, start, end)

    def _read_block_line(self, name: str | None, last_kind: Kind | None, start: int, end: int) -> None:
        """Read a line by the `name` of the mark that it begins with."""
        is_in_paragraph = last_kind is Kind.PARAGRAPH
        last = self._blocks[-1] if self._blocks else None
        if name == "rule" and last and is_in_paragraph and "\n" not in self._text[last.start : last.end]:
            self._blocks[-1] = last._replace(kind=Kind.HEADING)
            self._is_block_open = False
        elif name == "rule":
            self._add(start, end, Kind.BREAK)
        elif name == "table_rule" or (name == "definition" and self._syntax is Syntax.MARKDOWN):
            if last and is_in_paragraph and "|" in self._text[last.start : last.end]:
                self._blocks[-1] = last._replace(kind=Kind.ROW)
        elif name == "heading":
            self._add(start, end, Kind.HEADING)
        elif name == "row" or (last_kind is Kind.ROW and "|" in self._text[start:end]):
            self._add(start, end, Kind.ROW)
        elif name == "item":
            self._add(start, end, Kind.ITEM)
        elif last and last_kind in (Kind.PARAGRAPH, Kind.ITEM):
            self._blocks[-1] = Piece(last.start, end, last.kind)
        else:
            self._add(start, end, Kind.PARAGRAPH)

    def _add_code(self, start: int, end: int) -> None:
        if start < end:
            is_continued = self._is_block_open and self._blocks[-1].kind is Kind.CODE
            self._blocks.append(Piece(start, end, Kind.CODE, not is_continued))
            self._is_block_open = True

    def _add(self, start: int, end: int, kind: Kind) -> None:
        self._blocks.append(Piece(start, end, kind))
        self._is_block_open = True


def _quote_width(line: str) -> int:
    marks = _QUOTE_MARKS.match(line)
    return marks.end() if marks else 0


def _split_sentences(text: str, block: Piece) -> Iterator[Piece]:
    start = block.start
    for gap in _SENTENCE_BREAK.finditer(text, block.start, block.end):
        if gap.end() < block.end and _ends_sentence(text, start, gap):
            yield Piece(start, gap.end(), block.kind, start == block.start)
            start = gap.end()
    yield Piece(start, block.end, block.kind, start == block.start)


def _ends_sentence(text: str, start: int, gap: re.Match[str]) -> bool:
    """Tell whether the sentence that begins at `start` ends at a full stop or a line break."""
    next_char = text[gap.end()]
    if gap[0][0] in "\r\n":
        line = text[max(text.rfind("\n", start, gap.start()), start) : gap.start()]
        is_wrapped = _MIN_WRAPPED_LINE_CHARS <= len(line) <= _MAX_WRAPPED_LINE_CHARS or "](" in line
        is_first_line = start == 0 or text[start - 1] == "\n" or "\n" in text[start : gap.start()]
        if is_wrapped or not (next_char.isupper() and is_first_line):
            return False
    elif next_char.islower() or _ABBREVIATION.search(text[max(start, gap.start() - 8) : gap.start() + 1]):
        return False
    return _is_markup_closed(text[start : gap.end()])


def _is_markup_closed(sentence: str) -> bool:
    """Tell whether a sentence can lose its markup alone, since no link, code or emphasis runs on."""
    if len(sentence) > _MAX_PARAGRAPH_SEARCH_CHARS // 2:
        # The mark was none.
        return True
    has_open_link = sentence.rfind("[") > sentence.rfind("]") or sentence.rfind("](") > sentence.rfind(")")
    has_open_emphasis = _OPEN_EMPHASIS.search(sentence) is not None
    return not (has_open_link or has_open_emphasis or sentence.count("`") % 2 or sentence.count("**") % 2)
