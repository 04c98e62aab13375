"""Declarations of routes. Server, client, manual and OpenAPI document are all made from them.

Each module of shapes ends with its routes, so that a command loads only its own.
"""

from __future__ import annotations

from collections.abc import Mapping
from copy import copy
from dataclasses import Field, field
from typing import Any, Generic, Self, TypeVar

from pkn_protocol.control.stream import StreamEvent

Request = TypeVar("Request")
Result = TypeVar("Result")
Event = TypeVar("Event")
_Default = TypeVar("_Default")

NOTHING = type(None)
"""The request type of a route that takes no request."""


class Route(Generic[Request, Result]):
    """A route of the control API that answers a `request` with one `reply`.

    `line` is its method and its path, and `about` its summary in the manual. The request is the JSON body.
    For a GET, or if its shape is `parameters`, it is the URL's parameters instead.

    With `large` the body may carry a text or thousands of paths. With `slow` the reply may take many minutes.
    `switch` names a parameter whose value 1 chooses this route over another one with the same line.

    A `strict` route refuses unknown parameters, as routes with parameters and GETs of a fixed path usually
    do. The others ignore them, since released programs may send some. So does a `lenient` route, which got
    its parameters after a release.
    """

    def __init__(
        self,
        line: str,
        request: type[Request],
        reply: type[Result],
        about: str,
        *,
        parameters: type | None = None,
        status: int = 200,
        large: bool = False,
        slow: bool = False,
        switch: str | None = None,
        strict: bool = False,
        lenient: bool = False,
    ) -> None:
        self.method, self.path = line.split()
        self.reply = reply
        self.about = about
        self.status = status
        self.large = large
        self.slow = slow
        self.switch = switch
        self.request = None if request is NOTHING else request
        self.parameters: Any = self.request if self.method == "GET" else parameters
        self.body: Any = None if self.request is self.parameters else self.request
        self.names = tuple(part[1:-1] for part in self.path.split("/") if part.startswith("{"))
        is_strict_by_default = bool(self.parameters) or (self.method == "GET" and not self.names)
        self.strict = strict or (is_strict_by_default and not lenient)
        self.references: tuple[str, ...] = ()
        self.given_parameters: object = None

    def of(self, *references: str | int, parameters: object = None) -> Self:
        """Return a copy with the path's references filled in, and with `parameters` if it also has a body."""
        filled = copy(self)
        filled.references = tuple(map(str, references))
        filled.given_parameters = parameters
        return filled

    def __repr__(self) -> str:
        return f"{self.method} {self.path}" + (f"?{self.switch}=1" if self.switch else "")


class Stream(Route[Request, Result], Generic[Request, Result, Event]):
    """A route that answers with a stream of JSON lines.

    `events` has the shape of each kind of line. If it is empty, each line is a bare reply.
    """

    def __init__(
        self,
        line: str,
        request: type[Request],
        reply: type[Result],
        about: str,
        events: Mapping[StreamEvent, type[Event]],
        **options: Any,
    ) -> None:
        super().__init__(line, request, reply, about, **options)
        self.events = events
        self.last = next(
            (event for event in (StreamEvent.SUMMARY, StreamEvent.FINAL) if event in events), None
        )
        """The event that ends the stream, or None if the stream may go on for ever."""


def between(least: int, most: int, default: _Default) -> _Default:
    """Declare a numeric field of a request. The daemon refuses values outside `least` and `most`."""
    return field(default=default, metadata={"minimum": least, "maximum": most})


def parameter_name(one: Field[Any]) -> str:
    """Return a field's name in a URL. A list is a repeated parameter in the singular: `tag=a&tag=b`."""
    return one.name.removesuffix("s") if one.default == () else one.name


def all_routes() -> dict[str, Route[Any, Any]]:
    """Load every route, under names such as `circles.ADD_TO_CIRCLE`."""
    from importlib import import_module
    from pkgutil import iter_modules

    from pkn_protocol import control

    return {
        f"{module.name}.{name}": value
        for module in iter_modules(control.__path__)
        for name, value in vars(import_module(f"{control.__name__}.{module.name}")).items()
        if isinstance(value, Route)
    }
