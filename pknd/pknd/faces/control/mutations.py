"""Acts that change something: once begun they are finished, whether or not the client is still there."""

from __future__ import annotations

import asyncio

from aiohttp import web

from pknd.base.tasks import Tasks
from pknd.faces.control.replies import SHUTDOWN_SECONDS, Handler


class Mutations:
    """The changing requests under way. A client that goes away ends its reading requests, but not these."""

    def __init__(self) -> None:
        self._tasks = Tasks(on_error=None)

    def shield(self, handler: Handler) -> Handler:
        """The handler as one that a client's going away does not stop halfway."""

        async def run_shielded(request: web.Request) -> web.StreamResponse:
            return await asyncio.shield(self._tasks.begin(handler(request)))

        return run_shielded

    async def close(self) -> None:
        """Wait for the acts under way; cancel what takes too long."""
        await self._tasks.stop(grace=SHUTDOWN_SECONDS, timeout_s=SHUTDOWN_SECONDS)
