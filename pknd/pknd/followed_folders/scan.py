"""One scan of a followed folder: which files are new or changed, and which are left out."""

import os
import stat
import time
from collections.abc import Callable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass, field, replace
from functools import partial
from hashlib import blake2b
from itertools import filterfalse
from pathlib import Path

from pkn_system import system
from pknd.followed_folders.attachments import is_note
from pknd.followed_folders.debouncing import FileState
from pknd.formats.capture.files.clutter import is_transient
from pknd.formats.capture.files.folder import FoundFile, walk
from pknd.formats.capture.files.ignore_rules import IgnoreRules
from pknd.items.sources.file_hashes import STAMP_BYTES, compute_stamp, hash_file
from pknd.storage.store.sources.folders import FollowedFolder
from pknd.storage.store.sources.held_back import held_back_trees
from pknd.storage.store.sources.source_files import has_sources_below, source_at
from pknd.storage.store.store import Store

_MAX_HASHED_BYTES = 1024 * 1024
"""Larger files are compared by their size and time, not by their content."""
UNREADABLE_STATE = FileState(b"", b"", 1)
"""Placeholder state of a file that could not be read. It does not count as empty."""


@dataclass(slots=True)
class FolderScan:
    """The files of a followed folder at one time.

    Changes are detected by stamps. A stamp is a hash of a file's path and metadata, such as size and times.
    """

    known_stamps: AbstractSet[bytes] = frozenset()
    """The stamps of the files that were imported already."""
    earlier_folders: Mapping[str, int] = field(default_factory=dict)
    """The `folders` of the last scan. Known files pass their ignore rules again if these have changed."""
    held_back_marks: AbstractSet[bytes] = frozenset()
    """Hashes of the paths and inodes of the folders that are held back: not shared without approval."""
    may_enter: Callable[[Path], bool] = field(default=lambda _: False)
    """Function that tells whether to enter a held-back folder all the same."""
    focus: AbstractSet[str] | None = None
    """The only files to look at, with the folders above them. None means all."""
    stamps: dict[str, bytes] = field(default_factory=dict)
    """The stamp of each file, by path."""
    folders: dict[str, int] = field(default_factory=dict)
    """The folders that the scanned files lie in, each with the fingerprint of its ignore rules."""
    changed: dict[str, FoundFile] = field(default_factory=dict)
    """The files to import, by path: those whose stamp is not known yet."""
    skipped_files: list[FoundFile] = field(default_factory=list)
    """The files that are left out, or cannot be imported."""
    duration_s: float = 0.0

    def record_folder(self, folder: str, rules: IgnoreRules) -> bool:
        self.folders[folder] = rules.fingerprint
        return self.folders[folder] != self.earlier_folders.get(folder)

    def covers(self, path: str) -> bool:
        return self.focus is None or path in self.focus

    def held_back_reason(self, folder: str) -> str | None:
        if not self.held_back_marks or (hashes := hash_file(folder)) is None:
            return None
        if self.held_back_marks.isdisjoint((hashes.path_hash, hashes.identity)) or self.may_enter(
            Path(folder)
        ):
            return None
        return "this whole folder was left out before"

    def is_known(self, entry: os.DirEntry[str]) -> bool:
        """Record a file's stamp, and tell whether the file is unchanged and can be skipped."""
        try:
            # On Windows the entry's own size and time may be old.
            file_stat = os.lstat(entry.path)
        except FileNotFoundError:
            return True
        stamp = self.stamps[entry.path] = compute_stamp(entry.path, file_stat)
        return stamp in self.known_stamps


