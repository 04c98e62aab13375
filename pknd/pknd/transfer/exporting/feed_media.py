"""The folder of pictures and recordings beside an exported feed. It holds what the feed names now."""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path, PurePath

from pkn_protocol.control.work import FileNote
from pkn_protocol.media_types import suffix_for
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid, cid_text, did_key
from pkn_protocol.records.model import Record
from pknd.formats.capture.notes.export_manifest import ManifestEntry
from pknd.storage.store.records.items.owners import DROPS
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.store import Store
from pknd.transfer.exporting.file_names import portable_name
from pknd.transfer.exporting.folder import ExportFolder
from pknd.transfer.exporting.last_copies import LastCopyChecker, read_own_feed
from pknd.transfer.exporting.posts import versions_with_same_content

_NAME_ID_CHARS = 10
_MEDIA_FILE_NAME = re.compile(rf"[a-z2-7]{{{_NAME_ID_CHARS}}}(?:\.[^./]*)?")
_UNKNOWN_DIGEST = "unknown"
"""The digest in the manifest of a file that the user had changed before there was a manifest."""
_CHANGED_MESSAGE = "it is not what pkn wrote, so it stays; move it away, and export again"
_NAMED_BY_OTHER_FEED = "{} still names it, so it stays; export that feed again"


def media_file_name(version: Record) -> str:
    """Name a media file after a version that has its content."""
    item = body_of(version)
    extension = PurePath(item.name or "").suffix or suffix_for(item.payload.type if item.payload else "")
    return portable_name(cid_text(version.id)[-_NAME_ID_CHARS:], extension)


class FeedMediaFolder:
    """The folder `NAME-files` of the feed at `feed_path`. All methods block."""

    def __init__(self, store: Store, feed_path: Path, last_copy_checker: LastCopyChecker) -> None:
        """Read the folder, if it exists. Do this before the feed's file is replaced.

        Raises:
            DomainError: the folder's manifest is damaged.
            OSError: the folder cannot be read.
        """
        self.root = feed_path.with_name(f"{feed_path.stem}-files")
        self._store = store
        self._feed_path = feed_path
        self._last_copy_checker = last_copy_checker
        self._folder: ExportFolder | None = None
        self._names_on_disk: set[str] = set()
        self._current_names: set[str] = set()
        if self.root.is_dir():
            self._names_on_disk = {path.name for path in self.root.iterdir()}
            self._adopt_unlisted_files(self._open())

    def _open(self) -> ExportFolder:
        if self._folder is None:
            self._folder = ExportFolder(self.root, self._last_copy_checker, lists_changed_files=True)
        return self._folder

    def choose_name(self, db: sqlite3.Connection, version: Record) -> str:
        """Return the file name for a version's content. It stays for as long as the content does."""
        names = [media_file_name(other) for other in versions_with_same_content(db, version)]
        payload = body_of(version).payload
        if self._folder is not None and payload is not None:
            for name, entry in self._folder.previous_files.items():
                if entry.content == cid_text(payload.cid) and entry.item == cid_text(version.item_id):
                    # The version that gave the name may have been deleted.
                    names.insert(0, name)
        # Earlier releases named a file after the latest version.
        return next((name for name in reversed(names) if name in self._names_on_disk), names[0])

    def needs_file(self, name: str) -> bool:
        """Create the folder, and tell whether it lacks this file."""
        self._open()
        return not (self.root / name).exists()

    def keep(self, name: str, version: Record, *, is_new: bool) -> None:
        """Count a file as the content of `version`. `is_new` says that it was written just now."""
        folder = self._open()
        self._current_names.add(name)
        payload = body_of(version).payload
        if payload is None or (self.root / name).stat().st_size != payload.size:
            folder.untouched_files.append(FileNote(name, _CHANGED_MESSAGE))
        elif is_new or name not in folder.previous_files:
            folder.adopt(name, _manifest_entry(version))
        folder.keep_previous(name)

    def finish(self) -> ExportFolder | None:
        """Remove the files that the feed no longer names. Return the folder with its counts, if it exists."""
        folder = self._folder
        if folder is None:
            return None
        other_feeds = self._read_other_feeds()
        for name in folder.previous_files.keys() - self._current_names:
            if not _MEDIA_FILE_NAME.fullmatch(name):
                folder.keep_previous(name)  # Another kind of export wrote it.
            elif other := next((path for path, text in other_feeds if name.encode() in text), None):
                folder.keep_previous(name)
                folder.untouched_files.append(FileNote(name, _NAMED_BY_OTHER_FEED.format(other.name)))
        folder.finish()
        return folder

    def _read_other_feeds(self) -> list[tuple[Path, bytes]]:
        """Read the feeds that share the folder, as `show.rss` does with `show.xml`."""
        own = self._feed_path
        paths = (path for path in own.parent.iterdir() if path.stem == own.stem and path.name != own.name)
        return [(path, read_own_feed(path)) for path in paths]

    def _adopt_unlisted_files(self, folder: ExportFolder) -> None:
        """Recognise the files of releases that wrote no manifest, and of an interrupted export."""
        names = [
            name
            for name in self._names_on_disk - folder.previous_files.keys()
            if _MEDIA_FILE_NAME.fullmatch(name) and (self.root / name).is_file()
        ]
        if not names:
            return
        old_feed = read_own_feed(self._feed_path)
        origins = self._store.read_blocking(lambda db: _find_origins(db, names))
        for name in names:
            entry, size = origins.get(name, (None, None))
            if size is None:
                size = _stated_size(old_feed, name)
            is_named = f"/{name}".encode() in old_feed
            if entry is None and not is_named:
                continue
            # A file whose item is unknown counts as a last copy.
            entry = entry or ManifestEntry(PurePath(name).stem, "")
            if size not in (None, (self.root / name).stat().st_size):
                entry = replace(entry, digest=_UNKNOWN_DIGEST)
            folder.adopt(name, entry)


