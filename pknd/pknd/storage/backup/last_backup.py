"""The note of this home's last backup: how far it reaches, and which backup last passed its check.

The note is a file, because backups run in another process and only the daemon writes to the database.
"""

import json
import os
import sqlite3
from dataclasses import asdict, field, replace
from pathlib import Path

from pkn_protocol.control.backups import CLOUD_FOLDER, DOWNLOAD, OTHER_DRIVE, SAME_DISK, CheckedBackup
from pkn_protocol.values import value_class
from pkn_system import presence
from pknd.base.disk import replace_file
from pknd.storage.backup.contents import is_old_schema
from pknd.storage.backup.home_files import LAST_BACKUP_FILE_NAME
from pknd.storage.backup.places import mount_point_of, place_of, probe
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
    mount_points: dict[str, str] = field(default_factory=dict)
    """For the files of `reach` and `passed`, where their drives were mounted."""


NO_BACKUP = LastBackup(0, "", Reach(), None)
_PLACES_ELSEWHERE = (OTHER_DRIVE, CLOUD_FOLDER)
"""The places at which a backup would outlive the home's disk."""


def note_backup(
    previous: LastBackup, backup: CheckedBackup, db: sqlite3.Connection, *, is_whole: bool
) -> LastBackup:
    """Make the note for a new backup, which has the database `db`."""
    reach = previous.reach
    if backup.place in _PLACES_ELSEWHERE and not is_old_schema(db):
        (draft_time,) = db.execute("SELECT coalesce(max(time), 0) FROM private_draft").fetchone()
        reach = Reach(backup.time, last_serial(db), draft_time, backup.file, backup.place)
    passed = backup if is_whole else previous.passed
    mount_points = previous.mount_points | {backup.file: str(mount_point_of(Path(backup.file)))}
    files = {noted.file for noted in (reach, passed) if noted and noted.file}
    mount_points = {file: mount_point for file, mount_point in mount_points.items() if file in files}
    return LastBackup(backup.time, backup.file or previous.file, reach, passed, mount_points)


def save_last_backup(folder: Path, last_backup: LastBackup) -> None:
    replace_file(folder / LAST_BACKUP_FILE_NAME, json.dumps(asdict(last_backup)).encode())


def note_failed_check(home: Path, file: Path) -> None:
    """Stop counting on the last backup, if that is the file which a trial has found damaged."""
    last_backup = read_last_backup(home)
    if last_backup.file and Path(last_backup.file) == file:
        is_same = last_backup.passed is not None and last_backup.passed.file == last_backup.file
        passed = None if is_same else last_backup.passed
        save_last_backup(home, replace(last_backup, time=0, reach=Reach(), passed=passed))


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
        mount_points = dict(fields.get("mount_points", {}))
        return LastBackup(int(fields["time"]), str(fields["file"]), reach, passed, mount_points)
    except OSError, ValueError, KeyError, TypeError:
        return NO_BACKUP


def as_it_lies_now(last_backup: LastBackup, home: Path) -> LastBackup:
    """Judge the places of the backups anew, and leave out those whose files are gone. Blocking.

    One on a drive that is away, or does not answer, keeps its place.
    """
    reach = last_backup.reach
    passed = last_backup.passed
    noted_places = {Path(backup.file): backup.place for backup in (reach, passed) if backup and backup.file}

    def find_place(file: Path) -> tuple[Path, str | None]:
        if presence.exists(file):
            return file, place_of(file.parent, home)
        is_away = noted_places[file] == OTHER_DRIVE and _is_unmounted(file, last_backup, home)
        return file, OTHER_DRIVE if is_away else None

    places = noted_places | dict(probe(find_place, noted_places))
    if reach.file and places[Path(reach.file)] not in _PLACES_ELSEWHERE:
        reach = Reach()
    if passed and passed.file:
        place = places[Path(passed.file)]
        passed = None if place is None else replace(passed, place=place)
    return replace(last_backup, reach=reach, passed=passed)


def _is_unmounted(file: Path, last_backup: LastBackup, home: Path) -> bool:
    if mount_point := last_backup.mount_points.get(str(file)):
        return not (presence.exists(mount_point) and os.path.ismount(mount_point))
    # Releases up to 0.14 noted none. What remains of an unmounted drive's path is on the home's disk.
    remaining_folder = next((folder for folder in file.parents if presence.exists(folder)), home)
    return remaining_folder.is_relative_to("/run/media") or place_of(remaining_folder, home) == SAME_DISK
