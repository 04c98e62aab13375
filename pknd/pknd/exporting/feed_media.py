"""The folder of pictures and recordings beside an exported feed. It holds what is published now."""

import sqlite3
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from pkn_protocol.control.work import FileNote
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import BadId, cid_text, parse_cid
from pkn_protocol.records.model import Record
from pkn_system import presence
from pknd.exporting.feed_media_files import (
    MEDIA_FILE_NAME,
    has_content,
    manifest_entry_of,
    media_file_name,
)
from pknd.exporting.folder import ExportFolder
from pknd.exporting.last_copies import LastCopyChecker, read_own_feed
from pknd.exporting.posts import versions_with_same_content
from pknd.exporting.unlisted_feed_media import adopt_unlisted_files
from pknd.formats.capture.notes.export_manifest import ManifestEntry
from pknd.storage.store.records.items.states import current_version
from pknd.storage.store.store import Store

_CHANGED_MESSAGE = "it is not what pkn wrote, so it stays; move it away, and export again"
_NAMED_BY_OTHER_FEED = "{} still names it, so it stays; export that feed again"


def media_folder_of(feed_path: Path) -> Path:
    return feed_path.with_name(f"{feed_path.stem}-files")


class FeedMediaFolder:
    """The folder `NAME-files` of the feed at `feed_path`. All methods block."""

    def __init__(self, store: Store, feed_path: Path, last_copy_checker: LastCopyChecker) -> None:
        """Read the folder, if it exists. Do this before the feed's file is replaced.

        Raises:
            DomainError: the folder's manifest is damaged.
            OSError: the folder cannot be read.
        """
        self.root = media_folder_of(feed_path)
        self._store = store
        self._feed_path = feed_path
        self._last_copy_checker = last_copy_checker
        self._folder: ExportFolder | None = None
        self._names_on_disk: set[str] = set()
        self._current_names: set[str] = set()
        if presence.is_dir(self.root):
            self._names_on_disk = {path.name for path in self.root.iterdir()}
            adopt_unlisted_files(store, feed_path, self._open(), self._names_on_disk)

    def _open(self) -> ExportFolder:
        if self._folder is None:
            self._folder = ExportFolder(self.root, self._last_copy_checker)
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
        return not presence.exists(self.root / name)

    def keep(self, name: str, version: Record, *, is_new: bool) -> None:
        """Count a file as the content of `version`. `is_new` says that it was written just now."""
        folder = self._open()
        self._current_names.add(name)
        payload = body_of(version).payload
        if payload is None or (self.root / name).stat().st_size != payload.size:
            folder.untouched_files.append(FileNote(name, _CHANGED_MESSAGE))
        elif is_new or name not in folder.previous_files:
            is_verified = is_new or has_content(self.root / name, payload)
            folder.adopt(name, replace(manifest_entry_of(version), unverified=not is_verified))
        folder.keep_previous(name)

    def abort(self) -> None:
        """Note the files that were written so far, so that the next export knows them."""
        if self._folder is not None:
            self._folder.abort()

    def finish(self, is_published: Callable[[sqlite3.Connection, Record], bool]) -> ExportFolder | None:
        """Remove the files of versions that are no longer published. Return the folder, if it exists.

        A file that has only dropped out of the feed stays, since subscribers still list its address.
        """
        folder = self._folder
        if folder is None:
            return None
        other_feeds = self._read_other_feeds()
        unnamed = {
            name: entry for name, entry in folder.previous_files.items() if name not in self._current_names
        }
        published_names = self._store.read_blocking(
            lambda db: {
                name
                for name, entry in unnamed.items()
                if (version := _version_with_content(db, entry)) and is_published(db, version)
            }
        )
        for name in unnamed:
            # Another kind of export has written a file with another kind of name.
            if name in published_names or not MEDIA_FILE_NAME.fullmatch(name):
                folder.keep_previous(name)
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


def _version_with_content(db: sqlite3.Connection, entry: ManifestEntry) -> Record | None:
    """Return the current version of a file's item, if it still has the file's content."""
    try:
        current = current_version(db, parse_cid(entry.item))
    except BadId:
        return None
    if current is None or not current.shown:
        return None
    payload = body_of(current.record).payload
    return current.record if payload and cid_text(payload.cid) == entry.content else None
