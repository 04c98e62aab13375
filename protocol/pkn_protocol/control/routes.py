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
"""Request of a route that takes none."""


class Route(Generic[Request, Result]):
    """Route that answers a `request` with one `reply`. `line` is its method and its path.

    A request is the JSON body, or the parameters of the URL for a GET and if its shape is `parameters`.
    `large`: the body may carry a text or thousands of paths. `slow`: the reply may take many minutes.
    `switch`: a parameter whose value 1 chooses this route over another one with the same line.
    `strict`: it refuses unknown parameters, as routes with parameters and GETs of a fixed path usually do.
    The others ignore them, since released programs may send some. So does a `lenient` one, which got its
    parameters after a release.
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
        self.reply, self.about, self.status = reply, about, status
        self.large, self.slow, self.switch = large, slow, switch
        self.request = None if request is NOTHING else request
        self.parameters: Any = self.request if self.method == "GET" else parameters
        self.body: Any = None if self.request is self.parameters else self.request
        self.names = tuple(part[1:-1] for part in self.path.split("/") if part.startswith("{"))
        is_strict_by_default = bool(self.parameters) or (self.method == "GET" and not self.names)
        self.strict = strict or (is_strict_by_default and not lenient)
        self.references: tuple[str, ...] = ()
        self.given_parameters: object = None

    def of(self, *references: str | int, parameters: object = None) -> Self:
        """Fill in the references of the path, and the `parameters` of a route that also has a body."""
        filled = copy(self)
        filled.references, filled.given_parameters = tuple(map(str, references)), parameters
        return filled

    def __repr__(self) -> str:
        return f"{self.method} {self.path}" + (f"?{self.switch}=1" if self.switch else "")


class Stream(Route[Request, Result], Generic[Request, Result, Event]):
    """Route that answers with lines. `events` has the shape of each; without any, lines are bare replies."""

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
        """The event that ends it; None if it may go on for ever."""


def between(least: int, most: int, default: _Default) -> _Default:
    """Declare a number of a request that the daemon refuses outside these bounds."""
    return field(default=default, metadata={"minimum": least, "maximum": most})


def parameter_name(one: Field[Any]) -> str:
    """Name a field in a URL. A list is a repeated parameter in the singular: `tag=a&tag=b`."""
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
