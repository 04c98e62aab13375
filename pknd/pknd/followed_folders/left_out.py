"""Recording of the files that one followed folder leaves out, such as ignored files.

The records prevent these files from being shared later without the user's approval.
"""

import asyncio
import sqlite3
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from math import inf
from pathlib import Path

from pknd.base.errors import DomainError
from pknd.base.threads import threadsafe_callback
from pknd.base.wakeup import Wakeup
from pknd.followed_folders.events import FolderWatcher
from pknd.followed_folders.own_thread import run_in_own_thread
from pknd.formats.capture.files.folder import ExclusionScope, FoundFile
from pknd.formats.capture.files.reading import capture_file
from pknd.importing.held_back.held_back_matches import (
    build_lasting_row,
    find_held_back_rows,
    has_template_text,
    is_copy_of,
)
from pknd.importing.held_back.held_back_rows import (
    RememberedPath,
    build_left_out_rows,
    folders_to_remember,
    is_content_shared,
    single_files_to_remember,
)
from pknd.importing.held_back.templates import TemplateFinder
from pknd.items.sources.file_hashes import hash_file
from pknd.items.sources.files import snapshot_file
from pknd.storage.environment import Environment
from pknd.storage.store.sources.held_back import (
    Extent,
    HeldBackFile,
    Reason,
    has_held_back_files,
    remember_held_back,
)

_RELIST_INTERVAL_S = 600.0
"""Time between two listings of watched folders. Listings are still needed, since an event may get lost."""
_MAX_LISTING_TIME_FRACTION = 1 / 50
"""The largest fraction of time to spend on listing ignored folders while their files change constantly."""


class LeftOutRecorder:
    """Recorder of the files that a followed folder's scans leave out.

    Scans do not enter ignored folders, so the recorder itself watches the small ones.
    """

    def __init__(self, env: Environment, root: str) -> None:
        self._env = env
        self._root = root
        self._ignored_folders: list[FoundFile] = []
        self._watched_folders: frozenset[str] = frozenset()
        self._watcher: FolderWatcher | None = None
        self._listed_at = -inf
        self._wakeup = Wakeup()
        self._listing_lock = asyncio.Lock()
        self._checked_stamps: dict[str, bytes] = {}

    async def run(self) -> None:
        """Record the changes in ignored folders, until cancelled."""
        try:
            while True:
                await self._wakeup.wait()
                began_at = self._env.monotonic()
                await self._list_folders(is_due=False)
                await asyncio.sleep((self._env.monotonic() - began_at) / _MAX_LISTING_TIME_FRACTION)
        finally:
            self.stop_watching()

    async def record_skipped(self, skipped_files: Sequence[FoundFile], *, has_events: bool) -> None:
        """Record the files that a scan has left out. Call this before publishing anything of that scan."""
        await self._store_paths(await run_in_own_thread(partial(single_files_to_remember, skipped_files)))
        folders = [
            file for file in skipped_files if file.remember_as in (ExclusionScope.FOLDER, ExclusionScope.TREE)
        ]
        is_watched = has_events and (self._watcher is not None or not self._watched_folders)
        is_due = folders != self._ignored_folders or not is_watched
        self._ignored_folders = folders
        await self._list_folders(is_due=is_due)

    async def record_held_back_copies(self, stamps: Mapping[str, bytes]) -> None:
        """Record the changed files that match a held-back file (one that is shared only with approval).

        This must happen at once, since a later edit could hide the match.
        """
        unchecked = [path for path, stamp in stamps.items() if self._checked_stamps.get(path) != stamp]
        if unchecked:
            await self._write_rows(
                await run_in_own_thread(
                    lambda: self._env.store.read_blocking(partial(_build_held_back_copy_rows, unchecked))
                )
            )
        self._checked_stamps = dict(stamps)

    def stop_watching(self) -> None:
        if self._watcher is not None:
            self._watcher.close()
        self._watcher = None

    async def _list_folders(self, *, is_due: bool) -> None:
        async with self._listing_lock:
            now = self._env.monotonic()
            if not is_due and now < self._listed_at + _RELIST_INTERVAL_S:
                return
            self._listed_at = now
            entries = await run_in_own_thread(partial(folders_to_remember, self._ignored_folders))
            await self._store_paths(entries)
            folders = frozenset(entry.path for entry in entries if entry.extent is Extent.FOLDER)
            if folders != self._watched_folders or self._watcher is None or self._watcher.is_broken:
                await self._watch(folders)

    async def _watch(self, folders: frozenset[str]) -> None:
        self.stop_watching()
        self._watched_folders = folders
        if not folders:
            return
        on_change = threadsafe_callback(self._on_event)
        try:
            self._watcher = await run_in_own_thread(partial(FolderWatcher, folders, self._root, on_change))
        except Exception:
            # The library has no base class for its errors. Without a watch, each scan lists the folders.
            return
        # Something may have changed before the watch began.
        self._on_event()

    def _on_event(self) -> None:
        self._listed_at = -inf
        self._wakeup.set()

    async def _store_paths(self, entries: Sequence[RememberedPath]) -> None:
        if entries and (
            rows := await run_in_own_thread(partial(build_left_out_rows, self._env.store, entries))
        ):
            await self._env.store.write(partial(rows.save, now=self._env.now()))

    async def _write_rows(self, rows: Sequence[HeldBackFile]) -> None:
        if rows:
            await self._env.store.write(partial(remember_held_back, rows=rows, now=self._env.now()))


def _build_held_back_copy_rows(paths: Iterable[str], db: sqlite3.Connection) -> list[HeldBackFile]:
    """Build database rows for the files that match a held-back file by path, inode or content."""
    rows = []
    templates = TemplateFinder()
    for path in map(Path, paths if has_held_back_files(db) else ()):
        hashes = hash_file(path)
        if hashes is None or not (matched := find_held_back_rows(db, hashes, is_new=False)):
            continue
        if any(row.reason == Reason.NARROWER and row.place == hashes.path_hash for row in matched):
            continue
        body_digest = _read_body_digest(path)
        if is_content_shared(db, body_digest):
            # The ignored file is only a copy of a shared one.
            matched = [row for row in matched if row.reason != Reason.IGNORED or not is_copy_of(row, hashes)]
        row = build_lasting_row(
            hashes,
            matched,
            is_template=templates.is_template(path),
            is_from_template=has_template_text(db, hashes, body_digest, templates),
        )
        if row is not None:
            # An audience that the user has added since counts as approval, which the import has to see.
            rows.append(row._replace(names_readers=any(cause.names_readers for cause in matched)))
    return rows


def _read_body_digest(path: Path) -> bytes:
    """Hash a file's content without its front matter, as a published file's is hashed."""
    try:
        return snapshot_file(path, capture_file(path)).content or b""
    except DomainError, OSError:
        # The import reports it.
        return b""
