"""Detection of a Markdown text's headings, and their weight in the local index (SPEC, Search, Headings)."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator

from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.text.conflicts import BEGIN_MARKER, END_MARKER, MIDDLE_MARKER

_HEADING_KEY_XOR_MASK = 0x696969
"""An arbitrary XOR mask that turns a stem into the index key for its occurrences in headings."""
_FREQUENCY_BY_HEADING_LENGTH = {1: 8, 2: 3, 3: 2}
"""The term frequency that a heading's word gets, by the number of stems in the heading.

A word says most about a section if it is the entire heading.
"""
_MAX_HEADING_CHARS = 300
_FRONT_MATTER = lazy_pattern(r"(---|\+\+\+)[ \t\r]*+\n.{0,8000}?\n\1", re.DOTALL)
# Using the block scanner would cost a newcomer a fifth more. `test_one_reading.py` checks these rules against
# the renderer's. They miss headings within lists and quotes.
_LIST_MARKER = r"(?:[-*+:]|\d{1,9}[.)]) ++"
_HEADING_OR_FENCE = lazy_pattern(
    rf"\n(?:(?P<margin> {{0,3}}+(?>{_LIST_MARKER})*+)"
    r"(?P<fence>`{3,}+(?![^\n`]*+`)|~{3,}+)"
    r"| {0,3}+(?:#{1,6}+[ \t](?P<words>[^\n]*+)|(?:={2,}+|-{2,}+)[ \t\r]*+(?![^\n])))"
)
_CLOSING_FENCE = re.compile(r"\n([ \t]*+)(`{3,}+|~{3,}+)[ \t\r]*+(?![^\n])")
_CLOSING_FENCE_OR_LINE = re.compile(rf"{_CLOSING_FENCE.pattern}|\n( *+)\S")
_LIST_ITEM = lazy_pattern(
    rf"\n( ?{_LIST_MARKER})[^\n]*+(?>(?:\n[^\W\d]|(?>\n[ \t\r]*+(?=\n))*+\n(?:  |\t))[^\n]*+)*+"
)
"""Matches a whole list item, including its indented lines, blank lines and continuation lines."""
_SETEXT_HEADING_START = lazy_pattern(r" {0,3}+(?![-*+] |\d++[.)] |```|[-=*_]{3})[^\s#>|<~]")


def find_headings(text: str) -> Iterator[tuple[int, int, str]]:
    """Yield the start, the end and the text of each heading outside fenced code."""
    front_matter = _FRONT_MATTER.match(text)
    padded_text = f"\n{text}"
    position = front_matter.end() if front_matter else 0
    list_items = _LIST_ITEM.finditer(padded_text)
    list_item = None
    while line := _HEADING_OR_FENCE.search(padded_text, position):
        start = line.start()
        end = line.end() - 1
        heading = line["words"]
        position = line.end()
        if line["fence"]:
            while (
                line["margin"]
                and (list_item is None or list_item.end() <= start)
                and (next_item := next(list_items, None))
            ):
                list_item = next_item
            margin = len(list_item[1]) if list_item and list_item.start() <= start < list_item.end() else 0
            position = _find_code_end(line, margin)
        elif heading is not None:
            if len(heading) <= _MAX_HEADING_CHARS:
                yield start, end, heading.strip()
        elif start and not (line[0].strip() == MIDDLE_MARKER and _is_inside_conflict_block(text, start)):
            previous_line_start = text.rfind("\n", 0, start - 1) + 1
            if (
                start - previous_line_start <= _MAX_HEADING_CHARS
                and _SETEXT_HEADING_START.match(text, previous_line_start)
                and text[previous_line_start:start].strip("-= \t\r\n")
            ):
                yield previous_line_start, end, text[previous_line_start:start].strip()


def headings_in_lines(text: str, numbers: Collection[int]) -> Iterator[tuple[int, int, str]]:
    """Yield the lines with these numbers, from 0, as `find_headings` does. An empty line ends a section."""
    wanted = set(numbers)
    start = 0
    for number, line in enumerate(text.split("\n") if wanted else ()):
        if number in wanted and len(line) <= _MAX_HEADING_CHARS and start < len(text):
            heading = line or "\n"
            yield start, start + len(heading), heading
        start += len(line) + 1


def _find_code_end(opening: re.Match[str], margin: int) -> int:
    """Find the end of fenced code: its closing fence, or the end of the list item indented by `margin`."""
    indent = len(opening["margin"])
    if opening["margin"].strip():
        margin = indent  # The fence's own line begins a list item.
    elif indent < margin:
        margin = 0  # The fence is outside the list item.
    for line in (_CLOSING_FENCE_OR_LINE if margin else _CLOSING_FENCE).finditer(
        opening.string, opening.end()
    ):
        depth = len(line[1].expandtabs(4) if line[2] else line[3]) - margin
        if depth < 0:
            return line.start()
        if depth < 4 and (line[2] or "").startswith(opening["fence"]):
            return line.end()
    return len(opening.string)


def _is_inside_conflict_block(text: str, position: int) -> bool:
    search_start = max(0, position - 10 * _MAX_HEADING_CHARS)
    return text.rfind(BEGIN_MARKER, search_start, position) > text.rfind(END_MARKER, search_start, position)


def heading_keys(stems: Iterable[int]) -> frozenset[int]:
    """Return the index keys for occurrences of these stems in headings."""
    return frozenset(stem ^ _HEADING_KEY_XOR_MASK for stem in stems)


def heading_frequencies(headings: Iterable[Collection[int]], title: Collection[int]) -> dict[int, int]:
    """Map the index key of each stem in the headings to a term frequency.

    The frequency depends on the shortest heading that has the stem. If the `title` is short, its stems get
    the highest frequency. If the title is long, its stems get the frequency 1, and only if they are in a
    heading.

    Without these rules for titles, the page "Security policy" could outrank the page "Security" through its
    headings.
    """
    sizes = {stem: len(stems) for stems in sorted(headings, key=len, reverse=True) for stem in stems}
    sizes |= dict.fromkeys(title, 1) if len(title) <= 2 else dict.fromkeys(sizes.keys() & title, 0)
    return {
        stem ^ _HEADING_KEY_XOR_MASK: _FREQUENCY_BY_HEADING_LENGTH.get(size, 1)
        for stem, size in sizes.items()
    }
