"""The one list of present troubles, which status, doctor and the web interface show."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import replace

from pkn_protocol.control.status import Alert
from pknd.base import log
from pknd.base.errors import summarise_error
from pknd.base.tasks import STREAKS
from pknd.base.version import program_replaced_error
from pknd.storage.environment import Environment

AlertCheck = Callable[[], Awaitable[Iterable[Alert]]]

_CHECK_INTERVAL_SECONDS = 3600.0
"""Between two looks that nobody has asked for. They date the alerts that bring no time of their own."""


class AlertList:
    """Asks each source for what is wrong now, so no alert outlasts its cause."""

    def __init__(self, env: Environment) -> None:
        self._env, self._failure_streaks = env, STREAKS.get({})
        self._checks: list[tuple[AlertCheck, bool]] = [
            (_check_program_replaced, False),
            (self._check_failing_work, False),
        ]
        self._first_seen: dict[AlertCheck, dict[Alert, int]] = {}

    def add_check(self, check: AlertCheck, *, slow: bool = False) -> None:
        """Add a source of alerts. It runs for each status and start view; a `slow` one for doctor only."""
        self._checks.append((check, slow))

    async def alerts(self, *, thorough: bool = False) -> tuple[Alert, ...]:
        # The damage is told by itself, and a check could fail on it.
        if self._env.store.is_damaged:
            return ()
        checks = [check for check, slow in self._checks if thorough or not slow]
        return tuple(dict.fromkeys([alert for check in checks for alert in await self._run_check(check)]))

    async def run(self) -> None:
        while True:
            await asyncio.sleep(_CHECK_INTERVAL_SECONDS)
            await self.alerts()

    async def _run_check(self, check: AlertCheck) -> list[Alert]:
        try:
            alerts = list(await check())
        except Exception as error:
            # The other alerts may name the cause.
            log.failure("alerts.check_failed", error)
            summary = summarise_error(error)
            alerts = [Alert("check-failed", f"pkn could not check everything: {summary}", summary.hint)]
        previous, now = self._first_seen.get(check, {}), self._env.now()
        # A trouble stays the same when a number in its sentence changes.
        since_by_code = {alert.code: since for alert, since in previous.items() if alert not in alerts}
        first_seen = self._first_seen[check] = {
            alert: min(alert.since or previous.get(alert) or since_by_code.get(alert.code, now), now)
            for alert in alerts
        }
        return [replace(alert, since=since) for alert, since in first_seen.items()]

    async def _check_failing_work(self) -> list[Alert]:
        now = asyncio.get_running_loop().time()
        return [
            Alert(
                "work-failing",
                f"background work keeps failing ({streak.name}): {streak.error}",
                streak.error.hint,
                since=self._env.now() - round((now - streak.began_at) * 1000),
            )
            for streak in self._failure_streaks.values()
            if streak.needs_alert(now)
        ]


async def _check_program_replaced() -> list[Alert]:
    error = await asyncio.to_thread(program_replaced_error)
    return [Alert("version", error.message, error.hint)] if error else []
