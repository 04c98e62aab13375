"""Matching of files to the items published from them, and digests that tell whether a file has changed."""

import os
import sqlite3
from collections.abc import Collection, Iterable
from dataclasses import replace
from hashlib import blake2b, file_digest
from itertools import takewhile
from operator import eq
from pathlib import Path

from pkn_protocol.control.kinds import Kind
from pkn_protocol.file_formats import OLD_WORKBOOK, ONCE_PLAIN_TEXT
from pkn_protocol.pages.history import mergeable_type
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item, Record
from pkn_system import presence
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.files.regular_files import open_regular
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.social.trust.own_circles import PUBLIC
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.records.items.audience_changes import first_stored_version, replacement_of
from pknd.storage.store.records.items.places import refilings
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.sources.canonical_paths import (
    ZIPPED_FOLDERS,
    are_distinct_entries,
    canonical_path,
    is_export_entry,
)
from pknd.storage.store.sources.gone_files import gone_from
from pknd.storage.store.sources.source_files import (
    Source,
    SourceFile,
    is_published_from_file,
    path_of,
    paths_of,
    retracted_sources,
    source_at,
    sources_with_content,
    sources_with_digest,
)

LOCATION_LEAK_DIGEST = b"place"
"""A fake digest that makes a picture count as changed, so that it is published again.

It is stored for pictures that an earlier release of pkn shared together with the place where they were taken.
"""
MERGED_BOOKMARK_DIGEST = b"bookmark"
"""A fake digest that marks an existing bookmark, when an import adds tags or a note to that bookmark."""
_DIGEST_BYTES = 16
_SHORT_DIGEST_BYTES = 8
_MIN_DISTINCTIVE_BYTES = 64
"""Size in bytes below which two files may have the same content by chance."""
_MAX_BLANK_BYTES = 16
"""An editor may leave a line's end or two in a file whose text was deleted."""


def snapshot_file(path: Path, parsed: ParsedContent, names: Iterable[str] = ()) -> SourceFile:
    """Record a file's path and hashes, to recognise it later. Raises OSError if the file is missing."""
    front_matter = digest_of_content("\n".join(parsed.front_matter.splitlines()).encode())
    content = _content_digest(path, parsed) if parsed.file_digests is None else parsed.file_digests[1]
    return SourceFile(
        path,
        digest_of_file(path, parsed),
        content,
        tuple(names),
        front_matter,
        properties=parsed.properties,
        says_public=parsed.audience == PUBLIC,
    )


def find_source(
    db: sqlite3.Connection, file: SourceFile, matched_paths: Collection[Path] = frozenset()
) -> Source | None:
    """Find the item that was published from a file. The file may have moved since."""
    known_source = source_at(db, file.path) or _find_republished_source(db, file)
    return find_moved_source(db, file, matched_paths) if known_source is None else known_source


def is_emptied(db: sqlite3.Connection, path: Path, stored_path: Path | None = None) -> bool:
    """Tell whether a file is blank, although an item was published from another content at its path.

    A zip's entry is known by a `stored_path`.
    """
    try:
        if path.stat().st_size > _MAX_BLANK_BYTES:
            return False
        with open_regular(path) as file:
            data = file.read(_MAX_BLANK_BYTES)
    except OSError:
        return False  # Its import reports that.
    if data.strip():
        return False
    if (source := source_at(db, stored_path or path)) is None:
        return bool(gone_from(db, stored_path or path))
    return source.file.content not in (b"", digest_of_content(data))


def find_moved_source(
    db: sqlite3.Connection, file: SourceFile, matched_paths: Collection[Path]
) -> Source | None:
    """Find the item of a moved file by its content. Skip `matched_paths`, which other files have claimed."""
    same_digest_sources = [
        source
        for source in sources_with_digest(db, file.digest)
        if may_have_moved(source, file.path, matched_paths)
    ]
    if same_digest_sources:
        return max(same_digest_sources, key=lambda source: common_tail_length(source.path, file.path))
    # Entries of exports have ids, and two of them may have one text. Only files in a zip can be renamed.
    if not file.content or (is_export_entry(file.path) and file.path.parent not in ZIPPED_FOLDERS):
        return None
    same_content_sources = [
        source
        for source in sources_with_content(db, file.content)
        if may_have_moved(source, file.path, matched_paths)
    ]
    same_name = [source for source in same_content_sources if source.path.name == file.path.name]
    if same_name or not is_distinctive(file.content):
        return max(same_name, key=lambda source: common_tail_length(source.path, file.path), default=None)
    # If several files had this content, there is no way to tell which one this was.
    return same_content_sources[0] if len(same_content_sources) == 1 else None


def _find_republished_source(db: sqlite3.Connection, file: SourceFile) -> Source | None:
    """Find a file's new item after another machine republished the file for different readers."""
    for old_source in retracted_sources(db, file):
        if (new_item := replacement_of(db, old_source.item)) is not None and path_of(db, new_item) is None:
            return Source(old_source.file, new_item, first_stored_version(db, new_item))
    return None


