"""Replacement of a home by a restored one. A crash at any moment loses neither.

The whole new home lies in one folder before anything is moved. The name of that folder says how far the
change is, and the next start or restore carries out the rest.
"""

from __future__ import annotations

import os
import shutil
from datetime import UTC, datetime
from pathlib import Path

from pkn_system import system
from pknd.storage.store.engine.replacement import REPAIRED_NAME

UNPACKED_NAME = "restoring"
"""Not whole yet."""
SCRATCH_PREFIX = "restoring-"
"""Of the folders in which a running daemon prepares a restore. They may hold keys."""
_WHOLE = "restored-"
"""With the time that the folder of the earlier content gets in its name."""
_PLACING_NAME = "restored"
"""What was there before is set aside."""
_ASIDE = "before-restore-"
_MOVED = (
    "pkn.db",
    "pkn.db-wal",
    "pkn.db-shm",
    REPAIRED_NAME,
    "keys",
    "blocks",
    "config.toml",
    "backups",
)


def put_home_in_place(home: Path, *, now: int) -> Path | None:
    """Replace what is in a home by what is unpacked in it and on disk; where the earlier content is now, None
    if there was nothing. `now` in ms since 1970. The caller holds the home's lock."""
    aside = mark_as_next(home, home / UNPACKED_NAME, now=now)
    finish_placing(home)
    return aside if aside.exists() else None


def mark_as_next(home: Path, whole: Path, *, now: int) -> Path:
    """Have `finish_placing` put a whole home in place. Return the folder for the earlier content."""
    stamp = datetime.fromtimestamp(now / 1000, UTC).strftime("%Y%m%dT%H%M%S")
    while (home / f"{_ASIDE}{stamp}").exists():
        stamp += "+"
    system.sync_path(whole)
    system.rename(whole, home / f"{_WHOLE}{stamp}")
    system.sync_path(home)
    return home / f"{_ASIDE}{stamp}"


def has_next(home: Path) -> bool:
    return any(home.glob(f"{_WHOLE}*"))


def finish_placing(home: Path) -> None:
    """Carry out what a restore had begun, or delete what it had not unpacked whole."""
    if (home / UNPACKED_NAME).exists():
        shutil.rmtree(home / UNPACKED_NAME)
    for scratch in home.glob(f"{SCRATCH_PREFIX}*"):
        # A file that another program holds open must not prevent the start. The next one tries again.
        shutil.rmtree(scratch, ignore_errors=True)
    placing = home / _PLACING_NAME
    for whole in home.glob(f"{_WHOLE}*"):
        _set_aside(home, home / f"{_ASIDE}{whole.name.removeprefix(_WHOLE)}")
        system.rename(whole, placing)
        system.sync_path(home)
    if placing.exists():
        for entry in sorted(placing.iterdir()):
            # An opened store leaves working files, of which the home has its own.
            if entry.name in _MOVED:
                system.rename(entry, home / entry.name)
        system.sync_path(home)
        shutil.rmtree(placing)


def _set_aside(home: Path, aside: Path) -> None:
    there = [path for name in _MOVED if os.path.lexists(path := home / name)]
    if there:
        aside.mkdir(mode=0o700, exist_ok=True)
        for path in there:
            system.rename(path, aside / path.name)
        system.sync_path(aside)
