"""Replacement of a damaged database by a repaired one. A power cut at any moment loses neither file.

The damaged files are first hard-linked or copied to a folder below `damaged/`. Then the new file is renamed
to `repaired.db`. From then on the repair counts as done, and the next start finishes an interrupted
replacement.

The old write-ahead log is deleted before the new file replaces the database, because SQLite would replay that
log into the new file.
"""

import contextlib
import shutil
from datetime import UTC, datetime
from pathlib import Path

from pkn_system import presence, system

REPAIRED_DATABASE_NAME = "repaired.db"
WORK_FOLDER_NAME = "repairing"
DAMAGED_FOLDER_NAME = "damaged"
REVIEWED_FILE_NAME = "reviewed"
"""File in a set-aside home that gets the time of the review. A home without it is never deleted."""


def save_damaged_database(database: Path, *, now: int) -> Path:
    """Hard-link or copy the database and its write-ahead log into a new folder. Return the folder.

    `now` is in ms since 1970.

    Raises:
        OSError: the volume has no hard links, and no room for copies.
    """
    parent = database.parent / DAMAGED_FOLDER_NAME
    parent.mkdir(mode=0o700, exist_ok=True)
    name = datetime.fromtimestamp(now / 1000, UTC).strftime("%Y%m%dT%H%M%S")
    folder = parent / name
    number = 1
    while True:
        try:
            folder.mkdir(mode=0o700)
            break
        except FileExistsError:
            number += 1
            folder = parent / f"{name}-{number}"
    (folder / REVIEWED_FILE_NAME).touch(mode=0o600)
    for path in (database, _append_name_suffix(database, "-wal")):
        if presence.exists(path):
            link_or_copy(path, folder / path.name)
    system.sync_path(folder)
    system.sync_path(parent)
    system.sync_path(database.parent)
    return folder


def link_or_copy(path: Path, target: Path) -> None:
    """Make a hard link to a file, or a copy if the volume has no hard links."""
    try:
        target.hardlink_to(path)
    except OSError:
        shutil.copy2(path, target)
        system.sync_path(target)


def install_repaired_database(repaired: Path, database: Path) -> None:
    """Replace the database with a repaired one, which must be closed."""
    system.sync_path(repaired)
    system.rename(repaired, database.with_name(REPAIRED_DATABASE_NAME))
    system.sync_path(database.parent)
    finish_replacing(database)


def finish_replacing(database: Path) -> bool:
    """Finish a pending replacement of the database, and return whether there was one.

    The caller holds the home's lock.
    """
    home = database.parent
    repaired_database = home / REPAIRED_DATABASE_NAME
    was_replacement_pending = presence.exists(repaired_database)
    if was_replacement_pending:
        for path in (_append_name_suffix(database, "-wal"), _append_name_suffix(database, "-shm")):
            system.delete(path)
        system.sync_path(home)
        system.rename(repaired_database, database)
        system.sync_path(home)
    if presence.exists(home / WORK_FOLDER_NAME):
        shutil.rmtree(home / WORK_FOLDER_NAME)
    return was_replacement_pending


def make_work_folder(home: Path) -> Path:
    """Make an empty folder to build a database in. `finish_replacing` deletes it after a crash."""
    folder = home / WORK_FOLDER_NAME
    with contextlib.suppress(FileNotFoundError):
        shutil.rmtree(folder)
    folder.mkdir(mode=0o700)
    return folder


def _append_name_suffix(database: Path, ending: str) -> Path:
    return database.with_name(database.name + ending)
