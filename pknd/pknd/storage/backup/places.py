"""Folders for backups: the drives and cloud folders of this computer, and the faults of a drive."""

import errno
import os
import threading
from collections.abc import Callable, Iterable
from concurrent.futures import Future, wait
from functools import partial
from pathlib import Path
from string import ascii_uppercase
from typing import NamedTuple

from pkn_protocol.amounts import size
from pkn_protocol.control.backups import CLOUD_FOLDER, MEMORY, OTHER_DRIVE, SAME_DISK
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.status import LogLevel
from pkn_system import presence, system
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.formats.capture.files.clutter import MAILBOX_FOLDER
from pknd.storage.backup.clouds import is_in_use, list_cloud_folders

IN_HOME = "home"
"""The place of a backup inside the home, which counts as no backup."""
DRIVE_MISSING = "drive-missing"
"""The code of the error for a backup folder that is not there."""
SUGGESTED_FOLDER_NAME = "pkn backups"
_MOUNT_PARENTS = ("/media", "/run/media", "/mnt", "/Volumes")
_PROBE_SECONDS = 2.0
"""Longest wait for a look at a drive that may hang."""
_FAT32_MAX_FILE_BYTES = 2**32 - 1
FULL_DRIVE_ERRNOS = (errno.ENOSPC, getattr(errno, "EDQUOT", errno.ENOSPC))

_probed_paths: set[Path] = set()
"""The paths at which a thread has outlasted its time. No further thread is started for them."""


class Suggestion(NamedTuple):
    """A folder for backups, which need not exist yet, with the name of its drive or cloud storage."""

    folder: Path
    name: str
    place: str


def probe[T](look: Callable[[Path], T], paths: Iterable[Path]) -> list[T]:
    """Call `look` for each path, and return the results that come in time and without error. Blocking."""
    futures = {path: Future[T]() for path in paths if path not in _probed_paths}

    def run(path: Path) -> None:
        try:
            futures[path].set_result(look(path))
        except OSError as error:
            futures[path].set_exception(error)

    for path in futures:
        # A thread of a pool would keep the daemon from ending while its drive hangs.
        threading.Thread(target=run, args=(path,), name="pkn-probe", daemon=True).start()
    finished, _ = wait(futures.values(), _PROBE_SECONDS)
    for path, future in futures.items():
        if future not in finished:
            _probed_paths.add(path)
            future.add_done_callback(partial(_forget_probe, path))
    return [future.result() for future in futures.values() if future in finished and not future.exception()]


def _forget_probe(path: Path, _: object) -> None:
    _probed_paths.discard(path)


def suggest_folders(home: Path) -> list[Suggestion]:
    """Find the other drives and the user's own cloud folders. Nothing is written. Blocking."""
    user = Path.home().name
    parents = [Path(parent, name) for parent in _MOUNT_PARENTS for name in ("", user)]
    drives = [path for paths in probe(_list_entries, parents) for path in paths]
    drives += [root for letter in ascii_uppercase if (root := Path(f"{letter}:/")).is_absolute()]
    clouds = [cloud for cloud in _find_clouds() if "SharedLibraries" not in cloud.name]

    def suggest(root: Path) -> Suggestion | None:
        # A folder with a team's mailbox is shared with that team.
        if (
            not presence.is_dir(root)
            or not os.access(root, os.W_OK)
            or presence.exists(root / MAILBOX_FOLDER)
        ):
            return None
        folder = root / SUGGESTED_FOLDER_NAME
        if root.name.startswith("GoogleDrive-"):
            return None  # Only the drives within it take files.
        if root in clouds:
            name = "iCloud Drive" if root.name == "com~apple~CloudDocs" else root.name
            return Suggestion(folder, name, CLOUD_FOLDER) if system.is_own(root) and is_in_use(root) else None
        is_other_drive = os.path.ismount(root) and _place_by_disk(root, home) == OTHER_DRIVE
        return Suggestion(folder, root.name or root.drive, OTHER_DRIVE) if is_other_drive else None

    return [suggestion for suggestion in probe(suggest, [*drives, *clouds]) if suggestion]


