"""Manifests (`.pkn-export.json`) that `pkn export` leaves in each of its folders.

A manifest maps files to items. It also has the metadata of files without front matter, such as pictures. An
import reads it, so that a private picture stays private.
"""

import errno
import json
import os
from collections.abc import Mapping
from dataclasses import field, replace
from pathlib import Path

from pkn_protocol.caches import word_cache
from pkn_protocol.control.codec import BadShape, from_json, to_json
from pkn_protocol.control.kinds import Kind
from pkn_protocol.values import value_class
from pkn_system import presence
from pknd.formats.capture.notes.stated_tags import validate_tags
from pknd.formats.capture.parsed_content import ParsedContent

MANIFEST_NAME = ".pkn-export.json"
UNFINISHED_MARK = ".pkn-export.unfinished"
"""An empty file that lies in an export's top folder until all manifests are written."""
MAX_MANIFEST_BYTES = 256 * 1024 * 1024
"""Limit on a manifest's size, enough for a million files."""


@value_class
class ExportedFields:
    """Metadata of an exported file that cannot hold front matter, such as a picture."""

    title: str
    kind: str
    audience: str
    tags: tuple[str, ...] = ()
    lang: str | None = None
    date: int | None = None  # ms since 1970
    url: str | None = None


@value_class
class ManifestEntry:
    """Entry for one file in the manifest that `pkn export` writes."""

    item: str
    digest: str  # SHA-256 of the file, in hex.
    fields: ExportedFields | None = None
    version: str | None = None
    author: str | None = None
    expires: int | None = None
    aside: bool = False  # Another file is its item's main file, and may have taken its path.
    private: bool = False  # It has text that only this machine stores.
    original: bool = False  # The user imported this very file.
    merged: tuple[str, ...] = ()  # The versions whose texts the file has, besides that of `version`.
    content: str | None = None  # Beside a feed: the id of the content, whose file keeps its name.
    unverified: bool = False  # It is not certain that pkn wrote it, so a last copy is kept when it goes.
    created: bool = False  # pkn created it. Releases up to 0.12 also listed the files that they found.
    foreign: bool = False  # It was there before with the same bytes, so it is never replaced or removed.


@value_class
class ExportManifest:
    """Manifest (`.pkn-export.json`) that lists the files that `pkn export` wrote into one folder."""

    files: Mapping[str, ManifestEntry] = field(default_factory=dict)
    folders: tuple[str, ...] = ()  # set only for the top folder
    """Subfolders of the export. Only the manifest in the top folder lists them."""
    exporter: str | None = None
    """The key of the person who exported. Releases up to 0.8 noted none."""


def read_manifest(folder: Path) -> ExportManifest:
    """Read a folder's export manifest. Return an empty one if it is missing or unreadable. Blocking."""
    try:
        return _read_manifest_or_raise(folder / MANIFEST_NAME)
    except OSError:
        return ExportManifest()


def _read_manifest_or_raise(path: Path) -> ExportManifest:
    file_stat = path.stat()
    if (manifest := _read_cached_manifest(path, file_stat.st_mtime_ns, file_stat.st_size)) is None:
        raise OSError(errno.EIO, "it is damaged", path)
    return manifest


@word_cache(maxsize=4)
def _read_cached_manifest(path: Path, mtime_ns: int, size: int) -> ExportManifest | None:
    return None if size > MAX_MANIFEST_BYTES else parse_manifest(path.read_bytes())


def parse_manifest(data: bytes) -> ExportManifest | None:
    """Parse the JSON of an export manifest. Return None if it is damaged."""
    try:
        return from_json(ExportManifest, json.loads(data))
    except ValueError, RecursionError, BadShape:
        return None


def is_safe_subfolder(folder: str) -> bool:
    """Tell whether a folder name from a manifest stays below the root. Manifests are not trusted."""
    parts = folder.split("/")
    return bool(folder) and "\0" not in folder and not {"", ".", ".."}.intersection(parts)


def serialise_manifest(manifest: ExportManifest) -> str:
    """Serialize an export manifest as JSON, with one line for each file so that it diffs well."""
    files = ",\n".join(
        f" {json.dumps(name)}: {json.dumps(to_json(entry, defaults=False))}"
        for name, entry in sorted(manifest.files.items())
    )
    head = f'"exporter": {json.dumps(manifest.exporter)}, "folders": {json.dumps(sorted(manifest.folders))}'
    return f'{{{head},\n"files": {{\n{files}\n}}}}\n'


def apply_manifest(parsed: ParsedContent, path: Path) -> ParsedContent:
    """Restore the metadata that `pkn export` saved for a file in `.pkn-export.json`. Blocking.

    Raises:
        OSError: the manifest is unreadable, and the file itself does not say who may read it.
    """
    # Few folders have a manifest, and a text is quicker to look up than a path.
    if not presence.exists(str(path).removesuffix(path.name) + MANIFEST_NAME):
        return parsed
    manifest = (
        read_manifest(path.parent)
        if parsed.audience
        else _read_manifest_or_raise(path.with_name(MANIFEST_NAME))
    )
    entry = manifest.files.get(os.fsencode(path.name).decode("utf-8", "replace"))
    if entry is None or (fields := entry.fields) is None:
        return parsed
    if parsed.audience is None and fields.audience not in ("public", "trusted", "private"):
        parsed = replace(parsed, audience="private", circle=fields.audience)
    return replace(
        with_exported_fields(parsed, fields),
        audience=parsed.audience or fields.audience,  # The file's own audience wins.
        audience_reason=parsed.audience_reason or f"it was exported as {fields.audience}",
    )


def with_exported_fields(parsed: ParsedContent, fields: ExportedFields) -> ParsedContent:
    """Return a copy of a parsed file with the metadata from an export manifest. The audience is unchanged."""
    return replace(
        parsed,
        kind=Kind(fields.kind) if fields.kind in frozenset(Kind) else parsed.kind,
        is_kind_given=True,
        title=fields.title,
        stated_title=fields.title,
        tags=validate_tags(fields.tags)[0],
        lang=fields.lang,
        dated=fields.date,
        url=fields.url,
    )
