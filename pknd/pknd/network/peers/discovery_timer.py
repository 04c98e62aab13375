"""The pace of the search for peers: steady while the user waits, else ever slower (RFC 6762, 5.2)."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

from pknd.base.wakeup import Wakeup

ASK_SECONDS = 10.0
WAITING_SECONDS = 600.0
RECHECK_SECONDS = 4 * ASK_SECONDS
"""Time for the questions that tell whether a neighbour has left."""
_MAX_INTERVAL_SECONDS = 3600.0


class DiscoveryTimer:
    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._until = clock() + WAITING_SECONDS
        self.wake = Wakeup()

    @property
    def is_waiting(self) -> bool:
        return self._clock() < self._until

    def renew(self, seconds: float = WAITING_SECONDS) -> None:
        """Note a sign that the user waits for a peer."""
        self._until = max(self._until, self._clock() + seconds)
        self.wake.set()

    async def run(self, search: Callable[[], None], expects_guests: Callable[[], Awaitable[bool]]) -> None:
        """Call `search` after each pause, as long as the daemon runs."""
        pause = ASK_SECONDS
        while True:
            pause = min(2 * pause, _MAX_INTERVAL_SECONDS)
            due = self._clock() + pause
            await asyncio.sleep(ASK_SECONDS)
            while self._clock() < due:
                if self.is_waiting or await expects_guests():
                    pause = ASK_SECONDS
                    break
                await self.wake.wait(due - self._clock())
            search()
