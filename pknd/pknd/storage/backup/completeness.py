"""Tracking of incomplete backups, and of earlier backups that a new one must not replace."""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path

from pkn_protocol.alerts import AlertKind
from pkn_protocol.control.status import Alert
from pkn_protocol.records.ids import AuthorId
from pknd.base.disk import (
    replace_file,
)
from pknd.storage.backup.envelope import BackupDamaged, read_header
from pknd.storage.store.pause import Rollback

INCOMPLETE_SUFFIX = ".incomplete"
_MISSING_CONTENTS_FILE_NAME = "backup-lacks.json"
"""Name of the file that lists what the last backup lacks.

The list is not in the database, because backups run in another process and only the daemon writes to the
database.
"""
_MAX_LISTED_NAMES = 3


def incomplete_backup_path(path: Path) -> Path:
    return path.with_name(f"{path.stem}{INCOMPLETE_SUFFIX}{path.suffix}")


def may_hold_unique_data(path: Path, author: AuthorId | None, rollback: Rollback | None, *, now: int) -> bool:
    """Tell whether a backup file may hold data that the present home lacks.

    That is so for a backup of another identity. It is also so for a backup that was made in the period whose
    changes the last rollback (a restore or repair) undid.
    """
    if not path.is_file():
        return False
    try:
        with path.open("rb") as file:
            header = read_header(file)
    except BackupDamaged:
        return False
    is_from_undone_period = rollback is not None and rollback.as_of < header.time < rollback.time <= now
    return header.author != author or is_from_undone_period


def record_missing_contents(home: Path, backup: Path, missing_names: Sequence[str]) -> None:
    """Save the names of the items whose content the last backup lacks, so that the status can show them."""
    list_file = home / _MISSING_CONTENTS_FILE_NAME
    if not missing_names:
        list_file.unlink(missing_ok=True)
        return
    summary = {"file": str(backup), "count": len(missing_names), "names": missing_names[:_MAX_LISTED_NAMES]}
    replace_file(list_file, json.dumps(summary).encode())


def incomplete_backup_alerts(home: Path) -> list[Alert]:
    """Return an alert if the last backup lacks the content of some items. This does blocking file I/O."""
    try:
        summary = json.loads((home / _MISSING_CONTENTS_FILE_NAME).read_bytes())
    except FileNotFoundError:
        return []
    except (OSError, ValueError):
        text = "the last backup lacks some files"
    else:
        unlisted_count = summary["count"] - len(summary["names"])
        names = ", ".join(summary["names"]) + (f" and {unlisted_count} more" if unlisted_count else "")
        text = f"the last backup, {summary['file']}, lacks {names}"
    advice = "connect the drive, import changed files again, or delete them in pkn; then make a new backup"
    return [AlertKind.BACKUP.fault(text, advice)]
