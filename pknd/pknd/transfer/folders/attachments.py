"""Pictures and attachments of notes that are still being written."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable
from pathlib import Path

from pkn_protocol.file_formats import NOTE_SUFFIXES
from pknd.formats.capture.files.regular_files import open_regular

_READ_BYTES = 1024 * 1024
_ATTACHED_TEXTS = (".txt", ".html", ".htm")
_PLAIN = re.compile(rb"[a-z0-9]+")
"""A link may write all other characters in another way."""


def is_note(path: str) -> bool:
    """Tell whether a file may show others."""
    return path.lower().endswith(NOTE_SUFFIXES)


def shown_by_waiting(files: Iterable[str], waiting: Iterable[str]) -> set[str]:
    """Find those of some files that a waiting note may show; blocking.

    They go out together with it, since the note decides who may see them. A doubtful one counts as shown.
    """
    free = {path for path in files if not is_note(path) or path.lower().endswith(_ATTACHED_TEXTS)}
    notes, held = list(filter(is_note, waiting)), set[str]()
    while notes and free:
        text = _text(note := notes.pop())
        shown = {path for path in free if _may_name(text, path) and not _are_plain(note, path)}
        free -= shown
        held |= shown
        notes += filter(is_note, shown)
    return held


def _are_plain(*paths: str) -> bool:
    """A plain text that another one names is a note of its own."""
    return all(path.lower().endswith(".txt") for path in paths)


def _may_name(text: bytes, path: str) -> bool:
    stem = os.fsencode(Path(path).stem.lower())
    longest = max(_PLAIN.findall(stem), key=len, default=b"")
    # A note is empty for a moment while an editor saves it.
    return not text or longest in text or b"\0" in text


def _text(path: str) -> bytes:
    try:
        with open_regular(path) as file:
            return file.read(_READ_BYTES).lower()
    except OSError:
        return b""
