"""Interface for calling the item service (`library/items.py`) without an import cycle."""

from __future__ import annotations

import sqlite3
from collections.abc import AsyncGenerator, Callable, Sequence
from typing import Protocol

from pkn_protocol.control.items import Comment, EditRequest, Published
from pkn_protocol.control.work import Progress, RetractRequest, RetractSummary
from pkn_protocol.records.model import Record
from pknd.library.contents.reader import ContentReader
from pknd.library.editing.attaching import Attaching
from pknd.library.editing.erasing import Erasing
from pknd.library.publishing.publisher import Draft


class ItemService(Protocol):
    """The part of the `Items` service that is needed to merge versions and to change an item's audience."""

    contents: ContentReader
    attaching: Attaching
    erasing: Erasing

    async def edit(self, ref: str, request: EditRequest, *, is_suggested: bool = False) -> Published: ...
    async def comment(self, ref: str) -> Comment: ...
    async def told(
        self,
        record: Record,
        said: tuple[str, ...] | Callable[[sqlite3.Connection], tuple[str, ...]],
        *,
        unchanged: bool = False,
    ) -> Published: ...
    def note_on_place(self, draft: Draft) -> tuple[str, ...]: ...
    def retract_all(self, request: RetractRequest) -> AsyncGenerator[Progress | RetractSummary, None]: ...
    async def drop_attachments(self, dropped: Sequence[Record]) -> list[str]: ...
