"""Import of zip archives of notes: an Obsidian vault, or any folder of Markdown or Org files."""

from __future__ import annotations

import re
import zipfile
from collections.abc import Generator, Sequence
from pathlib import Path, PurePosixPath

from pkn_protocol.file_formats import DOCUMENT_BY_SUFFIX, UNREAD_SUFFIXES, note_suffixes
from pknd.formats.capture.exports.conversion import ConversionOutput, file_name, key_of
from pknd.formats.capture.exports.zips import (
    copy_entry,
    is_file,
    is_visible,
    open_zip,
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
_WANTED_HIDDEN = (
    *(
        ".gitignore",
        ".pknignore",
        ".gitbook.yaml",
        ".pages",
        ".nav.yml",
        ".order",
        ".gitbook",
        ".attachments",
    ),
)
_COPIES = re.compile(r"[\s_-]*(?:\(\d{1,3}\)|\d{4}-?\d\d-?\d\d.*)$")


def is_notes(names: Sequence[str]) -> bool:
    """Tell whether a zip with these entry names holds notes, rather than code or data with a README."""
    files = [PurePosixPath(name.lower()) for name in names if is_visible(name) and not name.endswith("/")]
    notes = [one for one in files if one.suffix in _NOTES]
    others = sum(one.suffix not in _BESIDE_NOTES for one in files)
    return bool(notes) and sum(one.stem != "readme" for one in notes) >= others


def convert_vault(path: Path, out: ConversionOutput, *, is_known: bool = False) -> Generator[int, None, None]:
    """Extract the files of a zip of notes unchanged. Yield the count of notes so far.

    Data files stay private, unless the program that wrote them `is_known`.
    """
    with open_zip(path, out.name) as archive:
        entries = visible_files(archive)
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
        _write_hidden_files(archive, out, min(tops) if is_wrapped else None)


def _write_hidden_files(archive: zipfile.ZipFile, out: ConversionOutput, top: str | None) -> None:
    """Extract the few hidden files that an import needs, such as `.gitignore` and hidden picture folders.

    `top` is the folder that wraps all of the zip's content, if any. It is removed from the paths.
    """
    for entry in archive.infolist():
        parts = entry.filename.split("/")
        if not is_file(entry) or is_visible(entry.filename) or (top is not None and parts.pop(0) != top):
            continue
        if parts and all(one in _WANTED_HIDDEN or is_visible(one) for one in parts):
            place = "/".join(
                filter(None, (one if one in _WANTED_HIDDEN else file_name(one) for one in parts))
            )
            # Some file systems take two spellings for one name.
            if not (out.folder / place).exists():
                with out.create(place, key_of(out.family or "", place)) as file:
                    copy_entry(archive, entry, file, out)
