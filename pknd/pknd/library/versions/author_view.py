"""The author's view of an item, which includes the hidden comments that readers do not get."""

from __future__ import annotations

import sqlite3
from collections.abc import AsyncGenerator, Callable, Hashable
from dataclasses import replace

from pkn_protocol.control.items import ItemDetail
from pkn_protocol.records.hidden import inserted
from pkn_protocol.records.ids import AuthorId
from pknd.base.memo import Slot
from pknd.base.services import PayloadContent
from pknd.formats.capture.syntax.comments import comments_in, without_comments
from pknd.library.contents.hidden_comments import insertions_of, own_text
from pknd.library.contents.reader import ContentReader
from pknd.library.references import find_item
from pknd.library.versions.item_text import ItemText
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.store import Store


def with_hidden(
    db: sqlite3.Connection,
    files: BlockFiles,
    held: StoredRecord | ItemText,
    detail: ItemDetail,
    me: AuthorId,
    *,
    in_text: bool,
    slot_of: Callable[[Hashable], Slot[tuple[str, tuple[str, ...]]]],
) -> ItemDetail:
    """Add the user's hidden comments to an item's details, and to its text if `in_text` is set.

    Hidden comments are written as `%% %%` or `<!-- -->`.
    `slot_of` returns a cache entry, so that the text is not scanned for comments each time.
    """
    if detail.text is None:
        return detail
    whole = (
        held.own_text(db, files, me)
        if isinstance(held, ItemText)
        else own_text(db, files, held, detail.text, me)
    )
    slot = slot_of(("hidden", whole, detail.text, detail.media_type))
    shared, comments = slot.value or slot.keep(
        (without_comments(detail.text, detail.media_type), comments_in(whole, detail.media_type)),
        2 * len(whole),
    )
    return replace(detail, text=whole if in_text else shared, hidden_comments=comments)


async def own_payload(
    store: Store, contents: ContentReader, ref: str, *, timeout_s: float, first: int, last: int | None
) -> PayloadContent:
    """Read the bytes `first:last` of an item's content, including the user's hidden comments."""
    insertions = await store.read(lambda db: insertions_of(db, find_item(db, ref).record))
    if not insertions:
        return await contents.payload(ref, timeout_s=timeout_s, first=first, last=last, saves=True)
    shared = await contents.payload(ref, timeout_s=timeout_s, saves=True)
    whole = inserted(b"".join([chunk async for chunk in shared.chunks]), insertions)
    return content_of(whole, shared.media_type, shared.name, first, last)


def content_of(
    whole: bytes, media_type: str, name: str | None, first: int, last: int | None
) -> PayloadContent:
    """Wrap the bytes `whole[first:last]` as a stream to send to a client."""
    first, part = min(first, len(whole)), whole[first:last]

    async def chunks() -> AsyncGenerator[bytes, None]:
        yield part

    return PayloadContent(media_type, len(whole), name, chunks(), first, first + len(part))
