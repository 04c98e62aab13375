"""Work that outlives the request which began it."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from typing import TypeVar

from pkn_protocol.channel.errors import ChannelError
from pkn_protocol.control.status import LogLevel
from pknd.base import log

T = TypeVar("T")


class Tasks:
    """Tasks that end with the daemon. A connection that fails is an ordinary end for them."""

    def __init__(self) -> None:
        self._running: set[asyncio.Task[object]] = set()

    def begin(self, work: Coroutine[None, None, T]) -> asyncio.Task[T]:
        task = asyncio.create_task(work)
        self._running.add(task)
        task.add_done_callback(self._ended)
        return task

    async def stop(self) -> None:
        while self._running:
            for task in self._running:
                task.cancel()
            await asyncio.wait(self._running)

    def _ended(self, task: asyncio.Task[object]) -> None:
        self._running.discard(task)
        error = None if task.cancelled() else task.exception()
        if isinstance(error, OSError | ChannelError):
            log.event("reach.failed", LogLevel.DEBUG, reason=str(error) or "no answer")
        elif error is not None:
            log.failure("reach.fault", error)
