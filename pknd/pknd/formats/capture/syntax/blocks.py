"""Division of Markdown into its innermost blocks, by the rules of the renderer.

The renderer's own parser would slow an import by two fifths, gives no offsets, and takes minutes for some
texts. `tests/pknd/formats/html/test_one_reading.py` holds the two together.
"""

from __future__ import annotations

import re
from bisect import bisect_right
from collections.abc import Iterator
from enum import Enum, auto
from itertools import accumulate, pairwise
from typing import NamedTuple

from pkn_protocol.patterns import lazy_pattern
from pknd.formats.capture.syntax import extensions
from pknd.formats.capture.syntax.elements import BLOCK_TAG, TAG, is_markup


class Kind(Enum):
    """Kind of a stretch of text."""

    PROSE = auto()
    HTML = auto()
    DEFINITION = auto()  # of a link: `[label]: target`
    FENCED = auto()
    UNCLOSED = auto()  # fenced code without its last line
    INDENTED = auto()
    FORMULA = auto()
    INLINE_CODE = auto()
    LITERAL = auto()  # a sign that only looks like a part of a link


class Stretch(NamedTuple):
    begin: int
    end: int
    kind: Kind


_QUOTE, _ITEM, _ADMONITION, _DESCRIPTION, _OTHER = ">-!: "
FENCE = r"`{3,}+(?=[^`]*$)|~{3,}"
_NUMBER = r"[0-9]{1,9}[.)]"
_OPENING = lazy_pattern(
    rf"(?P<fence>{FENCE})|(?P<quote>>(?!>{{6}}$) ?)"
    r"|(?P<line>#{1,6}(?: |$)|(?P<rule>[-*_])(?> *(?P=rule)){2,}+$|[<>]{7}$)"
    rf"|(?P<item>[-*+]|{_NUMBER})(?: {{1,4}}(?! )| |$)"
    r"|(?:!!!|\?\?\?\+?+)(?P<admonition> *+)(?=.)|(?P<footnote>\[\^[^\] ]+\]: *)"
    rf"|(?P<tab>(?:{extensions.TAB.pattern}|{extensions.ELEMENT.pattern})$)"
    r"|(?P<html><)|(?P<callout>:::|\{% *(?:end)?hint)|(?P<formula>\$\$)|(?P<description>[:~] )"
)
_UNDERLINE = re.compile(r"=+|-+")
_TABLE_RULE = re.compile(r"(?!- |-$)\|?+ *+:?-++:? *+(?>\| *:?-+:? *)*+\|?")
_BAR = re.compile(r"\|(?<!\\\|)")
_DEFINITION = re.compile(
    r"""\[(?>[^\[\]\\]|\\.){1,999}+\]:\s*+(?:<[^<>]*>|[^\s<]\S*+)"""
    r"""(?:\s+(?:"(?>[^"\\]|\\.)*+"|'(?>[^'\\]|\\.)*+'|\([^()]*\)))?$""",
    re.MULTILINE,
)
_RAW = re.compile(r"<(?:script|pre|style|textarea)(?=[\s>]|$)", re.IGNORECASE)
_RAW_END = re.compile(r"</(?:script|pre|style|textarea)>", re.IGNORECASE)
_COMMENT_END, _DECLARATION_END, _BLANK = re.compile("-->"), re.compile(">"), re.compile("^$")
_FORMULA_END = re.compile(r"\$\$(?: *\([^)$]+\))?$")
_DIAGRAM_END = re.compile(r"^ *:{3,}$")
_FIELDS_END = {"---": re.compile(r"^(?: {0,3}-{3,}|\.\.\.)$"), "+++": re.compile(r"^\+\+\+$")}
_MAX_DEPTH = 60
"""Limit on nested containers. The renderer shows a deeper text as it was written."""
_MAX_HEADING_LINES = 4
"""How far below a term an underline is looked for, which would make it a heading."""
_MAX_FAILED_SEARCHES = 8
"""Limit on searches for the end of a block that has none. Each may read the whole text."""


