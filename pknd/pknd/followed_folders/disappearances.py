"""Held-back folders that have vanished from one followed folder, and since when.

A pull or a sync takes a moment, so a scan may see a folder gone before it sees the folder's new name.
"""

import sqlite3
from contextlib import suppress
from functools import partial

from pknd.base.errors import DomainError
from pknd.followed_folders.own_thread import run_in_own_thread
from pknd.followed_folders.scan import FolderScan
from pknd.formats.capture.files.reading import capture_file
from pknd.importing.held_back.renamed_folders import RenamedFolders, RenamedFolderSearch
from pknd.importing.held_back.vanished_folders import find_vanished_folders
from pknd.items.sources.files import find_source, snapshot_file
from pknd.storage.environment import Environment
from pknd.storage.store.sources.folders import FollowedFolder

_MIN_MOMENT_S = 0.25
_MAX_MOMENT_S = 60.0
"""Changes count as simultaneous within the folder's rest period, but at most within this time."""


class Disappearances:
    """Tracker of what has vanished. Call `update` after each scan, and scan again by `due_time`."""

    def __init__(self, env: Environment, folder: FollowedFolder) -> None:
        self.due_time: float | None = None
        """The monotonic time at which the search for a vanished held-back folder ends, if one goes on."""
        self._env = env
        self._root = folder.path
        self._moment_s = min(max(folder.quiet_seconds, _MIN_MOMENT_S), _MAX_MOMENT_S)
        self._vanished_folders: frozenset[bytes] = frozenset()

    async def update(self, scan: FolderScan) -> None:
        now = self._env.monotonic()
        store = self._env.store
        find_vanished = partial(find_vanished_folders, root=self._root)
        vanished = await run_in_own_thread(partial(store.read_blocking, find_vanished))
        if not vanished:
            self.due_time = None
        elif self.due_time is None or not vanished <= self._vanished_folders:
            self.due_time = now + self._moment_s
        elif now >= self.due_time:
            search = partial(self._search_folders, scan)
            renamed = await run_in_own_thread(partial(store.read_blocking, search))
            await store.write(partial(renamed.save, now=self._env.now()))
            self.due_time = None
        self._vanished_folders = vanished

    def _search_folders(self, scan: FolderScan, db: sqlite3.Connection) -> RenamedFolders:
        changed_files = [file.path for file in scan.changed.values()]
        old_paths = {}
        for path in changed_files:
            with suppress(DomainError, OSError):  # Its import reports that.
                source = find_source(db, snapshot_file(path, capture_file(path)))
                if source is not None and source.path != path:
                    old_paths[path] = source.path
        return RenamedFolderSearch(db, [self._root], changed_files, old_paths, scan.skipped_files).run()
