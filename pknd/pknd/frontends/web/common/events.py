"""Server-sent events, which tell an open view that it is out of date."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable

from aiohttp import web

from pknd.base.errors import DomainError
from pknd.frontends.web.context import CONTEXT, VIEW_TOPICS
from pknd.frontends.web.routing import WebRoute, get

_MIN_EVENT_INTERVAL_SECONDS = 1.0
"""The least time between two events. An import commits many times a second, too often to show each change."""


def routes() -> list[WebRoute]:
    return [get("/revision/events", _stream_revision, phone=True)]


async def _stream_revision(request: web.Request) -> web.StreamResponse:
    """Report every change, for views whose state has no cheaper digest."""

    async def read_revision() -> str:
        return str(request.app[CONTEXT].revision())

    return await send_changes(request, read_revision)


async def begin_events(request: web.Request) -> web.StreamResponse:
    """Send the head of a stream of events. nginx would hold the events back without its own header."""
    response = web.StreamResponse(headers={"Content-Type": "text/event-stream", "X-Accel-Buffering": "no"})
    await response.prepare(request)
    return response


async def send_changes(request: web.Request, read_digest: Callable[[], Awaitable[str]]) -> web.StreamResponse:
    """Stream a hash of a view's data as server-sent events: once at the start, and then at each change."""
    wakeup = request.app[CONTEXT].changes.wakeup(*VIEW_TOPICS)
    # A view that cannot be read gets an error status here, and the browser stops asking.
    digest = await read_digest()
    sent_digest = None
    response = await begin_events(request)
    with contextlib.suppress(ConnectionResetError, DomainError):
        while True:
            if digest != sent_digest:
                await response.write(f"data: {digest}\n\n".encode())
                sent_digest = digest
            await asyncio.sleep(_MIN_EVENT_INTERVAL_SECONDS)
            await wakeup.wait()
            digest = await read_digest()
    return response
