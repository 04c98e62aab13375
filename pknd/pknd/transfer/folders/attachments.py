"""Pictures and attachments of notes that are still being written."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable
from pathlib import Path

from pkn_protocol.file_formats import NOTE_SUFFIXES
from pknd.formats.capture.files.regular_files import open_regular

_MAX_READ_BYTES = 1024 * 1024
_ATTACHABLE_TEXT_SUFFIXES = (".txt", ".html", ".htm")
_ALPHANUMERIC_RUN = re.compile(rb"[a-z0-9]+")
"""Matches a run of letters and digits in a file name.

Every link to the file spells these characters the same way, whereas others may be escaped or encoded.
"""


def is_note(path: str) -> bool:
    """Tell whether a file is a note, and so may embed other files."""
    return path.lower().endswith(NOTE_SUFFIXES)


def find_waiting_attachments(files: Iterable[str], waiting: Iterable[str]) -> set[str]:
    """Find those of `files` that may be embedded in a note whose publication is still `waiting`. Blocking.

    Such files are published together with the note, since the note decides who may see them. In doubt, a file
    counts as embedded.
    """
    candidates = {
        path for path in files if not is_note(path) or path.lower().endswith(_ATTACHABLE_TEXT_SUFFIXES)
    }
    notes = list(filter(is_note, waiting))
    attachments = set[str]()
    while notes and candidates:
        text = _read_lowercase(note := notes.pop())
        referenced_paths = {
            path for path in candidates if _may_refer_to(text, path) and not _are_plain_texts(note, path)
        }
        candidates -= referenced_paths
        attachments |= referenced_paths
        notes += filter(is_note, referenced_paths)
    return attachments


def _are_plain_texts(*paths: str) -> bool:
    """Tell whether all paths are `.txt` files.

    A `.txt` file that another `.txt` file mentions is a separate note, not an attachment.
    """
    return all(path.lower().endswith(".txt") for path in paths)


def _may_refer_to(text: bytes, path: str) -> bool:
    stem = os.fsencode(Path(path).stem.lower())
    longest_name_word = max(_ALPHANUMERIC_RUN.findall(stem), key=len, default=b"")
    # A note is empty for a moment while an editor saves it.
    return not text or longest_name_word in text or b"\0" in text


def _read_lowercase(path: str) -> bytes:
    try:
        with open_regular(path) as file:
            return file.read(_MAX_READ_BYTES).lower()
    except OSError:
        return b""
