"""The wake-up of a loop that works in turns."""

from __future__ import annotations

import asyncio
from contextlib import suppress


class Wakeup:
    """Wakes one loop. Any number of wake-ups during a turn cause one more turn."""

    def __init__(self) -> None:
        self._event = asyncio.Event()

    def set(self) -> None:
        self._event.set()

    def is_set(self) -> bool:
        return self._event.is_set()

    async def wait(self, seconds: float | None = None, *, debounce: float = 0) -> bool:
        """Wait for a wake-up, at most `seconds`, and return whether one came.

        It then waits `debounce` seconds more, so that a burst causes one turn.
        """
        with suppress(TimeoutError):
            # In Python 3.11 `wait_for` loses a cancellation that comes together with an event.
            async with asyncio.timeout(seconds):
                await self._event.wait()
        # Also for 0 seconds: a loop that wakes itself must let others run.
        await asyncio.sleep(debounce)
        woken = self._event.is_set()
        self._event.clear()
        return woken
