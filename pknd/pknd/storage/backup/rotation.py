"""Rotation of one home's dated backups in a folder: a new backup is added, and the oldest are deleted."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pknd.base.errors import DomainError
from pknd.storage.backup.completeness import INCOMPLETE_SUFFIX, may_hold_unique_data
from pknd.storage.backup.create import BackupReport, Progress, make_backup
from pknd.storage.home import Home
from pknd.storage.keys.secrets import read_author_id, read_device_key
from pknd.storage.store.engine.readers import open_reader
from pknd.storage.store.pause import last_rollback

KEPT_NIGHTLY_BACKUPS = 7
"""Number of one home's backups that the folder keeps, which covers a week."""


def add_backup(
    home: Home, folder: Path, *, now: int, random_bytes: Callable[[int], bytes], progress: Progress
) -> BackupReport:
    """Add a backup to a folder, and delete the oldest backups once the new one is verified.

    The folder is never created, since it may be on a drive that is not connected. After any error, the
    earlier backups are still there.

    Raises:
        DomainError, sqlite3.Error: for the same reasons as in `make_backup`, or because the folder is missing
            or cannot be written.
    """
    device_key = read_device_key(home.keys)
    if not folder.is_dir():
        raise DomainError(
            ErrorCode.BAD_VALUE, f"the folder {folder} is not there", "connect its drive, or make the folder"
        )
    # Homes can share a folder. Each deletes its own backups alone.
    prefix = f"pkn-{'' if device_key is None else device_key.public.hex()[:8]}-"
    for unfinished_file in folder.glob(f".{prefix}*.new"):
        unfinished_file.unlink(missing_ok=True)
    name = f"{prefix}{datetime.fromtimestamp(now / 1000, UTC):%Y%m%dT%H%M%SZ}.backup"
    try:
        report = make_backup(
            home,
            folder / name,
            with_files=True,
            now=now,
            random_bytes=random_bytes,
            progress=progress,
            mark_incomplete=True,
        )
    except OSError as error:
        problem = (error.strerror or str(error)).lower()
        raise DomainError("system", problem, "check the free space and the permissions there") from error
    # An incomplete backup displaces only other incomplete backups.
    backups = sorted(folder.glob(f"{prefix}*{INCOMPLETE_SUFFIX if report.lacking else ''}.backup"))
    with closing(open_reader(home.database)) as db:
        author = read_author_id(home.keys)
        rollback = last_rollback(db)
    unique_backups = [backup for backup in backups if may_hold_unique_data(backup, author, rollback, now=now)]
    complete_unique_backups = [
        backup for backup in unique_backups if not backup.stem.endswith(INCOMPLETE_SUFFIX)
    ]
    # Backups dated by a clock that was ahead would otherwise displace all later ones.
    backups.sort(key=lambda backup: backup.name <= Path(report.file).name)
    for old_backup in backups[:-KEPT_NIGHTLY_BACKUPS]:
        if old_backup not in (Path(report.file), *unique_backups[-1:], *complete_unique_backups[-1:]):
            old_backup.unlink()
    return report
