"""Rotation of one home's dated backups in a folder: a new backup is added, and older ones thin out."""

import os
import re
import shutil
from collections.abc import Callable, Collection, Mapping
from contextlib import closing, suppress
from datetime import UTC, datetime
from hashlib import blake2b
from pathlib import Path

from pkn_system import system
from pknd.storage.backup.completeness import (
    INCOMPLETE_SUFFIX,
    may_hold_unique_data,
    read_lacks,
    time_of_backup,
)
from pknd.storage.backup.contents import Lack, Progress
from pknd.storage.backup.create import BackupReport, DriveFull, make_backup
from pknd.storage.backup.places import FULL_DRIVE_ERRNOS, check_drive, explain_drive_error
from pknd.storage.backup.thinning import RECENT_BACKUPS, choose_aged, rank_for_deletion
from pknd.storage.home import Home
from pknd.storage.keys.secrets import read_author_id, read_device_key
from pknd.storage.store.engine.readers import open_reader
from pknd.storage.store.pause import RESTORE, last_rollback
from pknd.storage.store.settings import NIGHTLY_BACKUP, RESTORED_AT

_DAY_MS = 24 * 3_600_000
_TIME_FORMAT = "%Y%m%dT%H%M%SZ"
_MIN_PROBE_BYTES = 4096
_PROBE_CHUNK_BYTES = 1024 * 1024


def add_backup(
    home: Home, folder: Path, *, now: int, random_bytes: Callable[[int], bytes], progress: Progress
) -> BackupReport:
    """Add a backup to a folder, and thin out the older backups once the new one is verified.

    The folder is never created, since it may be on a drive that is not connected. On a full drive, older
    backups make room for the new one, but never the last good one.

    Raises:
        DomainError, sqlite3.Error: for the same reasons as in `make_backup`, or because the folder is missing
            or cannot be written.
    """
    series = _BackupSeries(home, folder, now)

    def make() -> BackupReport:
        return make_backup(
            home,
            series.new_path,
            with_files=True,
            now=now,
            random_bytes=random_bytes,
            progress=progress,
            mark_incomplete=True,
            make_room=series.make_room,
        )

    try:
        check_drive(folder, series.earlier_mount_point)
        series.delete_unfinished()
    except OSError as error:
        raise explain_drive_error(error, folder, 0) from error
    try:
        report = make()
    except DriveFull:
        if not series.make_room_under_quota(random_bytes, progress):
            raise
        report = make()
    series.thin_out(report)
    return report


