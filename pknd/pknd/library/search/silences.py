"""Count of the queries that each peer left unanswered (SPEC, Search)."""

from __future__ import annotations

import asyncio
from collections import Counter
from contextlib import suppress

from pkn_protocol.records.ids import DeviceId
from pknd.base.tasks import Tasks


class Silences:
    """Tells slow peers from silent ones. Only an answer after the end of a query shows the difference."""

    def __init__(self) -> None:
        self.counts = Counter[DeviceId]()
        self._awaited: set[DeviceId] = set()
        self._tasks = Tasks()

    def heard(self, device: DeviceId) -> None:
        del self.counts[device]

    def missed(self, device: DeviceId, request: asyncio.Task[None], seconds: float) -> bool:
        """Count an unanswered query. Return whether its request stays open for another `seconds`.

        A peer has at most one such request, so that those of a silent peer do not pile up.
        """
        self.counts[device] += 1
        if seconds <= 0 or device in self._awaited:
            return False
        self._awaited.add(device)
        self._tasks.begin(self._await(device, request, seconds))
        return True

    async def _await(self, device: DeviceId, request: asyncio.Task[None], seconds: float) -> None:
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    await request
        finally:
            self._awaited.remove(device)
