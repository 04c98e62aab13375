"""The one list of present troubles, which status, doctor and the web interface show."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import replace

from pkn_protocol.control.status import Alert
from pknd.base import log
from pknd.base.errors import summarised
from pknd.base.tasks import STREAKS
from pknd.base.version import replacement
from pknd.storage.environment import Environment

Check = Callable[[], Awaitable[Iterable[Alert]]]

_LOOK_SECONDS = 3600.0
"""Between two looks that nobody has asked for. They date the alerts that bring no time of their own."""


class AlertList:
    """Asks each source for what is wrong now, so no alert outlasts its cause."""

    def __init__(self, env: Environment) -> None:
        self._env, self._streaks = env, STREAKS.get({})
        self._checks: list[tuple[Check, bool]] = [(_replaced_program, False), (self._failing_work, False)]
        self._noticed: dict[Check, dict[Alert, int]] = {}

    def add_check(self, check: Check, *, slow: bool = False) -> None:
        """Add a source of alerts. It runs for each status and start view; a `slow` one for doctor only."""
        self._checks.append((check, slow))

    async def alerts(self, *, thorough: bool = False) -> tuple[Alert, ...]:
        # The damage is told by itself, and a check could fail on it.
        if self._env.store.is_damaged:
            return ()
        checks = [check for check, slow in self._checks if thorough or not slow]
        return tuple(dict.fromkeys([alert for check in checks for alert in await self._dated(check)]))

    async def run(self) -> None:
        while True:
            await asyncio.sleep(_LOOK_SECONDS)
            await self.alerts()

    async def _dated(self, check: Check) -> list[Alert]:
        try:
            found = list(await check())
        except Exception as error:
            # The other alerts may name the cause.
            log.failure("alerts.check_failed", error)
            told = summarised(error)
            found = [Alert("check-failed", f"pkn could not check everything: {told}", told.hint)]
        before, now = self._noticed.get(check, {}), self._env.now()
        # A trouble stays the same when a number in its sentence changes.
        reworded = {alert.code: since for alert, since in before.items() if alert not in found}
        noticed = self._noticed[check] = {
            alert: min(alert.since or before.get(alert) or reworded.get(alert.code, now), now)
            for alert in found
        }
        return [replace(alert, since=since) for alert, since in noticed.items()]

    async def _failing_work(self) -> list[Alert]:
        now = asyncio.get_running_loop().time()
        return [
            Alert(
                "work-failing",
                f"background work keeps failing ({streak.name}): {streak.error}",
                streak.error.hint,
                since=self._env.now() - round((now - streak.began) * 1000),
            )
            for streak in self._streaks.values()
            if streak.lasts(now)
        ]


async def _replaced_program() -> list[Alert]:
    error = await asyncio.to_thread(replacement)
    return [Alert("version", error.message, error.hint)] if error else []
