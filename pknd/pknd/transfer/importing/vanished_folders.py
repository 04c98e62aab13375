"""Search on disk for the kept-back folders, of whose paths pkn has only hashes. All functions block."""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Iterable
from enum import Enum, auto
from pathlib import Path

from pknd.formats.capture.files.clutter import NEVER_IMPORTED_NAMES
from pknd.storage.store.sources.kept_back import hash_path
from pknd.storage.store.sources.kept_folders import KeptFolder, list_expected_folders


class Presence(Enum):
    """The result of looking for a folder."""

    PRESENT = auto()
    MISSING = auto()  # It is not there, or has no files.
    UNREADABLE = auto()  # A folder above it cannot be listed.
    ELSEWHERE = auto()  # It lay outside the folders that are imported.


class FolderLocator:
    """Locator that descends from the imported folders, and compares each subfolder's hash."""

    def __init__(self, roots: Iterable[Path]) -> None:
        self._roots = {hash_path(root): str(root) for root in roots}
        self.paths: dict[bytes, Path] = {}
        """The path of each folder that was found, by its hash."""
        self._subfolders: dict[str, dict[bytes, str] | None] = {}

    def locate(self, folder: KeptFolder) -> Presence:
        depth = next((depth for depth, place in enumerate(folder.parents) if place in self._roots), None)
        if depth is None:
            return Presence.ELSEWHERE
        path = self._roots[folder.parents[depth]]
        for place in (*folder.parents[depth + 1 :], folder.place):
            if path not in self._subfolders:
                self._subfolders[path] = _list_subfolders(path)
            subfolders = self._subfolders[path]
            if subfolders is None:
                return Presence.UNREADABLE
            if place not in subfolders:
                return Presence.MISSING
            path = subfolders[place]
        if not _may_have_files(path):
            return Presence.MISSING
        self.paths[folder.place] = Path(path)
        return Presence.PRESENT


def find_vanished_folders(db: sqlite3.Connection, root: Path) -> frozenset[bytes]:
    """Return the path hashes of the kept-back folders below `root` that have vanished since the last look."""
    locator = FolderLocator([root])
    return frozenset(
        folder.place for folder in list_expected_folders(db) if locator.locate(folder) is Presence.MISSING
    )


def _may_have_files(folder: str) -> bool:
    """Tell whether a folder has a file at any depth, other than such files as `.DS_Store`."""
    folders = [folder]
    try:
        while folders:
            with os.scandir(folders.pop()) as entries:
                for entry in entries:
                    if entry.name in NEVER_IMPORTED_NAMES:
                        continue
                    if not entry.is_dir(follow_symlinks=False):
                        return True
                    folders.append(entry.path)
    except OSError:
        return True
    return False


def _list_subfolders(folder: str) -> dict[bytes, str] | None:
    try:
        with os.scandir(folder) as entries:
            paths = [entry.path for entry in entries if entry.is_dir(follow_symlinks=False)]
    except OSError:
        return None
    return {hash_path(path): path for path in paths}
