"""Splitting of Markdown into leaf blocks, such as paragraphs and code, by the rules of pkn's renderer.

The renderer's own parser is not used here. It would slow an import by two fifths, gives no offsets, and takes
minutes for some texts. `tests/pknd/formats/html/test_one_reading.py` checks that both parsers agree.
"""

import re
from bisect import bisect_right
from collections.abc import Iterator
from enum import Enum, auto
from itertools import accumulate, pairwise
from typing import NamedTuple

from pkn_protocol.patterns import lazy_pattern
from pknd.formats.capture.syntax import extensions
from pknd.formats.capture.syntax.elements import BLOCK_TAG, TAG, is_markup


class StretchKind(Enum):
    """Kind of a `Stretch` of Markdown text, such as prose, HTML or fenced code."""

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
    """Range of a text, from the offset `begin` up to `end`, and the kind of its content."""

    begin: int
    end: int
    kind: StretchKind


_QUOTE_MARK, _LIST_ITEM_MARK, _ADMONITION_MARK, _DEFINITION_LIST_MARK, _OTHER_CONTAINER_MARK = ">-!: "
FENCE = r"`{3,}+(?=[^`]*$)|~{3,}"
_LIST_NUMBER = r"[0-9]{1,9}[.)]"
_BLOCK_OPENING = lazy_pattern(
    rf"(?P<fence>{FENCE})|(?P<quote>>(?!>{{6}}$) ?)"
    r"|(?P<line>#{1,6}(?: |$)|(?P<rule>[-*_])(?> *(?P=rule)){2,}+$|[<>]{7}$)"
    rf"|(?P<item>[-*+]|{_LIST_NUMBER})(?: {{1,4}}(?! )| |$)"
    r"|(?:!!!|\?\?\?\+?+)(?P<admonition> *+)(?=.)|(?P<footnote>\[\^[^\] ]+\]: *)"
    rf"|(?P<tab>(?:{extensions.CONTENT_TAB.pattern}|{extensions.MARKDOWN_ELEMENT.pattern})$)"
    r"|(?P<html><)|(?P<callout>:::|\{% *(?:end)?hint)|(?P<formula>\$\$)|(?P<description>[:~](?: |$))"
)
_HEADING_UNDERLINE = lazy_pattern(r"=+|-+")
_TABLE_DELIMITER_ROW = lazy_pattern(r"(?!- |-$)\|?+ *+:?-++:? *+(?>\| *:?-+:? *)*+\|?")
_CELL_SEPARATOR = lazy_pattern(r"\|(?<!\\\|)")
_LINK_DEFINITION = lazy_pattern(
    r"""\[(?>[^\[\]\\]|\\.){1,999}+\]:\s*+(?:<[^<>]*>|[^\s<]\S*+)"""
    r"""(?:\s+(?:"(?>[^"\\]|\\.)*+"|'(?>[^'\\]|\\.)*+'|\([^()]*\)))?$""",
    re.MULTILINE,
)
_RAW_HTML_START = lazy_pattern(r"<(?:script|pre|style|textarea)(?=[\s>]|$)", re.IGNORECASE)
_RAW_HTML_END = lazy_pattern(r"</(?:script|pre|style|textarea)>", re.IGNORECASE)
_COMMENT_END = lazy_pattern("-->")
_HTML_DECLARATION_END = lazy_pattern(">")
_BLANK_LINE = lazy_pattern("^$")
_FORMULA_END = lazy_pattern(r"\$\$(?: *\([^)$]+\))?$")
_DIAGRAM_END = lazy_pattern(r"^ *:{3,}$")
_FRONT_MATTER_END = {"---": lazy_pattern(r"^(?: {0,3}-{3,}|\.\.\.)$"), "+++": lazy_pattern(r"^\+\+\+$")}
_MAX_DEPTH = 60
"""Limit on the nesting of containers, such as list items and quotations.

If a text is nested more deeply, the renderer shows its source instead.
"""
_MAX_HEADING_LINES = 4
"""Number of lines to search for a heading underline (`===` or `---`) below the term of a definition list.

With such an underline, the supposed term is really a heading.
"""
_MAX_FAILED_END_SEARCHES = 8
"""Limit on the failed searches for a block's closing line, since each search may read the whole text."""


