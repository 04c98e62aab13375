"""Interface for calling the item service (`items/service.py`) without an import cycle."""

import sqlite3
from collections.abc import Callable
from typing import Protocol

from pkn_protocol.control.items import Comment, EditRequest, Published
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pknd.items.contents.reader import ContentReader
from pknd.items.editing.attaching import AttachmentService
from pknd.items.publishing.origins import ContentOrigin


class ItemService(Protocol):
    """The part of the `Items` service that is needed to merge versions and to change an item's audience."""

    contents: ContentReader
    attaching: AttachmentService

    async def edit(
        self,
        ref: str,
        request: EditRequest,
        *,
        suggestion: Cid | None = None,
        origin: ContentOrigin = ContentOrigin.TYPED,
    ) -> Published: ...
    async def show_comment(self, ref: str) -> Comment: ...
    async def build_publish_reply(
        self,
        record: Record,
        extra_warnings: tuple[str, ...] | Callable[[sqlite3.Connection], tuple[str, ...]],
        *,
        unchanged: bool = False,
    ) -> Published: ...
