"""Tracking of incomplete backups, and of earlier backups that a new one must not replace."""

import json
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from pkn_protocol.alerts import AlertKind
from pkn_protocol.control.status import Alert
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_system import presence
from pknd.base.disk import replace_file
from pknd.storage.backup.contents import Lack, names_of
from pknd.storage.backup.envelope import BackupDamaged, read_header
from pknd.storage.backup.home_files import LACKS_FILE_NAME
from pknd.storage.backup.last_backup import read_last_backup
from pknd.storage.store.pause import Rollback

INCOMPLETE_SUFFIX = ".incomplete"
_MAX_LISTED_NAMES = 3
_MAX_LISTED_BLOCKS = 1000


class Lacks(NamedTuple):
    """The times at which the contents that the last backup lacks were stored, and its damaged blocks."""

    times: Mapping[int, int]
    """For each such time, the time of the first backup that lacked the content."""
    blocks: Sequence[Cid]


def incomplete_backup_path(path: Path) -> Path:
    return path.with_name(f"{path.stem}{INCOMPLETE_SUFFIX}{path.suffix}")


def may_hold_unique_data(path: Path, author: AuthorId | None, rollback: Rollback | None, *, now: int) -> bool:
    """Tell whether a backup file may hold data that the present home lacks.

    That is so for a backup of another identity. It is also so for a backup that was made in the period whose
    changes the last rollback (a restore or repair) undid.
    """
    if not presence.is_file(path):
        return False
    try:
        with path.open("rb") as file:
            header = read_header(file)
    except BackupDamaged:
        return False
    is_from_undone_period = rollback is not None and rollback.as_of < header.time < rollback.time <= now
    return header.author != author or is_from_undone_period


def time_of_backup(path: Path) -> int | None:
    """Read the time in a backup's header. Return None if there is no such backup."""
    try:
        with path.open("rb") as file:
            return read_header(file).time
    except FileNotFoundError, BackupDamaged:
        return None


def may_hold_lacking_content(path: Path, home: Path, lacks: Sequence[Lack]) -> bool:
    """Tell whether a backup was made after one of the contents was stored, and before it was missed."""
    if not lacks or (made_at := time_of_backup(path)) is None:
        return False
    first_seen = read_lacks(home).times
    return any(lack.received <= made_at < first_seen.get(lack.received, made_at + 1) for lack in lacks)


class BackupFinder:
    """Finder of a backup that has a content, among the last one and the nightly ones. Its creation blocks."""

    def __init__(self, home: Path, folder: str | None, author: AuthorId) -> None:
        self._first_missed = read_lacks(home).times
        passed = read_last_backup(home).passed
        self._times = {Path(passed.file): passed.time} if passed and passed.file else {}
        for path in Path(folder).glob("pkn-*.backup") if folder else ():
            with suppress(OSError, BackupDamaged), path.open("rb") as file:
                if (header := read_header(file)).author == author:
                    self._times[path] = header.time

    def find(self, received: int, replaced_at: int | None) -> Path | None:
        """Return the newest backup that was made while a content was current, and did not lack it."""

        def has_content(path: Path) -> bool:
            time = self._times[path]
            is_whole = INCOMPLETE_SUFFIX not in path.suffixes
            was_current = received <= time < (replaced_at or time + 1)
            return was_current and time < self._first_missed.get(received, time + 1 if is_whole else 0)

        return max(filter(has_content, self._times), key=self._times.__getitem__, default=None)


def record_lacks(
    home: Path, backup: Path, lacks: Sequence[Lack], damaged_blocks: Collection[Cid], *, now: int
) -> None:
    """Save what the last backup lacks, for the status and for the rotation of backups."""
    list_file = home / LACKS_FILE_NAME
    if not lacks:
        list_file.unlink(missing_ok=True)
        return
    names = names_of(sorted(lacks, key=lambda lack: not lack.is_damaged))
    first_seen = read_lacks(home).times
    summary = {
        "file": str(backup),
        "count": len(names),
        "names": names[:_MAX_LISTED_NAMES],
        "damaged": any(lack.is_damaged for lack in lacks),
        "times": sorted({(lack.received, first_seen.get(lack.received, now)) for lack in lacks}),
        "blocks": sorted(cid.hex() for cid in damaged_blocks)[:_MAX_LISTED_BLOCKS],
    }
    replace_file(list_file, json.dumps(summary).encode())


def read_lacks(home: Path) -> Lacks:
    try:
        summary = json.loads((home / LACKS_FILE_NAME).read_bytes())
    except OSError, ValueError:
        return Lacks({}, ())
    return Lacks(
        dict(summary.get("times", ())), [Cid(bytes.fromhex(cid)) for cid in summary.get("blocks", ())]
    )


def incomplete_backup_alerts(home: Path) -> list[Alert]:
    """Return an alert if the last backup lacks the content of some items. This does blocking file I/O."""
    advice = "connect the drive, import changed files again, or delete them in pkn; then make a new backup"
    try:
        summary = json.loads((home / LACKS_FILE_NAME).read_bytes())
    except FileNotFoundError:
        return []
    except OSError, ValueError:
        return [AlertKind.BACKUP.fault("the last backup lacks some files", advice)]
    unlisted_count = summary["count"] - len(summary["names"])
    names = ", ".join(summary["names"]) + (f" and {unlisted_count} more" if unlisted_count else "")
    text = f"the last backup, {summary['file']}, lacks {names}"
    if summary.get("damaged"):
        return [AlertKind.BACKUP_DAMAGE.fault(f"stored contents are damaged on this computer, so {text}")]
    return [AlertKind.BACKUP.fault(text, advice)]
