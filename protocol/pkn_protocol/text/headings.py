"""The headings of a Markdown text, as the local index counts them (SPEC, Search, Headings)."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator

HEADING_SHARE = 0.55
"""Weight of a word in a heading, which is added to its weight in the text."""
_KEY_BITS = 0x696969
"""An arbitrary mask that separates the stems of headings from the same stems in texts."""
_FREQUENCIES = {1: 8, 2: 3, 3: 2}
"""By the number of a heading's stems. A word says most about a section if it is the whole heading."""
_MOST_CHARS = 300
_FIELDS = re.compile(r"(---|\+\+\+)[ \t\r]*+\n.{0,8000}?\n\1", re.DOTALL)
# The renderer's rules would cost a newcomer a fifth more. These miss only headings within lists and quotes.
_MARKED_LINE = re.compile(
    r"\n(?:[ \t]*+(?:(?:[-*+]|\d{1,9}[.)]) ++)?(?P<fence>`{3,}+(?![^\n`]*+`)|~{3,}+)(?P<info>[^\n]*+)"
    r"| {0,3}+(?:#{1,6}+[ \t](?P<words>[^\n]*+)|(?:={2,}+|-{2,}+)[ \t\r]*+(?![^\n])))"
)
_UNDERLINED = re.compile(r" {0,3}+(?![-*+] |\d++[.)] |```|[-=*_]{3})[^\s#>|<~]")


def find_headings(text: str) -> Iterator[tuple[int, int, str]]:
    """Yield the start, the end and the words of each heading outside fenced code."""
    fields, fence = _FIELDS.match(text), ""
    for line in _MARKED_LINE.finditer(f"\n{text}", fields.end() if fields else 0):
        start, end, words = line.start(), line.end() - 1, line["words"]
        if fence:
            if (line["fence"] or "").startswith(fence) and not line["info"].strip():
                fence = ""
        elif line["fence"]:
            fence = line["fence"]
        elif words is not None:
            if len(words) <= _MOST_CHARS:
                yield start, end, words.strip()
        elif start and not (line[0].strip() == "=" * 7 and _is_in_conflict(text, start)):
            above = text.rfind("\n", 0, start - 1) + 1
            if (
                start - above <= _MOST_CHARS
                and _UNDERLINED.match(text, above)
                and text[above:start].strip("-= \t\r\n")
            ):
                yield above, end, text[above:start].strip()


def _is_in_conflict(text: str, place: int) -> bool:
    near = max(0, place - 10 * _MOST_CHARS)
    return text.rfind("<" * 7, near, place) > text.rfind(">" * 7, near, place)


def heading_keys(stems: Iterable[int]) -> frozenset[int]:
    """Return the keys under which the index has these stems where they stand in a heading."""
    return frozenset(stem ^ _KEY_BITS for stem in stems)


def heading_frequencies(headings: Iterable[Collection[int]], title: Collection[int]) -> dict[int, int]:
    """Map the keys of some headings' stems to the frequency that their shortest heading gives them.

    Stems of a long `title` count once, and those of a short one not again. Otherwise the headings of
    "Security policy" would lift it above the page "Security".
    """
    return {
        stem ^ _KEY_BITS: 1 if stem in title else _FREQUENCIES.get(len(stems), 1)
        for stems in sorted(headings, key=len, reverse=True)
        for stem in stems
        if stem not in title or len(title) > 2
    }
