"""Result types of services that are not part of the control API."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Awaitable, Callable

from pkn_protocol.control.query import QueryResult
from pkn_protocol.values import value_class


@value_class
class Upload:
    """A note's file, signed but not yet stored. It is stored with that note, or else by `publish`."""

    item: str
    size: int
    publish: Callable[[], Awaitable[None]]
    warnings: tuple[str, ...] = ()


@value_class
class PayloadContent:
    """A stream of an item's content, or of a byte range of it.

    `size` counts the complete content. `chunks` yields exactly the bytes from `start` to before `end`, or to
    the content's end if that is None. Each chunk is verified. `name` is a file name.
    """

    media_type: str
    size: int
    name: str | None
    chunks: AsyncGenerator[bytes, None]
    start: int = 0
    end: int | None = None


@value_class
class QueryUpdate:
    """A query's result so far. Only the last update is `final`."""

    result: QueryResult
    final: bool
