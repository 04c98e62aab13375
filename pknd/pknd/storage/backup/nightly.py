"""Nightly backups into the folder that the setting `backup_folder` names."""

from __future__ import annotations

import asyncio
import sqlite3
from datetime import datetime, timedelta
from typing import Any

from pkn_protocol.alerts import AlertKind
from pkn_protocol.control.status import Alert, LogLevel, NightlyBackup
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.base.failures import summarise_error
from pknd.base.version import program_replaced_error
from pknd.storage.backup.completeness import incomplete_backup_alerts
from pknd.storage.backup.program import run_backup
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.settings import NIGHTLY_BACKUP

BACKUP_HOUR = 3
"""Local time at which a night's backup is due."""
CHECK_INTERVAL_SECONDS = 300.0
"""Time between checks whether a backup is due.

One long timer would not do: the clock may be changed, and timers stop while the machine sleeps.
"""
RETRY_SECONDS = 900.0
"""Delay before a failed backup is tried again. A missing backup drive may be connected by then."""


class NightlyBackups:
    """Scheduler of the daemon's nightly backups. One backup makes up for all missed nights."""

    def __init__(self, env: Environment, config: ConfigFile) -> None:
        self._env = env
        self._config = config
        self._last_backup_error: DomainError | None = None

    async def state(self) -> NightlyBackup | None:
        """Return the time of the last backup, and any problem that prevents the next backup.

        Return None if no backup folder is set.
        """
        folder = self._config.config.backup_folder
        if folder is None:
            return None
        last_backup = await self._env.store.read(_read_last_backup)
        last_backup_time = last_backup["made"] if last_backup.get("folder") == folder else None
        return NightlyBackup(
            folder, last_backup_time, self._last_backup_error.line() if self._last_backup_error else None
        )

    async def alerts(self) -> list[Alert]:
        """Return the alerts about backups.

        One alert says that the last backup, nightly or manual, is incomplete. One says that the nightly
        backup failed. One says that only the recovery words open the backups, and that the user has never
        seen those words.
        """
        alerts = await asyncio.to_thread(incomplete_backup_alerts, self._env.home)
        if (error := self._last_backup_error) is not None:
            alerts.append(
                AlertKind.BACKUP.fault(f"the nightly backup failed: {error}", error.hint or "see the log")
            )
        return [*alerts, *await self._config.backup_alerts()]

    async def run(self) -> None:
        """Make the backups that are due, as long as the daemon runs."""
        changed = self._env.store.changes.wakeup(Topic.SETTINGS)
        while True:
            self._last_backup_error = await self._back_up_if_due()
            await changed.wait(CHECK_INTERVAL_SECONDS if self._last_backup_error is None else RETRY_SECONDS)

    async def _back_up_if_due(self) -> DomainError | None:
        """Make a backup if one is due. Return the error if the backup failed, and None in all other cases."""
        state = await self.state()
        now = self._env.now()
        if state is None or (state.made is not None and last_due_time(now) <= state.made <= now):
            return None
        try:
            report = await run_backup("add", self._env.home, state.folder)
        except (DomainError, OSError) as failure:
            error = (
                failure
                if isinstance(failure, DomainError)
                else (program_replaced_error() or summarise_error(failure))
            )
            log.event("backup.failed", LogLevel.WARNING, folder=state.folder, error=error.line())
            return error
        value = {"folder": state.folder, "made": now}
        await self._env.store.write(lambda db: NIGHTLY_BACKUP.put(db, value))
        log.event("backup.made", file=report["file"], bytes=report["bytes"])
        return None


def last_due_time(now: int) -> int:
    """Return the latest time at which a backup was due; ms since 1970."""
    moment = datetime.fromtimestamp(now / 1000)
    due = moment.replace(hour=BACKUP_HOUR, minute=0, second=0, microsecond=0)
    return int((due if due <= moment else due - timedelta(days=1)).timestamp() * 1000)


def _read_last_backup(db: sqlite3.Connection) -> dict[str, Any]:
    return NIGHTLY_BACKUP.get(db) or {}
