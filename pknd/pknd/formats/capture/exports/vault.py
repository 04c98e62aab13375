"""Zip archives of notes: a vault of Obsidian, or any folder of notes in Markdown or Org."""

from __future__ import annotations

import re
from collections.abc import Generator, Sequence
from pathlib import Path, PurePosixPath

from pkn_protocol.file_formats import DOCUMENT_BY_SUFFIX, UNREAD_SUFFIXES, note_suffixes
from pknd.formats.capture.exports.unfolding import Unfolding, key_of
from pknd.formats.capture.exports.zips import copy_entry, is_file, open_zip

_NOTES = note_suffixes("markdown", "org")
_BESIDE_NOTES = frozenset(
    {
        *(*_NOTES, ".txt", ".canvas", ".excalidraw", ".base", ".csv", ".html"),
        *(".png", ".jpg", ".jpeg", ".gif", ".webp", ".svg", ".heic", ".avif", ".bmp", ".tif", ".tiff"),
        *(".mp3", ".m4a", ".wav", ".ogg", ".flac", ".mp4", ".mov", ".webm", ".mkv", ".3gp"),
        *DOCUMENT_BY_SUFFIX,
        *UNREAD_SUFFIXES,
    }
)
_COPIES = re.compile(r"[\s_-]*(?:\(\d{1,3}\)|\d{4}-?\d\d-?\d\d.*)$")


def is_vault(names: Sequence[str]) -> bool:
    """Whether a zip with these entries is a vault of Obsidian."""
    return any("/.obsidian/" in f"/{name}" for name in names)


def is_notes(names: Sequence[str]) -> bool:
    """Whether a zip with these entries has notes and what goes with them, and no program or data."""
    seen = [PurePosixPath(name) for name in names if _is_seen(name) and not name.endswith("/")]
    return any(name.suffix.lower() in _NOTES for name in seen) and all(
        name.suffix.lower() in _BESIDE_NOTES for name in seen
    )


def unfold_vault(path: Path, out: Unfolding) -> Generator[int, None, None]:
    """Write out the files of an archive as they are; yields how many notes there are so far."""
    with open_zip(path, out.name) as archive:
        entries = [one for one in archive.infolist() if is_file(one) and _is_seen(one.filename)]
        tops = {one.filename.partition("/")[0] for one in entries}
        is_wrapped = len(tops) == 1 and all("/" in one.filename for one in entries)
        vault = tops.pop() if is_wrapped else _COPIES.sub("", path.stem)
        for entry in entries:
            name = entry.filename.partition("/")[2] if is_wrapped else entry.filename
            *folders, last = PurePosixPath(name).parts
            place = out.place(folders, PurePosixPath(last).stem, PurePosixPath(last).suffix)
            with out.create(place, key_of(vault, name)) as file:
                copy_entry(archive, entry, file, out)
            if name.lower().endswith(_NOTES):
                out.notes += 1
                yield out.notes


def _is_seen(name: str) -> bool:
    return not any(part.startswith((".", "__MACOSX")) for part in PurePosixPath(name).parts)
