"""Loading of an item's merged text for display, with missing versions fetched from peers."""

from __future__ import annotations

import asyncio
import contextlib
import sqlite3
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace

from pkn_protocol.control.items import ItemDetail, Linked
from pkn_protocol.control.references import split_version
from pkn_protocol.pages.history import mergeable_type
from pkn_protocol.pages.state import TextMerge
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Item
from pknd.base.errors import DomainError
from pknd.base.services import PayloadContent
from pknd.library.contents.reader import ContentReader
from pknd.library.contents.saved_files import allowed_by, note_saved, note_taken
from pknd.library.links.resolved import links_in
from pknd.library.links.tables import missing_in
from pknd.library.references import find_item
from pknd.library.versions.author_view import content_of
from pknd.library.versions.item_text import ItemText, current_text, held_versions, text_of, wording_for
from pknd.storage.environment import Environment
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.records.states import state_of
from pknd.storage.store.store import Store


async def fetch_shown(
    store: Store, contents: ContentReader, ref: str, timeout_s: float
) -> tuple[StoredRecord, ItemText | None]:
    """Find the version to show for `ref`. Also return the merged text, if several versions make it up."""

    def find(db: sqlite3.Connection) -> tuple[StoredRecord, bool]:
        held = find_item(db, ref)
        state = state_of(db, held.record.item_id)
        is_plain = state.text_merge.merged == (held.record.id,) and not state.text_merge.awaited
        # `ITEM@3` picks one version.
        return held, split_version(ref)[1] is None and state.is_current(held.record.id) and not is_plain

    held, is_merged = await store.read(find)
    if not is_merged:
        return held, None
    item = held.record.item_id
    await _fetch(store, contents.bring_once, lambda db: state_of(db, item).text_merge, timeout_s)
    if text := await store.read(lambda db: current_text(db, store.files, item)):
        return text.versions[0], text if len(text.versions) > 1 else None
    return held, None


async def fetch_current(
    store: Store, contents: ContentReader, item: Cid, timeout_s: float
) -> ItemText | None:
    """Read an item's text as its readers see it, fetching it if needed. None if it is unavailable."""
    await _fetch(store, contents.bring, lambda db: state_of(db, item).text_merge, timeout_s)
    return await store.read(lambda db: current_text(db, store.files, item))


async def fetch_versions(
    store: Store, contents: ContentReader, wanted: Sequence[StoredRecord], timeout_s: float
) -> ItemText | None:
    """Merge the texts of the `wanted` versions, or return None if that fails.

    Missing texts are fetched from peers for at most `timeout_s` seconds.
    """
    await _fetch(store, contents.bring, lambda db: wording_for(db, wanted), timeout_s)
    return await store.read(lambda db: text_of(db, store.files, wanted))


async def _fetch(
    store: Store,
    bring: Callable[[StoredRecord, float], Awaitable[bool]],
    wording: Callable[[sqlite3.Connection], TextMerge],
    timeout_s: float,
) -> None:
    clock, tried = asyncio.get_running_loop().time, set[Cid]()
    deadline = clock() + timeout_s

    def missing(db: sqlite3.Connection) -> StoredRecord | None:
        found = wording(db)
        texts = held_versions(db, [cid for cid in (*found.merged, *found.awaited) if cid not in tried])
        return next(
            (one for one in texts if mergeable_type(one.record) and not is_complete(db, one.rowid)), None
        )

    while clock() < deadline and (held := await store.read(missing)) is not None:
        tried.add(held.record.id)
        # If there is no room to store the text, the versions stay unmerged, and the reader is told so.
        with contextlib.suppress(DomainError):
            await bring(held, max(deadline - clock(), 0.0))


def with_joined(db: sqlite3.Connection, detail: ItemDetail, joined: ItemText | None) -> ItemDetail:
    """Replace the text, title, tags and links in an item's detail by those of the merged versions."""
    if joined is None:
        return replace(detail, shown=(detail.id,))
    linked, targets = joined_links(db, joined)
    return replace(
        detail,
        shown=tuple(map(cid_text, joined.ids)),
        text=joined.text,
        size=len(joined.text.encode()),
        title=joined.title,
        tags=joined.tags,
        linked=linked,
        targets=targets,
        missing_links=missing_in(db, joined.versions[0].record, joined.text, targets),
    )


def joined_links(db: sqlite3.Connection, joined: ItemText) -> tuple[tuple[Linked, ...], dict[str, str]]:
    """Return the items that a merged text links to, and a map from each link to an item id."""
    links = [links_in(db, one.record, joined.text) for one in reversed(joined.versions)]
    linked = dict.fromkeys(one for found, _ in links for one in found)
    return tuple(linked), {href: item for _, targets in links for href, item in targets.items()}


async def joined_payload(
    env: Environment, joined: ItemText, first: int, last: int | None, *, hidden: bool, saves: bool
) -> PayloadContent:
    """Return the bytes `first:last` of a merged text as a stream.

    `hidden` includes the user's hidden comments. Either flag records the text as saved to a file.
    """
    store, me, data = env.store, env.keys.author, joined.text.encode()
    records = [one.record for one in joined.versions]
    record = next((one for one in records if one.author != me), records[0])
    if hidden or saves:
        await note_saved(store, data, len(data), allowed_by(record, me), item=record.item_id, is_text=True)
        await note_taken(store, records)
    if hidden:  # Put the user's hidden comments back.
        data = (await store.read(lambda db: joined.own_text(db, store.files, me))).encode()
    name = record.body.name if isinstance(record.body, Item) else None
    return content_of(data, joined.media_type, name, first, last)
