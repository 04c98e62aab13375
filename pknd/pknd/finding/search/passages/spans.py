"""The text around a passage, for one that lies beyond what the view of its item shows."""

from __future__ import annotations

import sqlite3

from pkn_protocol.control.query import SpanOptions, SpanText
from pkn_protocol.file_formats import PAGE_BREAK
from pknd.finding.search.matching.texts import ItemTextReader, load_full_text
from pknd.library.references import find_item
from pknd.storage.store.contents.files import BlockFiles

_CHARS_BEFORE = 400
"""Little enough for the passage to be on the first screen."""
_CHARS_FROM_START = 20_000


def read_span(db: sqlite3.Connection, files: BlockFiles, ref: str, span: SpanOptions) -> SpanText:
    """Read the searched text of an item at a position. Raises DomainError for an unknown item."""
    prefix = ItemTextReader(files).read_text(db, find_item(db, ref))
    text = load_full_text(db, prefix or "").replace(PAGE_BREAK, "")
    if span.start >= len(text):
        return SpanText()
    earliest = max(0, span.start - _CHARS_BEFORE)
    first = earliest and max(earliest, text.find(" ", earliest, span.start) + 1)
    latest = span.start + _CHARS_FROM_START
    last = text.find("\n", latest, latest + _CHARS_FROM_START) + 1 or latest
    end = min(max(span.start, span.end), last)
    return SpanText(text[first : span.start], text[span.start : end], text[end:last], last < len(text))
