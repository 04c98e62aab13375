"""Table of contents of a cleaned text."""

from __future__ import annotations

import html
import re
from itertools import islice
from typing import NamedTuple

_MOST_HEADINGS = 200
_LEVELS = 3
# Cleaning has written each tag in one way. A heading ends at the next one, which keeps the search linear.
_HEADING = re.compile(r'<h([1-6])\b[^<>]*? id="([^"<>]+)"[^<>]*>(.*?)(?=</?h[1-6])', re.DOTALL)
_NO_WORDS = re.compile(r"<[^<>]*>")


class Heading(NamedTuple):
    depth: int
    anchor: str
    words: str


def outline(cleaned: str | None) -> list[Heading]:
    """List the headings of the highest levels that a text uses; none unless there are several."""
    found = [
        (one[1], html.unescape(one[2]), words)
        for one in islice(_HEADING.finditer(str(cleaned or "")), _MOST_HEADINGS)
        if (words := html.unescape(_NO_WORDS.sub("", one[3])).strip())
    ]
    levels = sorted({level for level, _, _ in found})[:_LEVELS]
    headings = [Heading(levels.index(level), name, words) for level, name, words in found if level in levels]
    return headings if len(headings) > 1 else []
