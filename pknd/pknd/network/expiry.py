"""The time up to which expired records may be deleted.

A record is hidden as soon as this machine's clock says that it has expired, and returns if the clock is set
back. Deleting cannot be undone, so it waits for evidence that the clock is right.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable

from pknd.storage.environment import Environment
from pknd.storage.store.records.deleting.removal import has_expired_records
from pknd.storage.store.settings import CLOCK_TRIAL

CLOCK_TRIAL_MS = 3 * 24 * 3_600_000
"""Running time after which an uncorrected clock is believed. A user notices a wrong date sooner."""


class ExpiryClock:
    """Clock that shows a time only once other devices agree with it, or once it has stood for days.

    `is_confirmed` tells whether other devices confirm this machine's clock now.
    """

    def __init__(self, env: Environment, is_confirmed: Callable[[], bool]) -> None:
        self._env = env
        self._is_confirmed = is_confirmed
        self._last_read_at = env.monotonic()

    async def read(self, now: int) -> int | None:
        """Return a time up to `now` that has certainly passed, or None if nothing may be deleted yet."""
        previous_read_at = self._last_read_at
        self._last_read_at = self._env.monotonic()
        if self._is_confirmed():
            return now
        running_ms = int((self._last_read_at - previous_read_at) * 1000)
        return await self._env.store.write(lambda db: _advance_trial(db, now, running_ms))


def _advance_trial(db: sqlite3.Connection, now: int, running_ms: int) -> int | None:
    """Count the daemon's running time towards the trial of a time. Return that time once it has passed."""
    trial = CLOCK_TRIAL.get(db)
    if trial is None or now < trial[0]:
        CLOCK_TRIAL.remove(db)
        if has_expired_records(db, now=now):
            CLOCK_TRIAL.put(db, [now, 0])
        return None
    time: int = trial[0]
    total_running_ms = trial[1] + running_ms
    if total_running_ms < CLOCK_TRIAL_MS:
        CLOCK_TRIAL.put(db, [time, total_running_ms])
        return None
    CLOCK_TRIAL.remove(db)
    return time
