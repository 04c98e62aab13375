"""Dated backups of one home in a folder: a new one is added, and old ones go."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pknd.base.errors import DomainError
from pknd.storage.backup.completeness import INCOMPLETE, may_hold_more
from pknd.storage.backup.create import MadeBackup, Progress, make_backup
from pknd.storage.home import Home
from pknd.storage.keys.secrets import known_author, read_device_key
from pknd.storage.store.engine.readers import open_reader
from pknd.storage.store.pause import last_rollback

KEPT = 7
"""Backups of one home in the folder: a week."""


def add_backup(
    home: Home, folder: Path, *, now: int, random_bytes: Callable[[int], bytes], progress: Progress
) -> MadeBackup:
    """Add a backup to a folder, and delete the oldest ones once the new one was read back whole.

    The folder is never made: it may be on a drive that is not connected.

    Raises:
        DomainError, sqlite3.Error: as `make_backup`, or the disk refused. Earlier backups are still there.
    """
    device = read_device_key(home.keys)
    if not folder.is_dir():
        raise DomainError(
            ErrorCode.BAD_VALUE, f"the folder {folder} is not there", "connect its drive, or make the folder"
        )
    # Homes can share a folder. Each deletes its own backups alone.
    prefix = f"pkn-{'' if device is None else device.public.hex()[:8]}-"
    for unfinished in folder.glob(f".{prefix}*.new"):
        unfinished.unlink(missing_ok=True)
    name = f"{prefix}{datetime.fromtimestamp(now / 1000, UTC):%Y%m%dT%H%M%SZ}.backup"
    try:
        made = make_backup(
            home,
            folder / name,
            with_files=True,
            now=now,
            random_bytes=random_bytes,
            progress=progress,
            marked=True,
        )
    except OSError as error:
        problem = (error.strerror or str(error)).lower()
        raise DomainError("system", problem, "check the free space and the permissions there") from error
    # An incomplete backup displaces only its like.
    found = sorted(folder.glob(f"{prefix}*{INCOMPLETE if made.lacking else ''}.backup"))
    with closing(open_reader(home.database)) as db:
        author, rollback = known_author(home.keys), last_rollback(db)
    before_loss = [one for one in found if may_hold_more(one, author, rollback, now=now)]
    whole = [one for one in before_loss if not one.stem.endswith(INCOMPLETE)]
    # Backups dated by a clock that was ahead would otherwise displace all later ones.
    found.sort(key=lambda one: one.name <= Path(made.file).name)
    for old in found[:-KEPT]:
        if old not in (Path(made.file), *before_loss[-1:], *whole[-1:]):
            old.unlink()
    return made