class _BackupSeries:
    """The backups of one home in a folder. Homes can share a folder, and each deletes only its own."""

    def __init__(self, home: Home, folder: Path, now: int) -> None:
        self._home = home
        self._folder = folder
        self._now = now
        with closing(open_reader(home.database)) as db:
            self._rollback = last_rollback(db)
            last_night = NIGHTLY_BACKUP.get(db) or {}
            restored_at = RESTORED_AT.get(db)
        if restored_at is None and self._rollback is not None and self._rollback.cause == RESTORE:
            restored_at = self._rollback.time  # Releases up to 0.13 noted only the rollback.
        self._prefix = f"pkn-{_name_series(home, restored_at)}-"
        self.new_path = (
            folder / f"{self._prefix}{datetime.fromtimestamp(now / 1000, UTC):{_TIME_FORMAT}}.backup"
        )
        is_same_folder = last_night.get("folder") == str(folder)
        self.earlier_mount_point: str | None = last_night.get("mount") if is_same_folder else None
        self._needed_bytes = 0
        self._known_lacks: Collection[Lack] = ()

    def delete_unfinished(self) -> None:
        for unfinished_file in self._folder.glob(f".{self._prefix}*.new"):
            unfinished_file.unlink(missing_ok=True)

    def make_room(self, needed_bytes: int, lacks: Collection[Lack]) -> None:
        """Delete old backups if the drive lacks room for the new one. `lacks` are those known so far."""
        self._needed_bytes = needed_bytes
        self._known_lacks = lacks
        usage = shutil.disk_usage(self._folder)
        # Some mounts report no size at all.
        if usage.total and usage.free < needed_bytes:
            self._free(needed_bytes - usage.free, self._list_spare())

    def make_room_under_quota(self, random_bytes: Callable[[int], bytes], progress: Progress) -> bool:
        """Delete old backups on a drive that is full, although it reports enough room."""
        usage = shutil.disk_usage(self._folder)
        spare = self._list_spare()
        if not spare or (usage.total and usage.free < self._needed_bytes):
            return False
        try:
            room = self._measure_room(random_bytes(_PROBE_CHUNK_BYTES), progress)
        except OSError as error:
            raise explain_drive_error(error, self._folder, self._needed_bytes) from error
        finally:
            # The next attempt tries again, and reports a failure.
            with suppress(OSError):
                self.delete_unfinished()
        if not room:
            # The drive may be any amount over its quota, so risk only the past week's backups.
            spare = [
                backup for backup in spare if self._now // _DAY_MS - self._day_of(backup) < RECENT_BACKUPS
            ]
        return self._free(self._needed_bytes - room, spare)

    def _measure_room(self, chunk: bytes, progress: Progress) -> int:
        """Fill the drive with files of halving sizes, and return how many bytes it has taken.

        A network drive may refuse a file only when it is closed, and not say how much is missing.
        """
        room = 0
        probe_bytes = self._needed_bytes
        while (probe_bytes := probe_bytes // 2) >= _MIN_PROBE_BYTES:
            probe = self._folder / f".{self._prefix}{probe_bytes}.new"
            try:
                with probe.open("wb", buffering=0) as file:
                    while file.tell() < probe_bytes:
                        file.write(chunk[: probe_bytes - file.tell()])
                        progress(room + file.tell(), self._needed_bytes, "measuring the room")
                    system.sync_file(file.fileno())
                room += probe_bytes
            except OSError as error:
                probe.unlink(missing_ok=True)
                if error.errno not in FULL_DRIVE_ERRNOS:
                    raise
        return room

    def _free(self, wanted_bytes: int, spare: Collection[Path]) -> bool:
        """Delete spare backups, and tell whether that was done. None goes if all are too few."""
        sizes = {backup: backup.stat().st_size for backup in spare}
        if not sizes or sum(sizes.values()) < wanted_bytes:
            return False
        for backup, backup_bytes in sizes.items():
            if wanted_bytes > 0:
                backup.unlink()
                wanted_bytes -= backup_bytes
        return True

    def _list_spare(self) -> list[Path]:
        """List the backups that may make room, in the order in which they do."""
        backups = self._list()
        lack_times = {lack.received: self._now for lack in self._known_lacks}
        lack_times |= read_lacks(self._home.folder).times
        kept = {*backups[-1:], *_only_complete(backups)[-1:], *self._find_irreplaceable(backups, lack_times)}
        # After a clock was set back, the newest backups are dated in the future.
        by_name = sorted(backups)
        kept |= {*by_name[-1:], *_only_complete(by_name)[-1:]}
        complete = {backup: self._day_of(backup) for backup in _only_complete(backups)}
        ranks = rank_for_deletion(list(complete.values()), self._now // _DAY_MS)
        spare = [backup for backup in backups if backup not in kept]
        return sorted(spare, key=lambda backup: ranks[complete[backup]] if backup in complete else -1)

    def thin_out(self, report: BackupReport) -> None:
        backups = self._list()
        new_backup = Path(report.file)
        irreplaceable = self._find_irreplaceable(backups, read_lacks(self._home.folder).times)
        backups = [backup for backup in backups if backup == new_backup or backup not in irreplaceable]
        if report.lacking:
            # An incomplete backup displaces only other incomplete backups.
            backups = [backup for backup in backups if _is_incomplete(backup)]
        older, recent = backups[:-RECENT_BACKUPS], backups[-RECENT_BACKUPS:]
        by_day = {self._day_of(backup): backup for backup in _only_complete(older) or older}
        kept = {new_backup} | {by_day[day] for day in choose_aged(list(by_day), self._day_of(recent[0]))}
        for old_backup in older:
            if old_backup not in kept:
                # Another program may hold it open. The new backup is good, and the next night tries again.
                with suppress(OSError):
                    old_backup.unlink()

    def _list(self) -> list[Path]:
        """List the backups, the oldest first."""
        names = sorted(name for name in os.listdir(self._folder) if self._is_own_name(name))  # noqa: PTH208
        # Backups dated by a clock that was ahead would otherwise displace all later ones.
        names.sort(key=lambda name: name.partition(".")[0] <= self.new_path.stem)
        return [self._folder / name for name in names]

    def _is_own_name(self, name: str) -> bool:
        return bool(re.fullmatch(rf"{self._prefix}\d{{8}}T\d{{6}}Z.*\.backup", name))

    def _day_of(self, backup: Path) -> int:
        moment = datetime.fromisoformat(backup.name.removeprefix(self._prefix).partition("Z")[0] + "Z")
        return int(moment.timestamp() * 1000) // _DAY_MS

    def _find_irreplaceable(self, backups: list[Path], lack_times: Mapping[int, int]) -> set[Path]:
        """Find the backups that may hold something which the home has lost.

        `lack_times` maps the time at which a lacking content was stored to the time at which it was first
        missed. The last backup before that has it, unless a release without the check of contents made that
        backup. So the first one after it was stored is kept too.
        """
        by_name = sorted(backups)
        author = read_author_id(self._home.keys)
        undone = [
            path for path in by_name if may_hold_unique_data(path, author, self._rollback, now=self._now)
        ]
        irreplaceable = {*undone[-1:], *_only_complete(undone)[-1:]}
        dated = sorted((time, path) for path in by_name if (time := time_of_backup(path)) is not None)
        for stored_at, missed_at in lack_times.items():
            later = [(time, path) for time, path in dated if time >= stored_at]
            irreplaceable.update(path for _, path in later[:1])
            irreplaceable.update([path for time, path in later if time < missed_at][-1:])
        return irreplaceable


def _name_series(home: Home, restored_at: int | None) -> str:
    """Name a home's series. A restore begins a new one, since the old computer may go on with its own."""
    device_key = read_device_key(home.keys)
    name = b"" if device_key is None else device_key.public
    if restored_at is not None:
        name = blake2b(b"%s%d" % (name, restored_at)).digest()
    return name.hex()[:8]


def _is_incomplete(backup: Path) -> bool:
    return backup.stem.endswith(INCOMPLETE_SUFFIX)


def _only_complete(backups: list[Path]) -> list[Path]:
    return [backup for backup in backups if not _is_incomplete(backup)]