def scan_folder(
    store: Store,
    folder: FollowedFolder,
    known_stamps: AbstractSet[bytes],
    *,
    earlier_folders: Mapping[str, int] | None = None,
    allowed: Sequence[Path] = (),
    focus: AbstractSet[str] | None = None,
) -> FolderScan | None:
    """Scan a followed folder. Return None if the folder is unavailable.

    The call blocks, and may block for ever if a network drive hangs.

    The scan skips subfolders that wait as a whole for the user's approval, unless they lie in an `allowed`
    path or contain published files.
    """
    began_at = time.perf_counter()
    if not folder.path.is_dir() or (folder.is_mount and not os.path.ismount(folder.path)):
        return None
    held_back_marks = {
        folder_hash
        for row in store.read_blocking(held_back_trees)
        for folder_hash in (row.place, row.identity)
        if folder_hash
    }

    def may_enter(tree: Path) -> bool:
        # Among published files the import holds back the new ones singly.
        return any(map(tree.is_relative_to, allowed)) or store.read_blocking(
            partial(has_sources_below, folder=tree)
        )

    result = FolderScan(known_stamps, earlier_folders or {}, held_back_marks, may_enter, focus)
    for file in walk([folder.path], known_files=result):
        if file.problem is None and file.skip_reason is None:
            result.changed[str(file.path)] = file
        else:
            result.skipped_files.append(file)
    if str(folder.path) not in result.folders or (known_stamps and not result.stamps and focus is None):
        # It cannot be read, or is the empty mount point of a drive.
        return None
    result.duration_s = time.perf_counter() - began_at
    return result


def scan_notes(
    store: Store, folder: FollowedFolder, earlier: FolderScan, touched_paths: AbstractSet[str]
) -> FolderScan | None:
    """Look only at the touched notes, and at those that still wait. Blocking.

    Return None unless they are all ordinary notes in known folders. Any other change, such as a deletion or a
    new rule, may concern further files, and needs a whole scan.
    """
    skipped_paths = {str(file.path) for file in earlier.skipped_files}

    def is_passing_file(path: str) -> bool:
        """Tell whether it is an editor's by-product, which has come and gone, or is left out already."""
        if not is_transient(Path(path).name) or os.path.lexists(path) != (path in skipped_paths):
            return False
        return path not in earlier.folders and not store.read_blocking(partial(source_at, path=Path(path)))

    paths = {*filterfalse(is_passing_file, touched_paths), *earlier.changed}
    if not all(is_note(path) and str(Path(path).parent) in earlier.folders for path in paths):
        return None
    focus = {*paths, *(str(parent) for path in paths for parent in Path(path).parents)}
    result = scan_folder(store, folder, earlier.known_stamps, focus=focus)
    if result is None or result.skipped_files or result.stamps.keys() != paths or paths & skipped_paths:
        return None
    return replace(result, folders=earlier.folders, skipped_files=earlier.skipped_files)


def read_file_states(previous_states: Mapping[str, FileState | None]) -> dict[str, FileState]:
    """Read the current state of files, and omit those that are missing. Blocking.

    `previous_states` has each file's last known state. A file's content is read again only if its stamp (the
    hash of its metadata) has changed.
    """
    states: dict[str, FileState] = {}
    for path, previous_state in previous_states.items():
        try:
            file_stat = os.lstat(path)
            if not stat.S_ISREG(file_stat.st_mode):
                continue
            stamp = compute_stamp(path, file_stat)
            if previous_state is not None and previous_state.stamp == stamp:
                states[path] = previous_state
            else:
                # On Windows ctime is when the file was made.
                now = time.time()  # noqa: TID251 - the clock that stamps files
                age = max(
                    now - max(file_stat.st_ctime, file_stat.st_mtime if file_stat.st_mtime <= now else 0), 0.0
                )
                states[path] = FileState(stamp, _content_digest(path, file_stat), file_stat.st_size, age)
        except FileNotFoundError, NotADirectoryError:
            continue
        except OSError:
            # It goes on waiting, and so do its pictures. The import names the error.
            states[path] = previous_state or UNREADABLE_STATE
    return states


def has_same_stamp(path: Path, stamp: bytes) -> bool:
    """Tell whether a file still has this stamp, and so is unchanged."""
    return read_stamp(path) == stamp


def read_stamp(path: Path) -> bytes | None:
    try:
        return compute_stamp(str(path), os.lstat(path))
    except OSError:
        return None


def _content_digest(path: str, file_stat: os.stat_result) -> bytes:
    if file_stat.st_size > _MAX_HASHED_BYTES:
        return compute_stamp(path, file_stat)
    with os.fdopen(system.open_descriptor(path, follow_link=False), "rb") as file:
        return blake2b(file.read(_MAX_HASHED_BYTES), digest_size=STAMP_BYTES).digest()
