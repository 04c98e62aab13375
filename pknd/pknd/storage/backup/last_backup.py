"""The note of this home's last backup: how far it reaches, and which backup last passed its check.

The note is a file, because backups run in another process and only the daemon writes to the database.
"""

from __future__ import annotations

import json
import sqlite3
from dataclasses import asdict, replace
from pathlib import Path

from pkn_protocol.control.backups import DOWNLOAD, OTHER_DRIVE, SAME_DISK, CheckedBackup
from pkn_protocol.values import value_class
from pknd.base.disk import replace_file
from pknd.storage.backup.contents import is_old_schema
from pknd.storage.backup.home_files import LAST_BACKUP_FILE_NAME
from pknd.storage.backup.places import probe
from pknd.storage.store.records.sync.marks import last_serial


@value_class
class Reach:
    """The extent of the last backup that may exist elsewhere: on another drive, or in a cloud folder."""

    time: int = 0
    serial: int = 0
    """The backup has the records up to this rowid."""
    draft_time: int = 0
    """The time of the newest draft that it has."""
    file: str = ""
    place: str = ""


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
    if backup.place not in (SAME_DISK, DOWNLOAD) and not is_old_schema(db):
        (draft_time,) = db.execute("SELECT coalesce(max(time), 0) FROM private_draft").fetchone()
        reach = Reach(backup.time, last_serial(db), draft_time, backup.file, backup.place)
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
        reach = Reach(**fields["reach"])
        if passed and passed.time == reach.time and not reach.place:
            # Release 0.13 noted no file for the reach, and counted a download.
            is_download = passed.place == DOWNLOAD
            reach = Reach() if is_download else replace(reach, file=passed.file, place=passed.place)
        return LastBackup(int(fields["time"]), str(fields["file"]), reach, passed)
    except (OSError, ValueError, KeyError, TypeError):
        return NO_BACKUP


def without_gone_files(last_backup: LastBackup, home: Path) -> LastBackup:
    """Leave out the backups whose files are gone. One on a drive that is away still counts. Blocking."""
    reach = last_backup.reach
    passed = last_backup.passed
    places = {Path(backup.file): backup.place for backup in (reach, passed) if backup and backup.file}

    def find_if_gone(file: Path) -> Path | None:
        if file.exists():
            return None
        # The folder of an unmounted drive is missing, or is an empty one on the home's disk.
        is_away = places[file] == OTHER_DRIVE and file.parent.stat().st_dev == home.stat().st_dev
        return None if is_away else file

    gone_files = probe(find_if_gone, places) if places else []
    return replace(
        last_backup,
        reach=Reach() if Path(reach.file) in gone_files else reach,
        passed=None if passed and Path(passed.file) in gone_files else passed,
    )
