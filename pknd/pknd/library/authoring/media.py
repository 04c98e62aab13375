"""Titles and texts that recordings, films and PDFs have in themselves."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace

from pknd.formats.capture.captured import Captured
from pknd.formats.capture.changes import Read, reader_of
from pknd.formats.media.reader import MediaReader, is_medium


@contextmanager
def opened(captured: Captured) -> Iterator[tuple[Read, int]]:
    """Open the content of a captured file: a function that reads parts of it, and its size."""
    if captured.path is None:
        data = captured.data or b""
        yield reader_of(data), len(data)
        return
    with captured.path.open("rb") as file:
        descriptor = file.fileno()
        yield lambda at, count: os.pread(descriptor, count, at), os.fstat(descriptor).st_size


def described(captured: Captured, reader: MediaReader) -> Captured:
    """Add the title and the text that a file has in itself; blocking, up to 25 seconds. A file that cannot be
    read is called by its name, and keeps its bytes."""
    media_type = captured.media_type
    if captured.text is not None or not is_medium(media_type) or media_type.startswith("image/"):
        return captured
    try:
        with opened(captured) as (read, size):
            facts = reader.facts(media_type, read, size)
    except OSError:
        return captured
    if facts is None:
        return captured
    title = facts.title if facts.title and captured.title == captured.name else captured.title
    return replace(captured, title=title, text=facts.text or None)
