"""Search on disk for the held-back folders and notes, of whose paths pkn has only hashes.

All functions block.
"""

import os
import sqlite3
from collections.abc import Iterable, Sequence
from enum import Enum, auto
from pathlib import Path

from pknd.formats.capture.files.clutter import NEVER_IMPORTED_NAMES
from pknd.storage.store.sources.held_back import hash_path, split_hashes
from pknd.storage.store.sources.held_back_folders import HeldBackFolder, list_expected_folders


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
        self._files: dict[bytes, dict[bytes, str] | None] = {}

    def locate(self, folder: HeldBackFolder) -> Presence:
        path = self._descend((*folder.parents, folder.place), len(folder.parents))
        if isinstance(path, Presence):
            return path
        if not _may_have_files(path):
            return Presence.MISSING
        self.paths[folder.place] = Path(path)
        return Presence.PRESENT

    def lacks_file(self, place: bytes, parents: bytes) -> bool:
        """Tell whether a file lay in the imported folders, and is not found there. `parents` are joined."""
        if parents not in self._files:
            places = split_hashes(parents)
            folder = self._descend(places, len(places))
            if isinstance(folder, Presence):
                self._files[parents] = None if folder is Presence.ELSEWHERE else {}
            else:
                self._files[parents] = _list_entries(folder, are_folders=False) or {}
        files = self._files[parents]
        return files is not None and place not in files

    def _descend(self, places: Sequence[bytes], parent_count: int) -> str | Presence:
        """Return the path of the last of `places`, or why it is not found. A parent must be a root."""
        depth = next((depth for depth in range(parent_count) if places[depth] in self._roots), None)
        if depth is None:
            return Presence.ELSEWHERE
        path = self._roots[places[depth]]
        for place in places[depth + 1 :]:
            if path not in self._subfolders:
                self._subfolders[path] = _list_entries(path, are_folders=True)
            subfolders = self._subfolders[path]
            if subfolders is None:
                return Presence.UNREADABLE
            if place not in subfolders:
                return Presence.MISSING
            path = subfolders[place]
        return path


def find_vanished_folders(db: sqlite3.Connection, root: Path) -> frozenset[bytes]:
    """Return the path hashes of the held-back folders below `root` that have vanished since the last look."""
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


def _list_entries(folder: str, *, are_folders: bool) -> dict[bytes, str] | None:
    try:
        with os.scandir(folder) as entries:
            paths = [entry.path for entry in entries if entry.is_dir(follow_symlinks=False) == are_folders]
    except OSError:
        return None
    return {hash_path(path): path for path in paths}
