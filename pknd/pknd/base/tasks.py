"""Background work: tasks that outlive their caller, and loops that restart after an error."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, TypeVar

from pkn_protocol.control.status import LogLevel
from pknd.base import log
from pknd.base.errors import DomainError

T = TypeVar("T")
Loop = Callable[[], Awaitable[None]]

PAUSE_SECONDS = 5.0
"""Pause before a failed loop starts again: a full disk stays full for a while."""
_log_failure = partial(log.failure, "daemon.task_failed")


async def kept_up(name: str, loop: Loop, *, pause: float = PAUSE_SECONDS) -> None:
    """Run a loop until it returns, and restart it when it fails.

    An error of one part must not end the others. What is stored is not at risk, and a later turn does the
    work.
    """
    while True:
        try:
            await loop()
            return
        except DomainError as error:
            # Expected errors, such as a full disk, say what to do.
            log.event("daemon.loop_failed", LogLevel.WARNING, loop=name, error=str(error), hint=error.hint)
        except Exception as error:
            log.failure("daemon.loop_failed", error, loop=name)
        await asyncio.sleep(pause)


class Tasks:
    """Running tasks. `failed` gets their errors; it is None where those who await a task report them."""

    def __init__(self, failed: Callable[[BaseException], object] | None = _log_failure) -> None:
        self._failed = failed
        self._running: set[asyncio.Task[Any]] = set()

    def __len__(self) -> int:
        return len(self._running)

    def begin(self, work: Awaitable[T]) -> asyncio.Task[T]:
        """Run `work` as a task of this set. A task that already runs joins it."""
        task = asyncio.ensure_future(work)
        self._running.add(task)
        task.add_done_callback(self._ended)
        return task

    async def stop(self, *, grace: float = 0, patience: float | None = None) -> None:
        """Cancel what still runs after `grace` seconds, and wait for its end, at most `patience` seconds."""
        if grace and self._running:
            await asyncio.wait(self._running, timeout=grace)
        # A task may begin another while it ends.
        while self._running:
            for task in self._running:
                task.cancel()
            _, late = await asyncio.wait(self._running, timeout=patience)
            if late:
                return

    def _ended(self, task: asyncio.Task[Any]) -> None:
        self._running.discard(task)
        error = None if task.cancelled() else task.exception()
        if error is not None and self._failed is not None:
            self._failed(error)
