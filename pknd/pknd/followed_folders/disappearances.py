"""Files and kept-back folders that have vanished from one followed folder, and since when.

A pull or a sync takes a moment, so a scan may see a folder gone before it sees the folder's new name.
"""

from __future__ import annotations

import os
import sqlite3
from functools import partial
from pathlib import Path

from pknd.followed_folders.missing import MissingFiles
from pknd.followed_folders.own_thread import run_in_own_thread
from pknd.followed_folders.scan import FolderScan
from pknd.importing.kept_back.renamed_folders import RenamedFolders, RenamedFolderSearch
from pknd.importing.kept_back.vanished_folders import find_vanished_folders
from pknd.storage.environment import Environment
from pknd.storage.store.sources.folders import FollowedFolder

_MIN_MOMENT_S = 0.25
_MAX_MOMENT_S = 60.0
"""Changes count as simultaneous within the folder's rest period, but at most within this time."""


class Disappearances:
    """Tracker of what has vanished. Call `update` after each scan, and scan again by `due_time`."""

    def __init__(self, env: Environment, folder: FollowedFolder) -> None:
        self.due_time: float | None = None
        """The monotonic time at which the search for a vanished kept-back folder ends, if one goes on."""
        self.vacated: frozenset[Path] = frozenset()
        """The changed files whose paths had been empty for more than a moment."""
        self._env = env
        self._root = folder.path
        self._moment_s = min(max(folder.quiet_seconds, _MIN_MOMENT_S), _MAX_MOMENT_S)
        self._vanished_folders: frozenset[bytes] = frozenset()
        self._missing_since: dict[bytes, float] = {}

    async def update(self, scan: FolderScan, missing: MissingFiles) -> None:
        now = self._env.monotonic()
        self._update_files(scan, missing, now)
        store = self._env.store
        find_vanished = partial(find_vanished_folders, root=self._root)
        vanished = await run_in_own_thread(partial(store.read_blocking, find_vanished))
        if not vanished:
            self.due_time = None
        elif self.due_time is None or not vanished <= self._vanished_folders:
            self.due_time = now + self._moment_s
        elif now >= self.due_time:
            search = partial(self._search_folders, scan, missing)
            renamed = await run_in_own_thread(partial(store.read_blocking, search))
            await store.write(partial(renamed.save, now=self._env.now()))
            self.due_time = None
        self._vanished_folders = vanished

    def _search_folders(
        self, scan: FolderScan, missing: MissingFiles, db: sqlite3.Connection
    ) -> RenamedFolders:
        changed_files = [file.path for file in scan.changed.values()]
        return RenamedFolderSearch(db, [self._root], changed_files, missing.renamed, scan.skipped_files).run()

    def _update_files(self, scan: FolderScan, missing: MissingFiles, now: float) -> None:
        returned = {
            Path(os.fsdecode(path))
            for path, since in self._missing_since.items()
            if path not in missing.paths and now - since >= self._moment_s
        }
        self.vacated = frozenset(path for path in self.vacated | returned if str(path) in scan.changed)
        self._missing_since = {path: self._missing_since.get(path, now) for path in missing.paths}
