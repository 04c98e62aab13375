"""Private copies of the user's words that another person erased (SPEC, Pages, Kept words)."""

from __future__ import annotations

import asyncio

from pknd.library.publishing.publisher import Publisher
from pknd.network.sync.service import Sync
from pknd.storage.environment import Environment


class KeptWords:
    def __init__(self, env: Environment, publisher: Publisher) -> None:
        self._env = env
        self._publisher = publisher

    async def run(self, sync: Sync) -> None:
        await asyncio.Event().wait()