def with_line_feeds(text: str) -> str:
    """End each line with a line feed. All offsets stay the same."""
    return text.replace("\r\n", " \n").replace("\r", "\n") if "\r" in text else text


def blocks_of(text: str, closed: frozenset[str], *, has_indented: bool) -> Iterator[Stretch]:
    """Yield the blocks of a text as whole lines. Each cell of a table is a block.

    `closed` has the text's `closed_elements`. Without `has_indented`, no indentation makes code, as in MDX.
    """
    return _BlockReader(text, closed, 4 if has_indented else len(text) + 1).blocks()


class _BlockReader:
    def __init__(self, text: str, closed: frozenset[str], code_indent: int) -> None:
        self._text, self._closed, self._code_indent = text, closed, code_indent
        lines = with_line_feeds(text).removeprefix("\ufeff").split("\n")
        self._starts = [*accumulate((len(line) + 1 for line in lines), initial=int(text[:1] == "\ufeff"))]
        self._lines = [line.expandtabs(4).rstrip(" ") for line in lines]
        self._open = ""
        """A mark for each open container: a quotation, a list item or the like."""
        self._margins = [0]
        """The column where the text begins, at each depth."""
        self._callouts = self._vain_searches = 0
        self._description = -1
        """The line where a `: description` may begin."""

    def blocks(self) -> Iterator[Stretch]:
        fields_end = _FIELDS_END.get(self._lines[0])
        number = (fields_end and self._search(1, fields_end)) or 0
        yield from (self._stretch(line, line + 1, Kind.PROSE) for line in range(number))
        while number < len(self._lines):
            depth, rest = self._inside(number)
            if depth < len(self._open):
                if self._open[depth] == _DESCRIPTION:
                    self._description = number
                self._open, self._margins = self._open[:depth], self._margins[: depth + 1]
            if not rest or not (rest := self._open_containers(number, rest)):
                number += 1
            elif self._is_table(number, rest):
                end = self._table_end(number)
                yield from (cell for line in range(number, end) for cell in self._cells(line))
                number = end
            else:
                end, kind = self._block(number, rest)
                yield self._stretch(number, end, kind)
                number = end

    def _stretch(self, first: int, end: int, kind: Kind) -> Stretch:
        return Stretch(self._starts[first], self._starts[end] - 1, kind)

    def _enter(self, mark: str, width: int = 2) -> None:
        self._open += mark
        self._margins.append(self._margins[-1] + width)

    def _inside(self, number: int) -> tuple[int, str]:
        """Count the open containers that a line continues, and return the line without their margins."""
        rest = self._lines[number]
        # Each turn takes characters off the line, so the work is bounded by its length.
        for depth, mark in enumerate(self._open):
            if not rest:
                return self._depth_of_blank(number, depth), rest
            if mark == _QUOTE:
                if not (words := rest.lstrip(" ")).startswith(">"):
                    return depth, rest
                rest = words[1:].removeprefix(" ")
            elif rest[: (width := self._margins[depth + 1] - self._margins[depth])].strip(" "):
                return depth, rest
            else:
                rest = rest[width:]
        return len(self._open), rest

    def _depth_of_blank(self, number: int, depth: int) -> int:
        """Count the containers that a line continues which is blank from `depth` on. It ends a quotation."""
        kept = (self._open + _QUOTE).index(_QUOTE, depth)
        if _ADMONITION not in self._open or self._lines[number - 1].strip("> "):
            return kept
        # Two blank lines end an admonition, unless one is indented as far as its text.
        lines = self._text[self._starts[number - 1] : self._starts[number + 1]].expandtabs(4).splitlines()
        reached = bisect_right(self._margins, max(map(len, lines), default=0)) - 1
        return min(kept, (self._open + _ADMONITION).index(_ADMONITION, max(depth, reached)))

    def _within(self, number: int) -> str | None:
        """Return a line without its margins, or None if it lies outside the innermost container."""
        if number >= len(self._lines):
            return None
        if not self._open:
            return self._lines[number]
        depth, rest = self._inside(number)
        return rest if depth == len(self._open) else None

    def _words(self, rest: str) -> str:
        """Remove a line's indentation, unless that makes it code."""
        words = rest.lstrip(" ")
        return words if len(rest) - len(words) < self._code_indent else rest

    def _open_containers(self, number: int, rest: str) -> str:
        """Open the containers that begin on a line, and return the rest of it."""
        while len(self._open) < _MAX_DEPTH and (found := _OPENING.match(words := self._words(rest))):
            name, indent = found.lastgroup, len(rest) - len(words)
            if self._is_table(number, rest):
                break
            if name == "quote":
                self._enter(_QUOTE)
            elif name == "item":
                # An item cannot begin with two blank lines.
                if found.end() < len(words) or self._within(number + 1):
                    self._enter(_ITEM, indent + max(found.end(), found.end(name) + 1))
            elif name == "footnote":
                self._enter(_OTHER, 4)
            elif name == "description" and number == self._description:
                if self._open.endswith(_QUOTE):
                    # The renderer counts these tabs from the margin of the quotation.
                    written = self._text[self._starts[number] : self._starts[number + 1]]
                    words = written.lstrip("> \t").rstrip().expandtabs(4)
                self._enter(_DESCRIPTION, indent + 2)
            else:
                break
            rest = words[found.end() :]
        return rest

    def _block(self, number: int, rest: str) -> tuple[int, Kind]:
        """Read the block that begins on a line. Return the number of the line behind it, and its kind."""
        words, end = self._words(rest), number + 1
        if words[0] == " ":
            while (line := self._within(self._next_filled(end))) and self._words(line)[0] == " ":
                end = self._next_filled(end) + 1
            return end, Kind.INDENTED
        if (found := _OPENING.match(words)) and (block := self._marked_block(number, rest, found)):
            return block
        if words[0] == "[" and "]:" in words:
            below = "" if self._is_last(number, has_underline=False) else self._inside(end)[1]
            if definition := _DEFINITION.match(f"{words}\n{below}"):
                return end + definition[0].count("\n"), Kind.DEFINITION
        return self._paragraph_end(number), Kind.PROSE

    def _marked_block(self, number: int, rest: str, found: re.Match[str]) -> tuple[int, Kind] | None:
        name, words, end = found.lastgroup, found.string, number + 1
        if name == "fence":
            return self._fenced(end, found[0], min(self._code_indent, len(rest) - len(words) + 4))
        if name == "html" and (closing := self._html_end(words, interrupts=False)):
            line: str | None = words
            while not closing.search(line or "") and (line := self._within(end)) is not None:
                end += 1
            return end, Kind.HTML
        if name == "formula":
            if "$$" in words[2:]:
                return (end, Kind.FORMULA) if _FORMULA_END.search(words, 2) else None
            return (last, Kind.FORMULA) if (last := self._search(end, _FORMULA_END)) else None
        if name == "callout" and extensions.DIAGRAM.fullmatch(words):
            return (last, Kind.FENCED) if (last := self._search(end, _DIAGRAM_END)) else None
        if name == "callout" and self._is_callout_mark(words):
            self._callouts += 0 if words[0] == "{" else 1 if words.strip(":") else -1
        elif name == "admonition" and len(self._open) < _MAX_DEPTH:
            self._enter(_ADMONITION, 3 + len(found[name]))
        elif name == "tab" and len(self._open) < _MAX_DEPTH:
            first = self._within(self._next_filled(end)) or ""
            if (width := len(first) - len(first.lstrip(" "))) > (indent := len(rest) - len(words)):
                self._enter(_OTHER, min(width, indent + 4))
            return end, Kind.HTML
        elif name != "line":
            return None
        return end, Kind.PROSE

    def _fenced(self, end: int, fence: str, too_deep: int) -> tuple[int, Kind]:
        while (line := self._within(end)) is not None:
            end += 1
            if 0 <= line.find(fence) < too_deep and not line.lstrip(" ").strip(fence[0]):
                return end, Kind.FENCED
        return end, Kind.UNCLOSED

    def _html_end(self, words: str, *, interrupts: bool) -> re.Pattern[str] | None:
        """Return the pattern for the last line of the HTML block that a line opens, if it opens one."""
        if not is_markup(words, 0, self._closed):
            return None
        if words[1] == "!":
            return _COMMENT_END if words[2] == "-" else _DECLARATION_END
        if _RAW.match(words):
            return _RAW_END
        return _BLANK if BLOCK_TAG.match(words) or (not interrupts and TAG.fullmatch(words)) else None

    def _is_callout_mark(self, words: str) -> bool:
        if colons := extensions.COLONS.fullmatch(words):
            return colons[1].lower() in (*extensions.TONES, "mermaid")
        return words[0] == "{" or (self._callouts > 0 and not words.strip(":"))

    def _paragraph_end(self, number: int) -> int:
        following = self._lines[number + 1 : number + 3]
        if following[:1] == [""] and not following[-1].lstrip(" ").startswith((":", "~")):
            return number + 1  # Most paragraphs are one line.
        below = number + 2 if self._within(number + 1) == "" else number + 1
        is_term = (self._within(below) or "").lstrip(" ").startswith((": ", "~ "))
        last = number
        while not self._is_last(last) and not (is_term and last > number + _MAX_HEADING_LINES):
            last += 1
        if _UNDERLINE.fullmatch(self._words(self._within(last + 1) or "")):
            return last + 2
        if is_term:
            self._description, last = below, number
        return last + 1

    def _is_last(self, number: int, *, has_underline: bool = True) -> bool:
        """Tell whether a paragraph ends with this line. The next one may continue it without the margins."""
        if (number := number + 1) >= len(self._lines) or not self._lines[number]:
            return True
        if not self._open and self._lines[number][0].isalpha() and "|" not in self._lines[number]:
            return False  # No other block begins with a letter.
        depth, rest = self._inside(number)
        left = self._open[depth:]
        if not rest or _ADMONITION in left:
            return True
        words = rest.lstrip(" ") if left and left[0] != _QUOTE else self._words(rest)
        if (has_underline and not left and _UNDERLINE.fullmatch(words)) or self._is_table(number, rest):
            return True
        if (found := _OPENING.match(words)) is None:
            return False
        if found.lastgroup == "item" and has_underline and not left:
            return found.end() < len(words) and found["item"][:-1] in ("", "1")
        return self._interrupts(found) or (found.lastgroup in ("footnote", "tab") and _QUOTE not in left)

    def _interrupts(self, found: re.Match[str]) -> bool:
        """Tell whether the opening of a block ends a paragraph or a table above it."""
        if found.string[0] == "<" and found.lastgroup != "line":
            return self._html_end(found.string, interrupts=True) is not None
        if found.lastgroup == "callout":
            return self._is_callout_mark(found.string)
        if found.lastgroup == "description":
            return _DESCRIPTION in self._open
        return found.lastgroup in ("fence", "quote", "line", "item", "admonition")

    def _is_table(self, number: int, rest: str) -> bool:
        if "|" not in rest or not _TABLE_RULE.fullmatch(rule := self._words(self._within(number + 1) or "")):
            return False
        head = self._words(rest)
        return " " not in (head[0], rule[0]) and len(_BAR.findall(head[:-1], 1)) == rule[1:-1].count("|")

    def _table_end(self, number: int) -> int:
        number += 2
        while (words := self._words(self._within(number) or "")) and words[0] != " ":
            if (found := _OPENING.match(words)) and self._interrupts(found):
                break
            number += 1
        return number

    def _cells(self, number: int) -> Iterator[Stretch]:
        begin, end, kind = self._stretch(number, number + 1, Kind.PROSE)
        edges = (begin, *(bar.start() for bar in _BAR.finditer(self._text, begin, end)), end)
        return (Stretch(left, right, kind) for left, right in pairwise(edges))

    def _next_filled(self, number: int) -> int:
        while self._within(number) == "":
            number += 1
        return number

    def _search(self, number: int, closing: re.Pattern[str]) -> int | None:
        """Find the line behind the next one that closes a block."""
        while self._vain_searches < _MAX_FAILED_SEARCHES and (line := self._within(number)) is not None:
            number += 1
            if closing.search(line):
                return number
        self._vain_searches += 1
        return None
