"""Count of the search queries that each peer has left unanswered since its last answer (SPEC, Search)."""

from __future__ import annotations

import asyncio
from collections import Counter
from contextlib import suppress

from pkn_protocol.records.ids import DeviceId
from pknd.base.tasks import Tasks


class Silences:
    """Counter of unanswered queries per peer. It awaits late answers, to tell slow peers from silent ones."""

    def __init__(self) -> None:
        self.counts = Counter[DeviceId]()
        self._awaited: set[DeviceId] = set()
        self._tasks = Tasks()

    def heard(self, device: DeviceId) -> None:
        del self.counts[device]

    def missed(self, device: DeviceId, request: asyncio.Task[None], seconds: float) -> bool:
        """Count a query that a peer has not answered in time, and wait `seconds` more for a late answer.

        Return True if the `request` task is kept running for this, False if the caller must cancel it. At
        most one is kept per peer, so that requests to a silent peer do not pile up.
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
