"""Interface of the people service, for the circles below it."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Protocol

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Record
from pknd.social.trust.view import CurrentView


class People(CurrentView, Protocol):
    """Implemented in `people/service.py`."""

    online: Callable[[], frozenset[AuthorId]]

    async def circles_changed(self, grants: Sequence[Record]) -> None: ...
    async def release_circles(self, circles: Iterable[str]) -> None: ...
    async def release_keys(self, records: Sequence[Record]) -> None: ...
