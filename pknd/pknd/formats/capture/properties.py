"""Fields at the beginning of a text without front matter.

Logseq and Dataview write `key:: value`. Pelican and MultiMarkdown write a paragraph of `Key: value`. Notion
does so below the title.
"""

from __future__ import annotations

import re

from pknd.formats.capture.audience import AUDIENCE, names_readers
from pknd.formats.capture.fields import Field, folded, joined

_PROPERTY = re.compile(
    r"[ \t]*(?:[-*][ \t]+)?[*_]{0,3}+([^\W\d_][\w /.-]{0,40}?)[*_]{0,3}::"
    r"(?:[ \t]+([^\n]*?))?[ \t\r]*(?:\n|\Z)"
)
_PAIR = re.compile(r"([^\W\d][\w.-]*(?: [\w-]+){0,2}):(?:[ \t]+([^\n]*?))?[ \t\r]*(?:\n|\Z)")
# Blank lines, the title, and lines like a fence are passed over.
_BEFORE = re.compile(r"(?>[ \t\r]*\n|#[ \t][^\n]*(?:\n|\Z)|[-–—―−+=]{1,20}[ \t\r]*\n)*+")
# A paragraph is one of fields if it has one of these; others, such as `Note:`, stand in prose.
_KNOWN = frozenset(
    {"title", "date", "created", "createdtime", "creationdate", "tags", "tag", "keywords", "category"}
)
_MOST = 40


def leading_properties(text: str) -> tuple[list[Field], int]:
    """The fields that a text begins with, and where they end (0 where there are none)."""
    begin = _BEFORE.match(text)
    at = first = begin.end() if begin else 0
    entries: list[Field] = []
    for pattern in (_PROPERTY, _PAIR):
        while len(entries) < _MOST and (match := pattern.match(text, at)) is not None:
            entries.append(Field(folded(match[1]), match[2] or None, text.count("\n", 0, match.start()) + 1))
            at = match.end()
        if entries:
            break
    if not entries:
        return [], 0
    if pattern is _PAIR:
        # A paragraph of prose may begin like a field.
        if text[at : at + 1].strip() or not any(_is_known(entry.name) for entry in entries):
            return [], 0
        # `Audience: engineers` is prose; a line that names an audience is looked for by front_matter.
        entries = [entry for entry in entries if entry.name != AUDIENCE]
    return entries, at if at > first else 0


def _is_known(name: str) -> bool:
    return joined(name) in _KNOWN or names_readers(name)
