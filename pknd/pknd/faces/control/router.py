"""HTTP handlers that are made from the declarations of routes."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import aclosing
from dataclasses import is_dataclass
from functools import partial
from typing import Any, TypeAlias, overload

from aiohttp import web

from pkn_protocol.control.codec import Json, to_json
from pkn_protocol.control.routes import Request, Result, Route, Stream
from pkn_protocol.control.stream import STREAM_KEY, StreamEvent
from pknd.base.services import QueryUpdate
from pknd.faces.control.acts import Acts
from pknd.faces.control.replies import Handler, Streams, reply
from pknd.faces.control.requests import read_arguments

_Answer: TypeAlias = Awaitable[Result] | AsyncGenerator[object, None]


class Router:
    """Adds routes to an application."""

    def __init__(self, application: web.Application, acts: Acts, streams: Streams) -> None:
        self._application, self._acts, self._streams = application, acts, streams
        self._handlers: dict[tuple[str, str], dict[str | None, Handler]] = {}

    @overload
    def bind(self, route: Route[None, Result], serve: Callable[[], _Answer[Result]]) -> None: ...
    @overload
    def bind(self, route: Route[None, Result], serve: Callable[[str], _Answer[Result]]) -> None: ...
    @overload
    def bind(self, route: Route[Request, Result], serve: Callable[[Request], _Answer[Result]]) -> None: ...
    @overload
    def bind(
        self, route: Route[Request, Result], serve: Callable[[str, Request], _Answer[Result]]
    ) -> None: ...
    def bind(self, route: Route[Any, Any], serve: Callable[..., Any]) -> None:
        """Answer a route by `serve`, which gets the reference in the path and the request, if there are any.

        A change is finished even if the client goes away. Reading and streams end with the connection.
        """
        self.bind_any(route, serve, whole=route.method != "GET" and not isinstance(route, Stream))

    def bind_any(self, route: Route[Any, Any], serve: Callable[..., Any], *, whole: bool) -> None:
        """Bind a function of any arguments. `whole`: it is finished even if the client goes away."""

        async def handler(request: web.Request) -> web.StreamResponse:
            switches = filter(None, self._handlers[route.method, route.path])
            answer = serve(*await read_arguments(route, request, *switches))
            if isinstance(route, Stream):
                return await self._streams.answer(request, _lines(route, answer), at_once=not route.events)
            return reply(await answer, route.status)

        self.handle(route, self._acts.whole(handler) if whole else handler)

    def handle(self, route: Route[Any, Any], handler: Handler) -> None:
        """Answer a route by a handler that reads the request itself."""
        handlers = self._handlers.setdefault((route.method, route.path), {})
        if not handlers:
            # By default aiohttp matches no braces, which a title may have.
            path = route.path.replace("}", ":[^/]+}")
            self._application.add_routes([web.route(route.method, path, partial(_switch, handlers))])
        handlers[route.switch] = handler


async def _switch(handlers: dict[str | None, Handler], request: web.Request) -> web.StreamResponse:
    chosen = next((name for name in handlers if name and request.query.get(name) == "1"), None)
    return await handlers[chosen](request)


async def _lines(
    route: Stream[Any, Any, Any], values: AsyncGenerator[Any, None]
) -> AsyncGenerator[dict[str, Json], None]:
    events = {shape: event for event, shape in route.events.items()}
    async with aclosing(values):
        async for value in values:
            if isinstance(value, QueryUpdate):
                yield _line(StreamEvent.FINAL if value.final else StreamEvent.SNAPSHOT, value.result)
            else:
                yield _line(events[type(value)], value) if events else to_json(value)


def _line(event: StreamEvent, value: Any) -> dict[str, Json]:
    if value is None:
        return {"event": event.value}
    return {"event": event.value, STREAM_KEY[event]: to_json(value) if is_dataclass(value) else value}
