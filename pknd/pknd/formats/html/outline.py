"""Table of contents of a cleaned text."""

from __future__ import annotations

import re
from itertools import islice
from typing import NamedTuple

from markupsafe import Markup

from pknd.formats.capture.syntax.entities import unescape

_MAX_HEADINGS = 200
_LEVELS = 3
_MAX_HEADING_CHARS = 120
_ENTRY = Markup('<li data-depth="{}"><a href="#{}" dir="auto">{}</a></li>')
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
        (one[1], unescape(one[2]), words)
        for one in islice(_HEADING.finditer(str(cleaned or "")), _MAX_HEADINGS)
        if (words := unescape(_NO_WORDS.sub("", one[3])).strip())
    ]
    levels = sorted({level for level, _, _ in found})[:_LEVELS]
    headings = [Heading(levels.index(level), name, words) for level, name, words in found if level in levels]
    return headings if len(headings) > 1 else []


def contents(cleaned: str | None) -> Markup | None:
    """Write the outline of a text as a list of links."""
    entries = [
        _ENTRY.format(
            depth, anchor, words if len(words) <= _MAX_HEADING_CHARS else f"{words[:_MAX_HEADING_CHARS]}…"
        )
        for depth, anchor, words in outline(cleaned)
    ]
    return Markup("<ol>{}</ol>").format(Markup().join(entries)) if entries else None
