"""The headings of a Markdown text, as the local index counts them (SPEC, Search, Headings)."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator

from pkn_protocol.text.conflicts import BEGIN, END, MIDDLE

HEADING_SHARE = 0.3
"""Weight of a word in a heading, which is added to its weight in the text."""
_KEY_BITS = 0x696969
"""An arbitrary mask that separates the stems of headings from the same stems in texts."""
_FREQUENCIES = {1: 8, 2: 3, 3: 2}
"""By the number of a heading's stems. A word says most about a section if it is the whole heading."""
_MAX_HEADING_CHARS = 300
_FIELDS = re.compile(r"(---|\+\+\+)[ \t\r]*+\n.{0,8000}?\n\1", re.DOTALL)
# The scanner of blocks would cost a newcomer a fifth more. `test_one_reading.py` holds these rules to the
# renderer's. They miss headings within lists and quotes.
_ITEM = r"(?:[-*+:]|\d{1,9}[.)]) ++"
_MARKED_LINE = re.compile(
    rf"\n(?:(?P<margin> {{0,3}}+(?>{_ITEM})*+)"
    r"(?P<fence>`{3,}+(?![^\n`]*+`)|~{3,}+)"
    r"| {0,3}+(?:#{1,6}+[ \t](?P<words>[^\n]*+)|(?:={2,}+|-{2,}+)[ \t\r]*+(?![^\n])))"
)
_CLOSING = re.compile(r"\n([ \t]*+)(`{3,}+|~{3,}+)[ \t\r]*+(?![^\n])")
_CLOSING_OR_LINE = re.compile(rf"{_CLOSING.pattern}|\n( *+)\S")
_OPEN_ITEM = re.compile(rf"\n( ?{_ITEM})[^\n]*+(?>(?:\n[^\W\d]|(?>\n[ \t\r]*+(?=\n))*+\n(?:  |\t))[^\n]*+)*+")
"""A list item, with its indented and blank lines and those that continue a paragraph."""
_UNDERLINED = re.compile(r" {0,3}+(?![-*+] |\d++[.)] |```|[-=*_]{3})[^\s#>|<~]")


def find_headings(text: str) -> Iterator[tuple[int, int, str]]:
    """Yield the start, the end and the words of each heading outside fenced code."""
    fields, lines = _FIELDS.match(text), f"\n{text}"
    at = fields.end() if fields else 0
    items, item = _OPEN_ITEM.finditer(lines), None
    while line := _MARKED_LINE.search(lines, at):
        start, end, words, at = line.start(), line.end() - 1, line["words"], line.end()
        if line["fence"]:
            while line["margin"] and (item is None or item.end() <= start) and (later := next(items, None)):
                item = later
            margin = len(item[1]) if item and item.start() <= start < item.end() else 0
            at = _code_end(line, margin)
        elif words is not None:
            if len(words) <= _MAX_HEADING_CHARS:
                yield start, end, words.strip()
        elif start and not (line[0].strip() == MIDDLE and _is_in_conflict(text, start)):
            above = text.rfind("\n", 0, start - 1) + 1
            if (
                start - above <= _MAX_HEADING_CHARS
                and _UNDERLINED.match(text, above)
                and text[above:start].strip("-= \t\r\n")
            ):
                yield above, end, text[above:start].strip()


def _code_end(opening: re.Match[str], margin: int) -> int:
    """Find the end of fenced code: its closing line, or the end of a list item whose text has `margin`."""
    indent = len(opening["margin"])
    margin = indent if opening["margin"].strip() else margin if margin <= indent else 0
    for line in (_CLOSING_OR_LINE if margin else _CLOSING).finditer(opening.string, opening.end()):
        depth = len(line[1].expandtabs(4) if line[2] else line[3]) - margin
        if depth < 0:
            return line.start()
        if depth < 4 and (line[2] or "").startswith(opening["fence"]):
            return line.end()
    return len(opening.string)


def _is_in_conflict(text: str, place: int) -> bool:
    near = max(0, place - 10 * _MAX_HEADING_CHARS)
    return text.rfind(BEGIN, near, place) > text.rfind(END, near, place)


def heading_keys(stems: Iterable[int]) -> frozenset[int]:
    """Return the keys under which the index has these stems where they stand in a heading."""
    return frozenset(stem ^ _KEY_BITS for stem in stems)


def heading_frequencies(headings: Iterable[Collection[int]], title: Collection[int]) -> dict[int, int]:
    """Map the keys of some headings' stems to the frequency that their shortest heading gives them.

    Stems of a short `title` count as much as any heading, and those of a long one once if a heading has them.
    Otherwise the headings of "Security policy" would lift it above the page "Security".
    """
    sizes = {stem: len(stems) for stems in sorted(headings, key=len, reverse=True) for stem in stems}
    sizes |= dict.fromkeys(title, 1) if len(title) <= 2 else dict.fromkeys(sizes.keys() & title, 0)
    return {stem ^ _KEY_BITS: _FREQUENCIES.get(size, 1) for stem, size in sizes.items()}
