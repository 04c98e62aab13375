"""The store's own backups of its database: whole copies in the home's folder `backups`.

One is made when the first items are in, once a day, when the database has doubled, and before the schema
changes; the latest two are kept. After a retraction the older ones hold what was retracted, and are deleted.
In any case an old backup goes only when a newer one was read back whole. Files of blocks are not copied; a
restored database says of a block that is gone that it is not here.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import sqlite3
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from pathlib import Path
from urllib.parse import quote

from pknd.base.disk import sync_path
from pknd.base.system import (
    process_exists,
)
from pknd.storage.store.engine.soundness import problem_of
from pknd.storage.store.errors import BackupFailed, DiskFull, StoreDamaged
from pknd.storage.store.pause import COPY, Rollback, note_rollback

BACKUPS_NAME = "backups"
KEPT_BACKUPS = 2
"""The latest, and the one before it in case the latest already holds the damage."""
BACKUP_INTERVAL_MS = 24 * 3_600_000
_GROWTH = 2
"""So many times the size of its backup a database gets a new one: after an import, not a day later."""
_PAGES_AT_ONCE = 2048
_SPARE_PART = 8
"""This part of the database's size stays free beside a new backup."""
_SNAPSHOT = "backup-"
_NAME_FORMAT = "pkn-%Y%m%dT%H%M%S.db"


def backups(home: Path) -> list[Path]:
    """The backups of a home, newest first."""
    return sorted((home / BACKUPS_NAME).glob("pkn-*.db"), reverse=True)


def made_at(backup: Path) -> int:
    """When a backup was made, by its name; in ms since 1970."""
    return int(datetime.strptime(backup.name, _NAME_FORMAT).replace(tzinfo=UTC).timestamp() * 1000)


def newest_backup(home: Path) -> Path | None:
    found = backups(home)
    return found[0] if found else None


def backup_is_due(home: Path, *, now: int, size: int) -> bool:
    """Whether the last backup is a day old, or much smaller than the database; `now` in ms since 1970, `size`
    in bytes."""
    newest = newest_backup(home)
    if newest is None:
        return True
    about = newest.stat()
    # A clock that was put back must not put off the next backup for as long.
    return abs(now - about.st_mtime * 1000) >= BACKUP_INTERVAL_MS or size >= _GROWTH * about.st_size


def good_backups(home: Path) -> Iterator[Path]:
    """The backups that can be read whole, newest first; each is read when it is asked for."""
    for path in backups(home):
        with contextlib.suppress(sqlite3.Error):
            uri = f"file:{quote(bytes(path))}?mode=ro&immutable=1"
            with contextlib.closing(sqlite3.connect(uri, uri=True, isolation_level=None)) as connection:
                if problem_of(connection) is None:
                    yield path


def make_backup(
    source: sqlite3.Connection,
    home: Path,
    *,
    now: int,
    replace_all: bool = False,
    go_on: Callable[[], None] = lambda: None,
) -> Path:
    """Copy the database as one snapshot and read the copy; then delete what is beyond KEPT_BACKUPS, or all
    others with `replace_all`.

    Writers are not held up. The copy is synced before it gets its name. `go_on` is called now and then, and
    may raise.

    Raises:
        StoreDamaged: the database cannot be copied whole. DiskFull, BackupFailed, sqlite3.Error, OSError. In
            any case there is no new backup, and all earlier ones are still there.
    """
    folder = home / BACKUPS_NAME
    folder.mkdir(mode=0o700, exist_ok=True)
    remove_unfinished_backups(home)
    database = Path(source.execute("PRAGMA database_list").fetchone()[2])
    size = database.stat().st_size
    if shutil.disk_usage(folder).free < size + size // _SPARE_PART:
        # A copy that fails at its end would have taken the room of everything else that is written.
        raise DiskFull(folder)
    target = folder / datetime.fromtimestamp(now / 1000, UTC).strftime(_NAME_FORMAT)
    temporary = target.with_suffix(".new")
    try:
        temporary.touch(mode=0o600)
        with contextlib.closing(sqlite3.connect(temporary, isolation_level=None)) as copy:
            copy.execute("PRAGMA synchronous = OFF")

            def copied(*_: int) -> None:
                go_on()
                # Else the next sync of a write would wait until all of the copy is on disk.
                sync_path(temporary)

            _copy(source, copy, copied)
            # A copy is one file: no log of its own beside it.
            copy.execute("PRAGMA journal_mode = DELETE").fetchall()
            problem = problem_of(copy)
            if problem is None:
                # A user may put the copy in the place of the database by hand.
                note_rollback(copy, Rollback(COPY, as_of=now))
            sync_path(temporary)
        go_on()
        if problem is not None:
            is_whole = problem_of(source) is None
            raise BackupFailed(folder, problem) if is_whole else StoreDamaged(database, problem)
        temporary.rename(target)
        sync_path(folder)
    except BaseException:
        temporary.unlink(missing_ok=True)
        raise
    others = [path for path in backups(home) if path != target]
    # One from the future is of a clock that was wrong. It would count as the newest for as long.
    others.sort(key=lambda path: path.name > target.name)
    for old in others if replace_all else others[KEPT_BACKUPS - 1 :]:
        old.unlink(missing_ok=True)
    sync_path(folder)
    return target


def _copy(source: sqlite3.Connection, copy: sqlite3.Connection, copied: Callable[..., None]) -> None:
    # In one transaction: else a write by another connection would begin the copy anew.
    ours = not source.in_transaction
    if ours:
        source.execute("BEGIN")
    try:
        source.execute("SELECT 1 FROM sqlite_schema LIMIT 1").fetchone()
        source.backup(copy, pages=_PAGES_AT_ONCE, progress=copied, sleep=0)
    finally:
        if ours:
            source.execute("ROLLBACK")


def remove_unfinished_backups(home: Path) -> None:
    """For the daemon alone, which may have one of them in progress."""
    for path in (home / BACKUPS_NAME).glob("pkn-*.new*"):
        path.unlink(missing_ok=True)
    remove_left_snapshots(home)


def remove_left_snapshots(home: Path) -> None:
    """Delete copies of the database that a killed `pkn backup` left: retracted texts would stay in them."""
    for folder in home.glob(f"{_SNAPSHOT}*"):
        process = folder.name.removeprefix(_SNAPSHOT).partition("-")[0]
        if not process.isdecimal() or not process_exists(int(process)):
            shutil.rmtree(folder, ignore_errors=True)


def snapshot_prefix() -> str:
    """How the name of a folder begins in which this process keeps a copy of the database for a while."""
    return f"{_SNAPSHOT}{os.getpid()}-"
