"""Keep the memory of kept-back files up to date for one followed folder."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from math import inf

from pknd.base.threads import from_any_thread
from pknd.base.wakeup import Wakeup
from pknd.formats.capture.files.folder import FoundFile, Memory
from pknd.storage.environment import Environment
from pknd.storage.store.sources.kept_back import (
    Extent,
    KeptBackFile,
    Reason,
    has_kept_back_files,
    remember_kept_back,
)
from pknd.transfer.folders.events import FolderEvents
from pknd.transfer.folders.own_thread import in_own_thread
from pknd.transfer.importing.file_marks import marks_of
from pknd.transfer.importing.kept_files import lasting_row, matching_rows
from pknd.transfer.importing.remembering import RememberedPath, folder_entries, loose_entries, new_rows

_STALE_SECONDS = 600.0
"""Between two listings of watched folders: an event may get lost."""
_BUSY_SHARE = 1 / 50
"""Most of the time that listings take while ignored files change all the time."""


class LeftOut:
    """Recorder of what a folder's scans leave out. It watches the small ignored folders, which scans skip."""

    def __init__(self, env: Environment, root: str) -> None:
        self._env = env
        self._root = root
        self._folders: list[FoundFile] = []
        self._watched: frozenset[str] = frozenset()
        self._events: FolderEvents | None = None
        self._listed = -inf
        self._wake = Wakeup()
        self._turn = asyncio.Lock()
        self._checked: dict[str, bytes] = {}

    async def run(self) -> None:
        """Note the changes in ignored folders, until cancelled."""
        try:
            while True:
                await self._wake.wait()
                began = self._env.monotonic()
                await self._list_folders(is_due=False)
                await asyncio.sleep((self._env.monotonic() - began) / _BUSY_SHARE)
        finally:
            self.stop_watching()

    async def note(self, others: Sequence[FoundFile], *, has_events: bool) -> None:
        """Remember what a scan has left out. This comes before anything of that scan is published."""
        await self._remember(await in_own_thread(partial(loose_entries, others)))
        folders = [file for file in others if file.memory in (Memory.FOLDER, Memory.TREE)]
        is_watched = has_events and (self._events is not None or not self._watched)
        is_due = folders != self._folders or not is_watched
        self._folders = folders
        await self._list_folders(is_due=is_due)

    async def recognise(self, stamps: Mapping[str, bytes]) -> None:
        """Remember the changed files that are kept-back ones, before an edit hides that."""
        fresh = [path for path, stamp in stamps.items() if self._checked.get(path) != stamp]
        if fresh:
            await self._write(
                await in_own_thread(lambda: self._env.store.read_blocking(partial(_copies, fresh)))
            )
        self._checked = dict(stamps)

    def stop_watching(self) -> None:
        if self._events is not None:
            self._events.close()
        self._events = None

    async def _list_folders(self, *, is_due: bool) -> None:
        async with self._turn:
            now = self._env.monotonic()
            if not is_due and now < self._listed + _STALE_SECONDS:
                return
            self._listed = now
            entries = await in_own_thread(partial(folder_entries, self._folders))
            await self._remember(entries)
            folders = frozenset(entry.path for entry in entries if entry.extent is Extent.FOLDER)
            if folders != self._watched or self._events is None or self._events.is_broken:
                await self._watch(folders)

    async def _watch(self, folders: frozenset[str]) -> None:
        self.stop_watching()
        self._watched = folders
        if not folders:
            return
        tell = from_any_thread(self._note_event)
        try:
            self._events = await in_own_thread(partial(FolderEvents, folders, self._root, tell))
        except Exception:
            # The library has no base class for its errors. Without a watch, each scan lists the folders.
            return
        # Something may have changed before the watch began.
        self._note_event()

    def _note_event(self) -> None:
        self._listed = -inf
        self._wake.set()

    async def _remember(self, entries: Sequence[RememberedPath]) -> None:
        if entries:
            await self._write(await in_own_thread(partial(new_rows, self._env.store, entries)))

    async def _write(self, rows: Sequence[KeptBackFile]) -> None:
        if rows:
            await self._env.store.write(partial(remember_kept_back, rows=rows, now=self._env.now()))


def _copies(paths: Iterable[str], db: sqlite3.Connection) -> list[KeptBackFile]:
    """Make rows for the files that have a kept-back file's path, identity or content."""
    rows = []
    for marks in filter(None, map(marks_of, paths if has_kept_back_files(db) else ())):
        matched = matching_rows(db, marks, is_new=False)
        own = [row for row in matched if row.place == marks.place]
        if any(row.reason == Reason.NARROWER for row in own):
            continue
        if (row := lasting_row(marks, matched)) is not None:
            # An audience that the user has added since is their yes, which the import has to see.
            rows.append(row._replace(names_readers=any(cause.names_readers for cause in matched)))
    return rows
