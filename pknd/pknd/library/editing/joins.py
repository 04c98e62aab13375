"""Writing of merged texts for members who lack their bases (SPEC, Pages, Merging)."""

from __future__ import annotations

import asyncio

from pknd.library.publishing.publisher import Publisher
from pknd.network.sync.service import Sync
from pknd.storage.environment import Environment


class Joins:
    def __init__(self, env: Environment, publisher: Publisher) -> None:
        self._env = env
        self._publisher = publisher

    async def run(self, sync: Sync) -> None:
        await asyncio.Event().wait()
