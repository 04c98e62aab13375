"""Extraction of titles, dates and text from audio, video and document files."""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace

from pkn_protocol.file_formats import UNREAD_SUFFIXES, document_format, suffix_of
from pkn_protocol.records.model import Record
from pkn_protocol.search.believed import document_of
from pkn_system import system
from pknd.formats.capture.captured import Captured
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.traces.changes import Read, reader_of
from pknd.formats.media.facts import Facts
from pknd.formats.media.reader import MediaReader, is_medium
from pknd.formats.missing_text import Problem
from pknd.storage.store.index.document_texts import DocumentText, put_text, read_later
from pknd.storage.store.records.recognised import recognised_in


@contextmanager
def opened(captured: Captured) -> Iterator[tuple[Read, int]]:
    """Open a file or text for reading. Yield a `read(offset, count)` function and the size in bytes."""
    if captured.path is None:
        data = captured.data or b""
        yield reader_of(data), len(data)
        return
    with open_regular(captured.path) as file:
        descriptor = file.fileno()
        yield lambda at, count: system.read_at(descriptor, count, at), os.fstat(descriptor).st_size


def described(captured: Captured, reader: MediaReader) -> Captured:
    """Fill in the title, date and text of a media file or document by parsing it."""
    if captured.text is not None or (captured.data is None and captured.path is None):
        return captured
    # This blocks for up to 25 seconds.
    facts = _facts(captured, reader)
    if facts is None:
        return captured
    return replace(
        captured,
        title=facts.title_of(captured.title)
        if facts.title and captured.title == captured.name
        else captured.title,
        dated=facts.dated if captured.dated is None else captured.dated,
        duration_ms=facts.duration_ms,
        text=facts.text or None,
        problem=facts.problem,
        warnings=tuple(dict.fromkeys((*captured.warnings, *facts.warnings))),
    )


def keep_text(db: sqlite3.Connection, rowid: int, record: Record, captured: Captured) -> None:
    """Store the text of a newly published document, such as a PDF, so that it can be searched.

    If the text has not been extracted yet, queue the document for extraction.
    """
    if document_of(record) is None:
        return
    has_file = captured.data is not None or captured.path is not None
    if has_file and captured.media_type != "text/plain" and (captured.text or captured.problem):
        put_text(db, rowid, DocumentText(captured.text or "", captured.problem))
        if recognised_in(db, record).parts:
            read_later(db, rowid)
    else:
        read_later(db, rowid)


def _facts(captured: Captured, reader: MediaReader) -> Facts | None:
    media_type = captured.media_type
    kind = document_format(media_type, captured.name)
    if kind is None and suffix_of(captured.name or "") in UNREAD_SUFFIXES:
        return Facts(problem=Problem.FORMAT)
    if kind is None and (not is_medium(media_type) or media_type.startswith("image/")):
        return None
    try:
        with opened(captured) as (read, size):
            return reader.facts(media_type, read, size) if kind is None else reader.document(kind, read, size)
    except OSError:
        # Signing reads the file next, and reports the error.
        return None
