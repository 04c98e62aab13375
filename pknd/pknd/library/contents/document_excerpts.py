"""Excerpts of office files, built from locally extracted text.

The signed excerpts from earlier pkn releases may contain hidden parts of the document.
"""

from __future__ import annotations

import sqlite3

from pkn_protocol.file_formats import LAID_OUT
from pkn_protocol.records import limits
from pkn_protocol.records.model import Item
from pkn_protocol.search.believed import document_of
from pknd.formats.capture.syntax.excerpts import clipped, excerpt_of
from pknd.formats.media.facts import Facts, Problem
from pknd.storage.store.index.document_texts import document_text
from pknd.storage.store.records.lookup import Held

_READ_BYTES = 8192
_NO_TEXT = Facts(problem=Problem.EMPTY).missing_text


def excerpt_here(db: sqlite3.Connection, held: Held) -> str:
    """Return an item's excerpt: from an office file's extracted text if available, else from the record."""
    if not isinstance(item := held.record.body, Item):
        return ""
    if (kind := document_of(held.record)) is not None and kind.suffixes[0] in LAID_OUT:
        found = document_text(db, held.rowid, most=_READ_BYTES)
        if found is not None and (found.text or found.problem == _NO_TEXT):
            return clipped(excerpt_of(found.text, item.title), limits.EXCERPT_BYTES)
    return item.excerpt
