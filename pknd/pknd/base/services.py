"""Results of services that are no shapes of the control API."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Awaitable, Callable

from pkn_protocol.control.query import QueryResult
from pkn_protocol.values import value_class


@value_class
class Upload:
    """File of a note that is signed. It is stored with that note, or else by `publish`."""

    item: str
    size: int
    publish: Callable[[], Awaitable[None]]
    warnings: tuple[str, ...] = ()


@value_class
class PayloadContent:
    """An item's content of `size` bytes: `chunks` gives exactly those from `start` on, before `end` (None:
    the end), each chunk verified; `name` a file name."""

    media_type: str
    size: int
    name: str | None
    chunks: AsyncGenerator[bytes, None]
    start: int = 0
    end: int | None = None


@value_class
class QueryUpdate:
    """The result so far; `final` on the last one, and only there."""

    result: QueryResult
    final: bool