def may_have_moved(source: Source, path: Path, matched_paths: Collection[Path]) -> bool:
    """Tell whether the file that was published as `source` may have moved to `path`.

    The answer is False if the file's old path is in `matched_paths`, which other files have claimed,
    or if the file is known to be gone.
    """
    if source.gone or source.path in matched_paths:
        return False
    if is_export_entry(source.path) != is_export_entry(path):
        return False
    if are_distinct_entries(source.path, path):
        return False
    return presence.is_surely_gone(source.path) or canonical_path(source.path) == path


def common_tail_length(left: Path, right: Path) -> int:
    """Count the trailing parts that two paths have in common."""
    return sum(takewhile(bool, map(eq, reversed(left.parts), reversed(right.parts), strict=False)))


def find_source_path(db: sqlite3.Connection, item: Cid) -> Path | None:
    """Find the existing file that an item is published from, if there is one."""
    # After a rename, the file's earlier paths no longer exist.
    return next((path for path in paths_of(db, {item})[item] if os.path.lexists(path)), None)


def is_edited_since_file(db: sqlite3.Connection, version: Record) -> bool:
    """Tell whether a version says something else than the one from its file. Other tags do not count."""
    return not any(
        is_published_from_file(db, version.item_id, old.record.id) for old in refilings(db, version.id)
    )


def warn_of_source_file(db: sqlite3.Connection, version: Record, edit_path: str | None) -> tuple[str, ...]:
    """Tell the user that the edit `version` does not change the file that its item comes from."""
    path = find_source_path(db, version.item_id)
    # An edit that was read from the item's own file (`edit_path`) needs no message.
    if path is None or (edit_path is not None and canonical_path(Path(edit_path)) == path):
        return ()
    later = "; its later changes are merged with this edit" if mergeable_type(version) else ""
    return (f"{format_path(path)} stays as it is{later}",)


def is_content_stored(db: sqlite3.Connection, version: StoredRecord) -> bool:
    """Tell whether the content of a version is completely stored on this machine."""
    item = version.record.body
    return not isinstance(item, Item) or item.payload is None or is_complete(db, version.rowid)


def digest_of_file(path: Path, parsed: ParsedContent) -> bytes:
    """Hash a file's metadata and content, to detect later changes."""
    if parsed.file_digests is not None:
        return parsed.file_digests[0]
    digest = blake2b(digest_size=_DIGEST_BYTES)
    if parsed.media_type in ONCE_PLAIN_TEXT:
        # Hash it as earlier releases did, so that a retracted mail does not count as a changed file.
        parsed = replace(parsed, kind=Kind.NOTE, media_type="text/plain")
    elif parsed.media_type == OLD_WORKBOOK:
        # Likewise, so that it gets no new version for its type.
        parsed = replace(parsed, media_type="application/excel")
    # Homes have stored digests of exactly this text, so it must not follow the names of classes.
    kind = f"<ItemKind.{parsed.kind.name}: {parsed.kind.value!r}>"
    fields = (parsed.title, parsed.media_type, parsed.tags, parsed.lang, parsed.dated, parsed.url)
    digest.update(f"({kind}, {', '.join(map(repr, fields))})".encode())
    if parsed.data is not None:
        digest.update(parsed.data)
    elif parsed.path is not None and parsed.is_temporary:
        digest.update(_hash_file(parsed.path))
    elif parsed.path is not None:  # Size and time spare the reading of a large file.
        stat = path.stat()
        digest.update(_encode_stat(stat.st_size, stat.st_mtime_ns))
    return digest.digest()


def digest_of_content(data: bytes) -> bytes:
    """Hash a file's content, to recognise the file after it has moved."""
    # Tiny files may be equal by chance. Their shorter hash tells callers to compare names too.
    size = _DIGEST_BYTES if len(data) >= _MIN_DISTINCTIVE_BYTES else _SHORT_DIGEST_BYTES
    return blake2b(data, digest_size=size).digest() if data else b""


def is_distinctive(digest: bytes) -> bool:
    """Tell whether a content digest is enough to identify a file.

    This is so if the hashed content was too long for two files to have it by chance.
    """
    return len(digest) == _DIGEST_BYTES


def digest_of_stat(size: int, mtime_ns: int) -> bytes:
    """Hash a file's size and mtime. This stands in for the content hash of a large file."""
    return blake2b(_encode_stat(size, mtime_ns), digest_size=_DIGEST_BYTES).digest()


def _content_digest(path: Path, parsed: ParsedContent) -> bytes:
    if parsed.data is not None:
        return digest_of_content(parsed.data)
    if parsed.path is None:
        return b""
    if parsed.is_temporary:
        return _hash_file(parsed.path)
    stat = path.stat()
    return digest_of_stat(stat.st_size, stat.st_mtime_ns)


def _hash_file(path: Path) -> bytes:
    with path.open("rb") as file:
        return file_digest(file, lambda: blake2b(digest_size=_DIGEST_BYTES)).digest()


def _encode_stat(size: int, mtime_ns: int) -> bytes:
    return f"{size} {mtime_ns}".encode()
