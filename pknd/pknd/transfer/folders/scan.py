"""One look at a followed folder: which files are new or changed, and which are left out."""

from __future__ import annotations

import os
import stat
import time
from collections.abc import Callable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass, field
from functools import partial
from hashlib import blake2b
from pathlib import Path

from pkn_system import system
from pknd.formats.capture.files.folder import FoundFile, walk
from pknd.formats.capture.files.ignore_rules import IgnoreRules
from pknd.storage.store.sources.folders import FollowedFolder
from pknd.storage.store.sources.kept_back import kept_back_trees
from pknd.storage.store.sources.source_files import source_paths_below
from pknd.storage.store.store import Store
from pknd.transfer.folders.resting import Sighting
from pknd.transfer.importing.file_marks import marks_of

_STAMP_BYTES = 12
_READ_BYTES = 1024 * 1024
"""Of a larger file the size and time are compared, not the content."""
UNREAD = Sighting(b"", b"", 1)
"""Stands for a file that could not be read. It does not count as empty."""


@dataclass(slots=True)
class Scan:
    """Files of a folder at one time.

    `stamps` has the state of each file by its path, and `folders` those that the files lie in. An import
    takes the `changed` files, whose state is not known yet. `others` are left out, or cannot be imported.
    """

    known: AbstractSet[bytes] = frozenset()
    rechecks: bool = False
    """Ignore rules are applied to known files too."""
    trees: AbstractSet[bytes] = frozenset()
    """Places and identities of the folders that were kept back as a whole."""
    is_open: Callable[[Path], bool] = field(default=lambda _: False)
    """Tells whether such a folder is entered all the same."""
    stamps: dict[str, bytes] = field(default_factory=dict)
    folders: set[str] = field(default_factory=set)
    changed: dict[str, FoundFile] = field(default_factory=dict)
    others: list[FoundFile] = field(default_factory=list)
    seconds: float = 0.0

    def enter(self, folder: str) -> None:
        self.folders.add(folder)

    def kept_back(self, folder: str) -> str | None:
        if not self.trees or (marks := marks_of(folder)) is None:
            return None
        if self.trees.isdisjoint((marks.place, marks.identity)) or self.is_open(Path(folder)):
            return None
        return "this whole folder was left out before"

    def is_known(self, entry: os.DirEntry[str], rules: IgnoreRules) -> bool:
        """Note the state of a file, and tell whether it is known."""
        try:
            # On Windows the entry's own size and time may be old.
            about = os.lstat(entry.path)
        except FileNotFoundError:
            return True
        stamp = self.stamps[entry.path] = _stamp(entry.path, about)
        return stamp in self.known and not (self.rechecks and rules.ignoring(entry.path, is_folder=False))


def scan(
    store: Store,
    folder: FollowedFolder,
    known: AbstractSet[bytes],
    *,
    rechecks: bool = False,
    allowed: Sequence[Path] = (),
) -> Scan | None:
    """Scan a folder; None while it is away. Blocking, for ever if a network drive hangs.

    It enters no folder that was kept back as a whole, except in the `allowed` ones.
    """
    began = time.perf_counter()
    if not folder.path.is_dir() or (folder.is_mount and not os.path.ismount(folder.path)):
        return None
    trees = {
        mark for row in store.read_blocking(kept_back_trees) for mark in (row.place, row.identity) if mark
    }

    def is_open(tree: Path) -> bool:
        # Among published files the import holds back the new ones singly.
        return any(map(tree.is_relative_to, allowed)) or bool(
            store.read_blocking(partial(source_paths_below, folder=tree))
        )

    found = Scan(known, rechecks, trees, is_open)
    for one in walk([folder.path], known=found):
        if one.problem is None and one.ignored is None:
            found.changed[str(one.path)] = one
        else:
            found.others.append(one)
    if str(folder.path) not in found.folders or (known and not found.stamps):
        # It cannot be read, or is the empty mount point of a drive.
        return None
    found.seconds = time.perf_counter() - began
    return found


def sightings(paths: Mapping[str, Sighting | None]) -> dict[str, Sighting]:
    """Describe files as they are now; without those that are missing. Blocking.

    `paths` has each file's last sighting: unless its state has changed, the content is not read again.
    """
    found: dict[str, Sighting] = {}
    for path, before in paths.items():
        try:
            about = os.lstat(path)
            if not stat.S_ISREG(about.st_mode):
                continue
            stamp = _stamp(path, about)
            if before is not None and before.stamp == stamp:
                found[path] = before
            else:
                # On Windows ctime is when the file was made.
                now = time.time()  # noqa: TID251 - the clock that stamps files
                age = max(now - max(about.st_ctime, about.st_mtime if about.st_mtime <= now else 0), 0.0)
                found[path] = Sighting(stamp, _content(path, about), about.st_size, age)
        except (FileNotFoundError, NotADirectoryError):
            continue
        except OSError:
            # It goes on waiting, and so do its pictures. The import names the error.
            found[path] = before or UNREAD
    return found


def is_still(path: Path, stamp: bytes) -> bool:
    """Tell whether a file is in the same state as before."""
    try:
        return _stamp(str(path), os.lstat(path)) == stamp
    except OSError:
        return False


def _stamp(path: str, about: os.stat_result) -> bytes:
    """Hash a file's path and state. Mode and owner belong to it, since they can make a file readable."""
    # Inode and ctime tell of a change that keeps size and time. On Windows ctime is when the file was made.
    times = f"{about.st_mtime_ns} {about.st_ctime_ns}"
    state = f"{about.st_size} {times} {about.st_ino} {about.st_mode} {about.st_uid} {path}"
    return blake2b(os.fsencode(state), digest_size=_STAMP_BYTES).digest()


def _content(path: str, about: os.stat_result) -> bytes:
    if about.st_size > _READ_BYTES:
        return _stamp(path, about)
    with os.fdopen(system.open_descriptor(path, follow_link=False), "rb") as file:
        return blake2b(file.read(_READ_BYTES), digest_size=_STAMP_BYTES).digest()