def with_line_feeds(text: str) -> str:
    """Replace CR and CRLF line ends with line feeds. A space pads each CRLF, so offsets stay the same."""
    return text.replace("\r\n", " \n").replace("\r", "\n") if "\r" in text else text


def split_blocks(text: str, closed_tags: frozenset[str], *, has_indented_code: bool) -> Iterator[Stretch]:
    """Yield the blocks of a text, each as a range of whole lines. In a table, each cell is a block.

    `closed_tags` is the result of `closed_elements` for the text.

    If `has_indented_code` is false, indented lines are not code. MDX works that way.
    """
    return _BlockReader(text, closed_tags, 4 if has_indented_code else len(text) + 1).blocks()


class _BlockReader:
    """Line-by-line parser of Markdown blocks. It tracks the open containers, such as list items."""

    def __init__(self, text: str, closed_tags: frozenset[str], code_indent: int) -> None:
        self._text = text
        self._closed_tags = closed_tags
        self._code_indent = code_indent
        lines = with_line_feeds(text).removeprefix("\ufeff").split("\n")
        self._line_starts = [
            *accumulate((len(line) + 1 for line in lines), initial=int(text[:1] == "\ufeff"))
        ]
        self._lines = [line.expandtabs(4).rstrip(" ") for line in lines]
        self._open_container_marks = ""
        """One character for each open container, such as a quotation or list item, outermost first."""
        self._content_column_by_depth = [0]
        """For each nesting depth, the column at which the content begins."""
        self._open_callouts = self._failed_searches = 0
        self._description_start_index = -1
        """Index of the line on which the `: description` of a definition list may begin."""

    def blocks(self) -> Iterator[Stretch]:
        front_matter_end = _FRONT_MATTER_END.get(self._lines[0])
        line_index = (front_matter_end and self._find_block_end(1, front_matter_end)) or 0
        yield from (self._stretch_of_lines(line, line + 1, StretchKind.PROSE) for line in range(line_index))
        while line_index < len(self._lines):
            depth, rest = self._match_containers(line_index)
            if depth < len(self._open_container_marks):
                if self._open_container_marks[depth] == _DEFINITION_LIST_MARK:
                    self._description_start_index = line_index
                self._open_container_marks, self._content_column_by_depth = (
                    self._open_container_marks[:depth],
                    self._content_column_by_depth[: depth + 1],
                )
            if not rest or not (rest := self._open_containers(line_index, rest)):
                line_index += 1
            elif self._begins_table(line_index, rest):
                end = self._table_end(line_index)
                yield from (cell for line in range(line_index, end) for cell in self._split_cells(line))
                line_index = end
            else:
                end, kind = self._read_block(line_index, rest)
                yield self._stretch_of_lines(line_index, end, kind)
                line_index = end

    def _stretch_of_lines(self, first: int, end: int, kind: StretchKind) -> Stretch:
        return Stretch(self._line_starts[first], self._line_starts[end] - 1, kind)

    def _push_container(self, mark: str, width: int = 2) -> None:
        self._open_container_marks += mark
        self._content_column_by_depth.append(self._content_column_by_depth[-1] + width)

    def _match_containers(self, line_index: int) -> tuple[int, str]:
        """Return how many of the open containers a line continues, and the rest of the line.

        The rest is the line without the prefixes of those containers, such as `> ` or a list item's
        indentation.
        """
        rest = self._lines[line_index]
        # Each turn takes characters off the line, so the work is bounded by its length.
        for depth, mark in enumerate(self._open_container_marks):
            if not rest:
                return self._blank_line_depth(line_index, depth), rest
            if mark == _QUOTE_MARK:
                if not (content := rest.lstrip(" ")).startswith(">"):
                    return depth, rest
                rest = content[1:].removeprefix(" ")
            elif rest[
                : (width := self._content_column_by_depth[depth + 1] - self._content_column_by_depth[depth])
            ].strip(" "):
                return depth, rest
            else:
                rest = rest[width:]
        return len(self._open_container_marks), rest

    def _blank_line_depth(self, line_index: int, depth: int) -> int:
        """Return how many containers stay open across a blank line.

        The line has the prefixes, such as `>`, of the first `depth` containers, and nothing else. It ends any
        quotation that is nested more deeply.
        """
        continued_depth = (self._open_container_marks + _QUOTE_MARK).index(_QUOTE_MARK, depth)
        if _ADMONITION_MARK not in self._open_container_marks or self._lines[line_index - 1].strip("> "):
            return continued_depth
        # Two blank lines end an admonition, unless one is indented as far as its text.
        lines = (
            self._text[self._line_starts[line_index - 1] : self._line_starts[line_index + 1]]
            .expandtabs(4)
            .splitlines()
        )
        indented_depth = bisect_right(self._content_column_by_depth, max(map(len, lines), default=0)) - 1
        return min(
            continued_depth,
            (self._open_container_marks + _ADMONITION_MARK).index(
                _ADMONITION_MARK, max(depth, indented_depth)
            ),
        )

    def _line_in_container(self, line_index: int) -> str | None:
        """Return a line without its container prefixes, such as `> `, or None if it leaves a container."""
        if line_index >= len(self._lines):
            return None
        if not self._open_container_marks:
            return self._lines[line_index]
        depth, rest = self._match_containers(line_index)
        return rest if depth == len(self._open_container_marks) else None

    def _strip_indent(self, rest: str) -> str:
        """Remove a line's indentation, unless it is deep enough to make the line code."""
        content = rest.lstrip(" ")
        return content if len(rest) - len(content) < self._code_indent else rest

    def _open_containers(self, line_index: int, rest: str) -> str:
        """Open the quotations, list items and other containers that begin on a line.

        Return the rest of the line, after the prefixes of those containers.
        """
        while len(self._open_container_marks) < _MAX_DEPTH and (
            opening := _BLOCK_OPENING.match(content := self._strip_indent(rest))
        ):
            name = opening.lastgroup
            indent = len(rest) - len(content)
            if self._begins_table(line_index, rest):
                break
            if name == "quote":
                self._push_container(_QUOTE_MARK)
            elif name == "item":
                # An item cannot begin with two blank lines.
                if opening.end() < len(content) or self._line_in_container(line_index + 1):
                    self._push_container(_LIST_ITEM_MARK, indent + max(opening.end(), opening.end(name) + 1))
            elif name == "footnote":
                self._push_container(_OTHER_CONTAINER_MARK, 4)
            elif name == "description" and line_index == self._description_start_index:
                if self._open_container_marks.endswith(_QUOTE_MARK):
                    # The renderer counts these tabs from the margin of the quotation.
                    raw_line = self._text[self._line_starts[line_index] : self._line_starts[line_index + 1]]
                    content = raw_line.lstrip("> \t").rstrip().expandtabs(4)
                self._push_container(_DEFINITION_LIST_MARK, indent + 2)
            else:
                break
            rest = content[opening.end() :]
        return rest

    def _read_block(self, line_index: int, rest: str) -> tuple[int, StretchKind]:
        """Read the block that begins on a line.

        Return the index of the first line after the block, and the block's kind.
        """
        content = self._strip_indent(rest)
        end = line_index + 1
        if content[0] == " ":
            while (line := self._line_in_container(self._next_nonblank_line(end))) and self._strip_indent(
                line
            )[0] == " ":
                end = self._next_nonblank_line(end) + 1
            return end, StretchKind.INDENTED
        if (opening := _BLOCK_OPENING.match(content)) and (
            block := self._read_marked_block(line_index, rest, opening)
        ):
            return block
        if content[0] == "[" and "]:" in content:
            next_line = (
                ""
                if self._ends_paragraph(line_index, allows_underline=False)
                else self._match_containers(end)[1]
            )
            if definition := _LINK_DEFINITION.match(f"{content}\n{next_line}"):
                return end + definition[0].count("\n"), StretchKind.DEFINITION
        return self._paragraph_end(line_index), StretchKind.PROSE

    def _read_marked_block(
        self, line_index: int, rest: str, opening: re.Match[str]
    ) -> tuple[int, StretchKind] | None:
        name = opening.lastgroup
        content = opening.string
        end = line_index + 1
        if name == "fence":
            return self._read_fenced_code(
                end, opening[0], min(self._code_indent, len(rest) - len(content) + 4)
            )
        if name == "html" and (closing := self._html_end_pattern(content, interrupts=False)):
            line: str | None = content
            while not closing.search(line or "") and (line := self._line_in_container(end)) is not None:
                end += 1
            return end, StretchKind.HTML
        if name == "formula":
            if "$$" in content[2:]:
                return (end, StretchKind.FORMULA) if _FORMULA_END.search(content, 2) else None
            return (
                (block_end, StretchKind.FORMULA)
                if (block_end := self._find_block_end(end, _FORMULA_END))
                else None
            )
        if name == "callout" and extensions.COLON_DIAGRAM.fullmatch(content):
            return (
                (block_end, StretchKind.FENCED)
                if (block_end := self._find_block_end(end, _DIAGRAM_END))
                else None
            )
        if name == "callout" and self._is_callout_mark(content):
            if content[0] != "{":
                is_opening = bool(content.strip(":"))
                self._open_callouts += 1 if is_opening else -1
        elif name == "admonition" and len(self._open_container_marks) < _MAX_DEPTH:
            self._push_container(_ADMONITION_MARK, 3 + len(opening[name]))
        elif name == "tab" and len(self._open_container_marks) < _MAX_DEPTH:
            first_line = self._line_in_container(self._next_nonblank_line(end)) or ""
            if (width := len(first_line) - len(first_line.lstrip(" "))) > (
                indent := len(rest) - len(content)
            ):
                self._push_container(_OTHER_CONTAINER_MARK, min(width, indent + 4))
            return end, StretchKind.HTML
        elif name != "line":
            return None
        return end, StretchKind.PROSE

    def _read_fenced_code(self, end: int, fence: str, indent_limit: int) -> tuple[int, StretchKind]:
        while (line := self._line_in_container(end)) is not None:
            end += 1
            if 0 <= line.find(fence) < indent_limit and not line.lstrip(" ").strip(fence[0]):
                return end, StretchKind.FENCED
        return end, StretchKind.UNCLOSED

    def _html_end_pattern(self, content: str, *, interrupts: bool) -> re.Pattern[str] | None:
        """Return the pattern that ends the HTML block that starts with `content`, or None if none starts."""
        if not is_markup(content, 0, self._closed_tags):
            return None
        if content[1] == "!":
            return _COMMENT_END if content[2] == "-" else _HTML_DECLARATION_END
        if _RAW_HTML_START.match(content):
            return _RAW_HTML_END
        return (
            _BLANK_LINE if BLOCK_TAG.match(content) or (not interrupts and TAG.fullmatch(content)) else None
        )

    def _is_callout_mark(self, content: str) -> bool:
        if colon_callout := extensions.COLON_CALLOUT.fullmatch(content):
            return colon_callout[1].lower() in (*extensions.CALLOUT_TONES, "mermaid")
        return content[0] == "{" or (self._open_callouts > 0 and not content.strip(":"))

    def _paragraph_end(self, line_index: int) -> int:
        next_two_lines = self._lines[line_index + 1 : line_index + 3]
        if next_two_lines[:1] == [""] and not next_two_lines[-1].lstrip(" ").startswith((":", "~")):
            return line_index + 1  # Most paragraphs are one line.
        next_index = line_index + 2 if self._line_in_container(line_index + 1) == "" else line_index + 1
        opening = _BLOCK_OPENING.match((self._line_in_container(next_index) or "").lstrip(" "))
        is_term = opening is not None and opening.lastgroup == "description"
        last = line_index
        while not self._ends_paragraph(last) and not (is_term and last > line_index + _MAX_HEADING_LINES):
            last += 1
        if _HEADING_UNDERLINE.fullmatch(self._strip_indent(self._line_in_container(last + 1) or "")):
            return last + 2
        if is_term:
            self._description_start_index = next_index
            last = line_index
        return last + 1

    def _ends_paragraph(self, line_index: int, *, allows_underline: bool = True) -> bool:
        """Tell whether the line `line_index` is the last line of its paragraph.

        The next line may continue the paragraph even if it lacks the container prefixes, such as `> `.
        CommonMark calls that a lazy continuation.
        """
        if (line_index := line_index + 1) >= len(self._lines) or not self._lines[line_index]:
            return True
        if (
            not self._open_container_marks
            and self._lines[line_index][0].isalpha()
            and "|" not in self._lines[line_index]
        ):
            return False  # No other block begins with a letter.
        depth, rest = self._match_containers(line_index)
        exited_containers = self._open_container_marks[depth:]
        if not rest or _ADMONITION_MARK in exited_containers:
            return True
        content = (
            rest.lstrip(" ")
            if exited_containers and exited_containers[0] != _QUOTE_MARK
            else self._strip_indent(rest)
        )
        if (
            allows_underline and not exited_containers and _HEADING_UNDERLINE.fullmatch(content)
        ) or self._begins_table(line_index, rest):
            return True
        if (opening := _BLOCK_OPENING.match(content)) is None:
            return False
        if opening.lastgroup == "item" and allows_underline and not exited_containers:
            return opening.end() < len(content) and opening["item"][:-1] in ("", "1")
        return self._interrupts_paragraph(opening) or (
            opening.lastgroup in ("footnote", "tab") and _QUOTE_MARK not in exited_containers
        )

    def _interrupts_paragraph(self, opening: re.Match[str]) -> bool:
        """Tell whether the block that starts with `opening` ends a paragraph or table directly above it."""
        if opening.string[0] == "<" and opening.lastgroup != "line":
            return self._html_end_pattern(opening.string, interrupts=True) is not None
        if opening.lastgroup == "callout":
            return self._is_callout_mark(opening.string)
        if opening.lastgroup == "description":
            return _DEFINITION_LIST_MARK in self._open_container_marks
        return opening.lastgroup in ("fence", "quote", "line", "item", "admonition")

    def _begins_table(self, line_index: int, rest: str) -> bool:
        if "|" not in rest or not _TABLE_DELIMITER_ROW.fullmatch(
            delimiter_row := self._strip_indent(self._line_in_container(line_index + 1) or "")
        ):
            return False
        header = self._strip_indent(rest)
        return " " not in (header[0], delimiter_row[0]) and len(
            _CELL_SEPARATOR.findall(header[:-1], 1)
        ) == delimiter_row[1:-1].count("|")

    def _table_end(self, line_index: int) -> int:
        line_index += 2
        while (content := self._strip_indent(self._line_in_container(line_index) or "")) and content[
            0
        ] != " ":
            if (opening := _BLOCK_OPENING.match(content)) and self._interrupts_paragraph(opening):
                break
            line_index += 1
        return line_index

    def _split_cells(self, line_index: int) -> Iterator[Stretch]:
        begin, end, kind = self._stretch_of_lines(line_index, line_index + 1, StretchKind.PROSE)
        edges = (begin, *(bar.start() for bar in _CELL_SEPARATOR.finditer(self._text, begin, end)), end)
        return (Stretch(left, right, kind) for left, right in pairwise(edges))

    def _next_nonblank_line(self, line_index: int) -> int:
        while self._line_in_container(line_index) == "":
            line_index += 1
        return line_index

    def _find_block_end(self, line_index: int, closing: re.Pattern[str]) -> int | None:
        """Find the next line that matches `closing`, and return its index plus one.

        Return None if no line matches.
        """
        while (
            self._failed_searches < _MAX_FAILED_END_SEARCHES
            and (line := self._line_in_container(line_index)) is not None
        ):
            line_index += 1
            if closing.search(line):
                return line_index
        self._failed_searches += 1
        return None
