"""Import of zip archives of notes: an Obsidian vault, or any folder of Markdown or Org files."""

from __future__ import annotations

import re
import zipfile
from collections.abc import Generator, Sequence
from pathlib import Path, PurePosixPath

from pkn_protocol.file_formats import DOCUMENT_BY_SUFFIX, UNREAD_SUFFIXES, note_suffixes
from pknd.formats.capture.exports.unfolding import Unfolding, file_name, key_of
from pknd.formats.capture.exports.zips import (
    copy_entry,
    is_file,
    is_visible,
    open_zip,
    read_entry,
    visible_files,
)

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
_DATA = (".json", ".xml", ".yml", ".yaml", ".toml", ".edn", ".ini", ".db", ".sqlite")
_IGNORE_FILES = (".gitignore", ".pknignore")
_COPIES = re.compile(r"[\s_-]*(?:\(\d{1,3}\)|\d{4}-?\d\d-?\d\d.*)$")


def is_vault(names: Sequence[str]) -> bool:
    """Tell whether a zip with these entry names is an Obsidian vault."""
    return any("/.obsidian/" in f"/{name}" for name in names)


def is_notes(names: Sequence[str]) -> bool:
    """Tell whether a zip with these entry names holds notes, rather than code or data with a README."""
    files = [PurePosixPath(name.lower()) for name in names if is_visible(name) and not name.endswith("/")]
    notes = [one for one in files if one.suffix in _NOTES]
    others = sum(one.suffix not in _BESIDE_NOTES for one in files)
    return bool(notes) and sum(one.stem != "readme" for one in notes) >= others


def unfold_vault(path: Path, out: Unfolding) -> Generator[int, None, None]:
    """Extract the files of a zip of notes unchanged. Yield the count of notes so far."""
    with open_zip(path, out.name) as archive:
        entries, is_known = visible_files(archive), is_vault(archive.namelist())
        tops = {one.filename.partition("/")[0] for one in entries}
        is_wrapped = len(tops) == 1 and all("/" in one.filename for one in entries)
        out.family = min(tops) if is_wrapped else _COPIES.sub("", path.stem)
        for entry in entries:
            *folders, last = PurePosixPath(entry.filename).parts[is_wrapped:]
            place = out.place(folders, PurePosixPath(last).stem, PurePosixPath(last).suffix)
            # The name as it is stored, so that a key does not depend on how names are decoded.
            stored = entry.orig_filename
            key = key_of(*stored.split("/", 1)) if is_wrapped else key_of(_COPIES.sub("", path.stem), stored)
            with out.create(place, key) as file:
                copy_entry(archive, entry, file, out)
            if last.lower().endswith(_NOTES):
                out.notes += 1
                yield out.notes
            elif not is_known and last.lower().endswith(_DATA):
                out.unread.add(place)
        _write_ignore_files(archive, out, is_wrapped=is_wrapped)


def _write_ignore_files(archive: zipfile.ZipFile, out: Unfolding, *, is_wrapped: bool) -> None:
    """Extract `.gitignore` and `.pknignore` files, so that the import obeys them."""
    for entry in archive.infolist():
        folder, _, name = entry.filename.rpartition("/")
        if name in _IGNORE_FILES and is_file(entry) and is_visible(folder):
            place = "/".join((*filter(None, map(file_name, folder.split("/")[is_wrapped:])), name))
            if place not in out.keys:
                out.write(place, key_of(place), read_entry(archive, entry, out.name))
