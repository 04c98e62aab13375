"""Signal for tasks that wait for the next change."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field


@dataclass(slots=True)
class ChangeSignal:
    """Counter of changes that tasks can wait on."""

    count: int = 0
    _event: asyncio.Event = field(default_factory=asyncio.Event)

    def tell(self) -> None:
        self.count += 1
        event, self._event = self._event, asyncio.Event()
        event.set()

    async def since(self, count: int) -> None:
        """Wait until the counter is no longer `count`."""
        while self.count == count:
            await self._event.wait()
