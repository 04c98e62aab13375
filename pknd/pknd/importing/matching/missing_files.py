"""Imported files that are no longer at their paths."""

import os
import sqlite3
from collections.abc import Collection, Iterable, Sequence
from itertools import chain
from pathlib import Path

from pkn_system import presence
from pknd.formats.capture.files.clutter import cloud_placeholder_names, name_behind_placeholder
from pknd.formats.capture.files.folder import FoundFile
from pknd.storage.store.sources.source_files import find_vacated_bans, mount_point_mark, source_paths_below


def find_missing_paths(db: sqlite3.Connection, folder: Path, present: Iterable[str | Path]) -> set[Path]:
    """Find the imported files below a folder that are certainly missing. Blocking.

    `present` are the files that a walk has found. An ignored, unreadable or cloud-only file is not missing.
    """
    unseen = source_paths_below(db, folder).difference(map(os.fsencode, present))
    return {
        path
        for path in map(Path, map(os.fsdecode, unseen))
        if all(
            presence.is_surely_gone(path.with_name(name))
            for name in (path.name, *cloud_placeholder_names(path.name))
        )
    }


def find_freed_names(
    db: sqlite3.Connection, folder: Path, found: Iterable[str | Path], left_out: Sequence[FoundFile]
) -> set[bytes]:
    """Find the hashed paths of the retracted files below a folder that are certainly missing."""
    paths = [file.path for file in left_out]
    in_cloud = (path.with_name(name) for path in paths if (name := name_behind_placeholder(path.name)))
    return find_vacated_bans(db, folder, chain(found, paths, in_cloud))


def find_new_mounts(db: sqlite3.Connection, files: Iterable[Path]) -> list[Path]:
    """Find the mount points above files that are not marked yet. Unmounted, they look ordinary. Blocking."""
    folders = {above for folder in {file.parent for file in files} for above in (folder, *folder.parents)}
    return [path for path in folders if os.path.ismount(path) and not mount_point_mark(path).exists(db)]


def is_on_absent_drive(db: sqlite3.Connection, file: Path, roots: Collection[Path]) -> bool:
    inner = (folder for folder in file.parents if any(map(folder.is_relative_to, roots)))
    return any(mount_point_mark(folder).exists(db) and not os.path.ismount(folder) for folder in inner)