def _manifest_entry(version: Record) -> ManifestEntry:
    payload = body_of(version).payload
    return ManifestEntry(
        cid_text(version.item_id),
        "",
        version=cid_text(version.id),
        author=did_key(version.author),
        expires=version.expires,
        content=None if payload is None else cid_text(payload.cid),
    )


def _find_origins(
    db: sqlite3.Connection, names: Sequence[str]
) -> dict[str, tuple[ManifestEntry, int | None]]:
    """Find the stored or deleted version after which each file is named, and its size if that is known."""
    name_by_stem = {name[:_NAME_ID_CHARS]: name for name in names}
    origins: dict[str, tuple[ManifestEntry, int | None]] = {}
    deleted_versions = db.execute(
        "SELECT id, item, author FROM retracted_record JOIN retracted USING (retraction)"  # noqa: S608
        " UNION SELECT item, item, author FROM retracted"
        f" UNION SELECT old, item, author FROM {DROPS} AND shown"
    )
    for version, item, author in deleted_versions:
        if name := name_by_stem.get(cid_text(version)[-_NAME_ID_CHARS:]):
            origins[name] = ManifestEntry(cid_text(item), "", None, cid_text(version), did_key(author)), None
    stored_versions = db.execute("SELECT id FROM payload JOIN record ON record.rowid = payload.record")
    for (version,) in stored_versions.fetchall():
        name = name_by_stem.get(cid_text(version)[-_NAME_ID_CHARS:])
        stored = get_record(db, Cid(version)) if name else None
        if stored and name == media_file_name(stored.record) and (payload := body_of(stored.record).payload):
            origins[name] = _manifest_entry(stored.record), payload.size
    return origins


def _stated_size(feed: bytes, name: str) -> int | None:
    """Return the length that a feed states for its enclosure `name`."""
    end = feed.find(f'/{name}"'.encode())
    if end < 0:
        return None
    tag = feed[feed.rfind(b"<", 0, end) : feed.find(b">", end)]
    length = re.search(rb' length="(\d{1,18})"', tag)
    return int(length[1]) if length else None
