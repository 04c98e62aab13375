"""Recognition of the media files that earlier releases put beside a feed, without a manifest."""

import re
import sqlite3
from collections import defaultdict
from collections.abc import Container, Sequence
from dataclasses import replace
from pathlib import Path
from urllib.parse import quote

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import cid_text, did_key
from pkn_protocol.records.model import Record
from pkn_system import presence
from pknd.exporting.feed_media_files import (
    MEDIA_FILE_NAME,
    NAME_ID_CHARS,
    has_content,
    manifest_entry_of,
    media_file_name,
    stem_of,
)
from pknd.exporting.folder import ExportFolder
from pknd.exporting.last_copies import is_last_copy_feed, read_own_feed
from pknd.formats.capture.notes.export_manifest import MANIFEST_NAME, ManifestEntry
from pknd.storage.store.records.items.owners import PROVEN_DROPS
from pknd.storage.store.records.lookup import get_records
from pknd.storage.store.store import Store

_DERIVED_SUFFIXES = (".vtt", ".srt", ".txt", ".tsv", ".json", ".md", ".html")
_COVER = re.compile(rb"<itunes:image [^>]*>")
_UNKNOWN_DIGEST = "unknown"
"""The digest in the manifest of a file from before the manifest that may be the user's work."""


def adopt_unlisted_files(
    store: Store, feed_path: Path, folder: ExportFolder, names_on_disk: set[str]
) -> None:
    """Count pkn's files in a feed's `folder` among its previous export, by the versions in their names."""
    names_by_stem = defaultdict[str, list[str]](list)
    for name in names_on_disk - folder.previous_files.keys():
        if MEDIA_FILE_NAME.fullmatch(name) and presence.is_file(folder.root / name):
            names_by_stem[name[:NAME_ID_CHARS]].append(name)
    if not names_by_stem:
        return
    old_feed = _COVER.sub(b"", read_own_feed(feed_path))
    read = store.read_blocking
    stored = read(lambda db: _stored_versions_by_stem(db, names_by_stem))
    deleted = read(lambda db: _deleted_versions_by_stem(db, names_by_stem))
    has_lost_items = bool(old_feed) and read(lambda db: is_last_copy_feed(db, feed_path, old_feed))
    for stem, names in names_by_stem.items():
        listed = [name for name in names if quote(f"{folder.root.name}/{name}").encode() + b'"' in old_feed]
        if version := stored.get(stem):
            payload = body_of(version).payload
            name = media_file_name(version)
            if payload is not None and name in names:
                is_verified = has_content(folder.root / name, payload)
                entry = replace(manifest_entry_of(version), unverified=not is_verified)
                _adopt(folder, name, entry, payload.size)
        elif listed and (stem in deleted or has_lost_items):
            # A file whose item is unknown counts as a last copy.
            entry = deleted.get(stem) or ManifestEntry(stem, "")
            _adopt(folder, listed[0], replace(entry, unverified=True), _stated_size(old_feed, listed[0]))
        elif stem in deleted and MANIFEST_NAME not in names_on_disk:
            _adopt_leftover(folder, names, replace(deleted[stem], unverified=True))


def _adopt_leftover(folder: ExportFolder, names: Sequence[str], entry: ManifestEntry) -> None:
    """Adopt the file of a deleted version, whose suffix is not known any more.

    The user's tools may have put a transcript or another format beside it. If it is unclear which file
    is pkn's, all stay and are named.
    """
    candidates = [name for name in names if not name.endswith(_DERIVED_SUFFIXES)]
    for name in candidates:
        folder.adopt(name, entry if len(candidates) == 1 else replace(entry, digest=_UNKNOWN_DIGEST))


def _adopt(folder: ExportFolder, name: str, entry: ManifestEntry, size: int | None) -> None:
    is_changed = size not in (None, (folder.root / name).stat().st_size)
    folder.adopt(name, replace(entry, digest=_UNKNOWN_DIGEST) if is_changed else entry)


def _stored_versions_by_stem(db: sqlite3.Connection, stems: Container[str]) -> dict[str, Record]:
    rows = db.execute("SELECT id FROM payload JOIN record ON record.rowid = payload.record").fetchall()
    versions = get_records(db, (version for (version,) in rows if stem_of(version) in stems))
    return {stem_of(version): stored.record for version, stored in versions.items()}


def _deleted_versions_by_stem(db: sqlite3.Connection, stems: Container[str]) -> dict[str, ManifestEntry]:
    rows = db.execute(
        "SELECT id, item, author FROM retracted_record JOIN retracted USING (retraction)"  # noqa: S608
        " UNION SELECT item, item, author FROM retracted"
        f" UNION SELECT dropped_id, item, author FROM {PROVEN_DROPS}"
    )
    return {
        stem_of(version): ManifestEntry(cid_text(item), "", version=cid_text(version), author=did_key(author))
        for version, item, author in rows
        if stem_of(version) in stems
    }


def _stated_size(feed: bytes, name: str) -> int | None:
    """Return the length that a feed states for its enclosure `name`."""
    end = feed.find(f'/{name}"'.encode())
    if end < 0:
        return None
    tag = feed[feed.rfind(b"<", 0, end) : feed.find(b">", end)]
    length = re.search(rb' length="(\d{1,18})"', tag)
    return int(length[1]) if length else None
