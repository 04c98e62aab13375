"""Nightly backups into the folder that the setting `backup_folder` names."""

from __future__ import annotations

import asyncio
import sqlite3
from datetime import datetime, timedelta
from typing import Any

from pkn_protocol.control.status import Alert, LogLevel, NightlyBackup
from pknd.base import log
from pknd.base.errors import DomainError, summarised
from pknd.base.version import replacement
from pknd.storage.backup.completeness import lacking_alerts
from pknd.storage.backup.program import run_backup
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.settings import NIGHTLY_BACKUP

HOUR = 3
"""Local time at which a night's backup is due."""
LOOK_SECONDS = 300.0
"""Between two looks at the clock, which can be set, or stand still while the machine sleeps."""
RETRY_SECONDS = 900.0
"""After a failure. A drive may be connected again."""


class NightlyBackups:
    """Backups that the daemon makes by itself. Missed ones are made up for by one."""

    def __init__(self, env: Environment, config: ConfigFile) -> None:
        self._env = env
        self._config = config
        self._problem: DomainError | None = None

    async def state(self) -> NightlyBackup | None:
        """Return when the last backup was made and what prevents the next; None without a folder."""
        folder = self._config.config.backup_folder
        if folder is None:
            return None
        last = await self._env.store.read(_last)
        made = last["made"] if last.get("folder") == folder else None
        return NightlyBackup(folder, made, self._problem.line() if self._problem else None)

    async def alerts(self) -> list[Alert]:
        """Tell of a last backup that lacks files, also one made by hand, and of failed or locked ones."""
        found = await asyncio.to_thread(lacking_alerts, self._env.home)
        if (error := self._problem) is not None:
            found.append(Alert("backup", f"the nightly backup failed: {error}", error.hint or "see the log"))
        return [*found, *await self._config.backup_alerts()]

    async def run(self) -> None:
        """Make the backups that are due, as long as the daemon runs."""
        changed = self._env.store.changes.wakeup(Topic.SETTINGS)
        while True:
            self._problem = await self._turn()
            await changed.wait(LOOK_SECONDS if self._problem is None else RETRY_SECONDS)

    async def _turn(self) -> DomainError | None:
        """Make a backup if one is due; return what prevented it."""
        state, now = await self.state(), self._env.now()
        if state is None or (state.made is not None and last_night(now) <= state.made <= now):
            return None
        try:
            done = await run_backup("add", self._env.home, state.folder)
        except (DomainError, OSError) as failure:
            error = failure if isinstance(failure, DomainError) else (replacement() or summarised(failure))
            log.event("backup.failed", LogLevel.WARNING, folder=state.folder, error=error.line())
            return error
        value = {"folder": state.folder, "made": now}
        await self._env.store.write(lambda db: NIGHTLY_BACKUP.put(db, value))
        log.event("backup.made", file=done["file"], bytes=done["bytes"])
        return None


def last_night(now: int) -> int:
    """Return the latest time at which a backup was due; ms since 1970."""
    moment = datetime.fromtimestamp(now / 1000)
    due = moment.replace(hour=HOUR, minute=0, second=0, microsecond=0)
    return int((due if due <= moment else due - timedelta(days=1)).timestamp() * 1000)


def _last(db: sqlite3.Connection) -> dict[str, Any]:
    return NIGHTLY_BACKUP.get(db) or {}
