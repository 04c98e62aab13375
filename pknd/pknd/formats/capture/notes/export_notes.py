"""Manifests (`.pkn-export.json`) that `pkn export` leaves in each of its folders.

A manifest maps files to items. It also has the metadata of files without front matter, such as pictures. An
import reads it, so that a private picture stays private.
"""

from __future__ import annotations

import errno
import json
import os
from collections.abc import Mapping
from dataclasses import field, replace
from pathlib import Path

from pkn_protocol.caches import word_cache
from pkn_protocol.control.codec import BadShape, from_json, to_json
from pkn_protocol.values import value_class
from pknd.formats.capture.notes.stated_tags import cleaned
from pknd.formats.capture.parsed_content import ItemKind, ParsedContent

NOTE_NAME = ".pkn-export.json"
MAX_MANIFEST_BYTES = 256 * 1024 * 1024
"""Limit on a manifest's size, enough for a million files."""


@value_class
class NotedFields:
    """Metadata of an exported file that cannot hold front matter, such as a picture."""

    title: str
    kind: str
    audience: str
    tags: tuple[str, ...] = ()
    lang: str | None = None
    date: int | None = None  # ms since 1970
    url: str | None = None


@value_class
class NotedFile:
    """Entry for one file in the manifest that `pkn export` writes."""

    item: str
    digest: str  # SHA-256 of the file, in hex.
    fields: NotedFields | None = None
    version: str | None = None
    author: str | None = None
    expires: int | None = None
    aside: bool = False  # The file was renamed because another took its path.
    private: bool = False  # It has text that only this machine stores.
    original: bool = False  # The user imported this very file.


@value_class
class ExportNote:
    """Manifest (`.pkn-export.json`) that lists the files that `pkn export` wrote into one folder."""

    files: Mapping[str, NotedFile] = field(default_factory=dict)
    folders: tuple[str, ...] = ()  # set only for the top folder


_DAMAGED = ExportNote()


def read_note(folder: Path) -> ExportNote:
    """Read a folder's export manifest. Return an empty one if it is missing or unreadable. Blocking."""
    try:
        return _read_strictly(folder / NOTE_NAME)
    except OSError:
        return ExportNote()


def _read_strictly(path: Path) -> ExportNote:
    about = path.stat()
    if (note := _read(path, about.st_mtime_ns, about.st_size)) is _DAMAGED:
        raise OSError(errno.EIO, "it is damaged", path)
    return note


@word_cache(maxsize=4)
def _read(path: Path, mtime_ns: int, size: int) -> ExportNote:
    return _DAMAGED if size > MAX_MANIFEST_BYTES else parse_note(path.read_bytes())


def parse_note(data: bytes) -> ExportNote:
    try:
        return from_json(ExportNote, json.loads(data))
    except (ValueError, RecursionError, BadShape):
        return _DAMAGED


def note_text(note: ExportNote) -> str:
    """Serialize an export manifest as JSON, with one line for each file so that it diffs well."""
    files = ",\n".join(
        f" {json.dumps(name)}: {json.dumps(to_json(one, defaults=False))}"
        for name, one in sorted(note.files.items())
    )
    return f'{{"folders": {json.dumps(sorted(note.folders))},\n"files": {{\n{files}\n}}}}\n'


def with_noted_fields(parsed: ParsedContent, path: Path) -> ParsedContent:
    """Restore the metadata that `pkn export` saved for a file in `.pkn-export.json`. Blocking.

    Raises:
        OSError: the manifest is unreadable, and the file itself names no readers.
    """
    # Few folders have a note, and pathlib takes five times as long to tell.
    if not os.access(str(path).removesuffix(path.name) + NOTE_NAME, os.F_OK):
        return parsed
    note = read_note(path.parent) if parsed.audience else _read_strictly(path.with_name(NOTE_NAME))
    noted = note.files.get(os.fsencode(path.name).decode("utf-8", "replace"))
    if noted is None or (said := noted.fields) is None:
        return parsed
    if parsed.audience is None and said.audience not in ("public", "trusted", "private"):
        parsed = replace(parsed, audience="private", circle=said.audience)
    return replace(
        with_fields(parsed, said),
        audience=parsed.audience or said.audience,  # The file's own audience wins.
        audience_reason=parsed.audience_reason or f"it was exported as {said.audience}",
    )


def with_fields(parsed: ParsedContent, said: NotedFields) -> ParsedContent:
    """Give a file its exported fields, except for the audience."""
    return replace(
        parsed,
        kind=ItemKind(said.kind) if said.kind in frozenset(ItemKind) else parsed.kind,
        title=said.title,
        stated_title=said.title,
        tags=cleaned(said.tags)[0],
        lang=said.lang,
        dated=said.date,
        url=said.url,
    )
