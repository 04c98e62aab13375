"""Replacement of a home by a restored home. A crash at any moment loses neither of the two homes.

The complete new home is in one folder before anything is moved. That folder's name records the progress.
After a crash, the next start or restore does the remaining steps.
"""

import filecmp
import shutil
from datetime import UTC, datetime
from pathlib import Path

from pkn_system import presence, system
from pknd.base.disk import set_aside
from pknd.storage.backup.home_files import (
    LACKS_FILE_NAME,
    LAST_BACKUP_FILE_NAME,
    LAST_COPIES_FOLDER,
    list_last_copies,
)
from pknd.storage.keys.words import WORDS_SHOWN_FILE
from pknd.storage.store.engine.backups import snapshot_prefix
from pknd.storage.store.engine.replacement import REPAIRED_DATABASE_NAME, REVIEWED_FILE_NAME

UNPACKING_FOLDER = "restoring"
"""The folder that a backup is unpacked into. Its contents may be incomplete."""
SCRATCH_PREFIX = "restoring-"
"""Prefix of the folders in which a running daemon prepares a restore. They may hold keys."""
_TRIAL_MARK = "scratch-"
_STAGED_HOME_FOLDER_PREFIX = "restored-"
"""Prefix of the folder of a staged home, which is completely unpacked and waits to be installed.

A timestamp follows the prefix. The folder that receives the old home gets the same timestamp.
"""
_INSTALLING_FOLDER = "restored"
"""The new home's folder once the old home's files have been moved aside."""
OLD_HOME_PREFIX = "before-restore-"
HOME_ENTRY_NAMES = (
    "pkn.db",
    "pkn.db-wal",
    "pkn.db-shm",
    REPAIRED_DATABASE_NAME,
    "keys",
    "blocks",
    "config.toml",
    "backups",
    LAST_BACKUP_FILE_NAME,
    LACKS_FILE_NAME,
    WORDS_SHOWN_FILE,
)


def trial_prefix() -> str:
    """Return the prefix of a scratch folder that goes when its process has ended, or at the next start."""
    return f"{snapshot_prefix()}{_TRIAL_MARK}"


def install_restored_home(home: Path, *, now: int) -> Path | None:
    """Replace a home's contents with the backup that was unpacked inside it and synced to disk.

    Return the folder with the earlier contents, or None if there were none. `now` is in ms since 1970. The
    caller holds the home's lock.
    """
    old_home = stage_restored_home(home, home / UNPACKING_FOLDER, now=now)
    finish_restore(home)
    return old_home if presence.exists(old_home) else None


def stage_restored_home(home: Path, restored_home: Path, *, now: int) -> Path:
    """Stage an unpacked home: rename its folder, so that `finish_restore` will install it.

    Return the folder into which the old home will be moved.
    """
    timestamp = datetime.fromtimestamp(now / 1000, UTC).strftime("%Y%m%dT%H%M%S")
    while presence.exists(home / f"{OLD_HOME_PREFIX}{timestamp}"):
        timestamp += "+"
    system.sync_path(restored_home)
    system.rename(restored_home, home / f"{_STAGED_HOME_FOLDER_PREFIX}{timestamp}")
    system.sync_path(home)
    return home / f"{OLD_HOME_PREFIX}{timestamp}"


def has_staged_home(home: Path) -> bool:
    return any(home.glob(f"{_STAGED_HOME_FOLDER_PREFIX}*"))


def finish_restore(home: Path) -> None:
    """Install a staged (completely unpacked) home, or finish an installation that was interrupted.

    Also delete the folders of homes that were only partly unpacked, and those of trials.
    """
    if presence.exists(home / UNPACKING_FOLDER):
        shutil.rmtree(home / UNPACKING_FOLDER)
    for scratch_folder in (*home.glob(f"{SCRATCH_PREFIX}*"), *home.glob(f"backup-*-{_TRIAL_MARK}*")):
        # A file that another program holds open must not prevent the start. The next one tries again.
        shutil.rmtree(scratch_folder, ignore_errors=True)
    installing_folder = home / _INSTALLING_FOLDER
    for staged in home.glob(f"{_STAGED_HOME_FOLDER_PREFIX}*"):
        _move_old_home_aside(
            home, home / f"{OLD_HOME_PREFIX}{staged.name.removeprefix(_STAGED_HOME_FOLDER_PREFIX)}"
        )
        system.rename(staged, installing_folder)
        system.sync_path(home)
    if presence.exists(installing_folder):
        for entry in sorted(installing_folder.iterdir()):
            # An opened store leaves working files, of which the home has its own.
            if entry.name in HOME_ENTRY_NAMES:
                system.rename(entry, home / entry.name)
        _add_last_copies(installing_folder, home)
        system.sync_path(home)
        shutil.rmtree(installing_folder)


def _add_last_copies(restored_home: Path, home: Path) -> None:
    """Move a backup's last copies beside those that the home has, since each may be the only one."""
    folder = home / LAST_COPIES_FOLDER
    for path in list_last_copies(restored_home):
        folder.mkdir(mode=0o700, exist_ok=True)
        target = folder / path.name
        if presence.exists(target) and not filecmp.cmp(path, target, shallow=False):
            set_aside(target)
        system.rename(path, target)
        system.sync_path(folder)


def _move_old_home_aside(home: Path, old_home: Path) -> None:
    existing_paths = [path for name in HOME_ENTRY_NAMES if presence.entry_exists(path := home / name)]
    if existing_paths:
        old_home.mkdir(mode=0o700, exist_ok=True)
        (old_home / REVIEWED_FILE_NAME).touch(mode=0o600)
        for path in existing_paths:
            system.rename(path, old_home / path.name)
        system.sync_path(old_home)
