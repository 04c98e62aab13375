"""The note of this home's last backup: how far it reaches, and which backup last passed its check.

The note is a file, because backups run in another process and only the daemon writes to the database.
"""

from __future__ import annotations

import json
import sqlite3
from dataclasses import asdict
from pathlib import Path

from pkn_protocol.control.backups import SAME_DISK, CheckedBackup
from pkn_protocol.values import value_class
from pknd.base.disk import replace_file
from pknd.storage.backup.contents import is_old_schema
from pknd.storage.backup.home_files import LAST_BACKUP_FILE_NAME
from pknd.storage.store.records.sync.marks import last_serial


@value_class
class Reach:
    """The extent of the last backup that is not on the home's disk."""

    time: int = 0
    serial: int = 0
    """The backup has the records up to this rowid."""
    draft_time: int = 0
    """The time of the newest draft that it has."""


@value_class
class LastBackup:
    """The last backup, which may be incomplete, and the last one that `passed` its check."""

    time: int
    file: str
    """The path of the last one that was no download."""
    reach: Reach
    passed: CheckedBackup | None


NO_BACKUP = LastBackup(0, "", Reach(), None)


def note_backup(
    previous: LastBackup, backup: CheckedBackup, db: sqlite3.Connection, *, is_whole: bool
) -> LastBackup:
    """Make the note for a new backup, which has the database `db`."""
    reach = previous.reach
    # A backup on the home's disk would be lost together with this computer.
    if backup.place != SAME_DISK and not is_old_schema(db):
        (draft_time,) = db.execute("SELECT coalesce(max(time), 0) FROM private_draft").fetchone()
        reach = Reach(backup.time, last_serial(db), draft_time)
    return LastBackup(
        backup.time, backup.file or previous.file, reach, backup if is_whole else previous.passed
    )


def save_last_backup(folder: Path, last_backup: LastBackup) -> None:
    replace_file(folder / LAST_BACKUP_FILE_NAME, json.dumps(asdict(last_backup)).encode())


def note_failed_check(home: Path, file: Path) -> None:
    """Stop counting on the last backup, if that is the file which a trial has found damaged."""
    last_backup = read_last_backup(home)
    if last_backup.file and Path(last_backup.file) == file:
        is_same = last_backup.passed is not None and last_backup.passed.file == last_backup.file
        save_last_backup(
            home, LastBackup(0, last_backup.file, Reach(), None if is_same else last_backup.passed)
        )


def read_last_backup(home: Path) -> LastBackup:
    """Read the note. A damaged one counts as missing, so that nothing is called backed up without proof."""
    try:
        fields = json.loads((home / LAST_BACKUP_FILE_NAME).read_bytes())
        passed = fields["passed"] and CheckedBackup(**fields["passed"])
        return LastBackup(int(fields["time"]), str(fields["file"]), Reach(**fields["reach"]), passed)
    except (OSError, ValueError, KeyError, TypeError):
        return NO_BACKUP