def create_suggested_folder(folder: Path, home: Path) -> None:
    """Create a folder that the user has chosen among the suggestions. Raises DomainError. Blocking."""
    if folder not in [suggestion.folder for suggestion in suggest_folders(home)]:
        raise DomainError(ErrorCode.BAD_VALUE, f"{folder.parent} is not there any more", "connect its drive")
    try:
        folder.mkdir(exist_ok=True)
    except OSError as error:
        raise explain_drive_error(error, folder, 0) from error


def _list_entries(folder: Path) -> list[Path]:
    return sorted(folder.iterdir())


def _find_clouds() -> list[Path]:
    return [path for paths in probe(list_cloud_folders, [Path.home()]) for path in paths]


def place_of(folder: Path, home: Path) -> str:
    """Tell whether an existing folder is in the home, a cloud, memory, the home's disk or another drive."""
    real_folder = folder.resolve()
    if real_folder.is_relative_to(home.resolve()):
        return IN_HOME
    enclosing_clouds = filter(real_folder.is_relative_to, probe(Path.resolve, _find_clouds()))
    if any(probe(is_in_use, enclosing_clouds)):
        return CLOUD_FOLDER
    return _place_by_disk(real_folder, home)


def _place_by_disk(folder: Path, home: Path) -> str:
    if folder.stat().st_dev == home.stat().st_dev:
        return SAME_DISK
    try:
        disks, home_disks = system.disks_of(folder), system.disks_of(home)
    except OSError as error:
        log.event("backup.unknown_disk", LogLevel.WARNING, error=str(error))
        return SAME_DISK
    if not disks:
        return MEMORY
    return OTHER_DRIVE if disks.isdisjoint(home_disks) else SAME_DISK


def mount_point_of(folder: Path) -> Path:
    real_folder = folder.resolve()
    return next((path for path in (real_folder, *real_folder.parents) if os.path.ismount(path)), real_folder)


def check_drive(folder: Path, earlier_mount_point: str | None) -> None:
    """Raise DomainError if a folder is missing, or is only the empty mount point of its drive.

    `earlier_mount_point` is the one that the folder had at the last backup.
    """
    try:
        is_there = presence.is_dir(folder)
    except PermissionError as error:
        raise explain_drive_error(error, folder, 0) from error
    except OSError:
        is_there = False  # A network drive that is away gives errors of many kinds.
    if not is_there:
        raise DomainError(
            DRIVE_MISSING, f"the folder {folder} is not there", "connect its drive, or make the folder"
        )
    if any(folder.glob("pkn-*.backup")):
        return
    mount_point = mount_point_of(folder)
    is_bare = any(
        folder.resolve().is_relative_to(parent) and not mount_point.is_relative_to(parent)
        for parent in map(Path.resolve, map(Path, _MOUNT_PARENTS))
    )
    earlier = Path(earlier_mount_point or mount_point)
    # A restored home's earlier computer may have had a volume of its own for the users' folders.
    is_unmounted = mount_point in earlier.parents and not Path.home().is_relative_to(earlier)
    if is_bare or is_unmounted:
        raise DomainError(
            DRIVE_MISSING,
            f"no drive is mounted at {folder}",
            "connect its drive, or choose another folder",
        )


def explain_drive_error(error: OSError, folder: Path, backup_bytes: int) -> DomainError:
    """Say why a backup of about `backup_bytes` could not be written into a folder."""
    reason = (error.strerror or str(error)).lower()
    if error.errno in FULL_DRIVE_ERRNOS:
        problem = f"the drive of {folder} is full ({reason}), and a backup needs about {size(backup_bytes)}"
        return DomainError("system", problem, "free some space there, or choose a larger drive")
    if error.errno == errno.EFBIG:
        problem = f"a backup of about {size(backup_bytes)} is too large for one file in {folder}"
        hint = f"FAT32 allows {size(_FAT32_MAX_FILE_BYTES)}; use a drive with exFAT, NTFS or the like"
        return DomainError("system", problem, hint)
    hints = {
        errno.EROFS: "remove the drive's write protection, or repair its file system",
        errno.EACCES: "check the folder's owner and permissions",
        errno.EPERM: "check the folder's owner and permissions",
        errno.ENOENT: "connect its drive, or make the folder",
    }
    hint = hints.get(error.errno or 0, "check the drive and its connection, or choose another folder")
    return DomainError("system", f"the backup could not be written to {folder}: {reason}", hint)
