"""Merged text of concurrent versions for readers, with missing texts fetched from peers."""

from __future__ import annotations

import asyncio
import contextlib
import sqlite3
from collections.abc import Sequence
from dataclasses import replace

from pkn_protocol.control.items import ItemDetail, Linked
from pkn_protocol.control.references import split_version
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Item
from pknd.base.errors import DomainError
from pknd.base.services import PayloadContent
from pknd.library.contents.reader import ContentReader
from pknd.library.contents.saved_files import allowed_by, note_saved
from pknd.library.links.resolved import links_in
from pknd.library.links.tables import missing_in
from pknd.library.references import current_version, find_item
from pknd.library.versions.author_view import content_of
from pknd.library.versions.joined import Joined, heads_beside, join, joined_heads
from pknd.storage.environment import Environment
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.lookup import Held
from pknd.storage.store.store import Store


async def read_joined(store: Store, contents: ContentReader, ref: str, timeout_s: float) -> Joined | None:
    """Merge the current versions of an item that has several."""
    if split_version(ref)[1] is not None:  # `ref` picks one version, as in `ITEM@3`.
        return None
    heads = await store.read(lambda db: heads_beside(db, find_item(db, ref)))
    return await fetch_joined(store, contents, heads, timeout_s) if heads else None


async def fetch_current(store: Store, contents: ContentReader, item: Cid, timeout_s: float) -> Joined | None:
    """Read an item's text as its readers see it, fetching it if needed. None if it is unavailable."""
    head = await store.read(lambda db: current_version(db, item))
    if head is None:
        return None
    heads = await store.read(lambda db: heads_beside(db, head))
    joined = await fetch_joined(store, contents, heads, timeout_s)
    return joined or await fetch_joined(store, contents, [head], timeout_s)


async def fetch_joined(
    store: Store, contents: ContentReader, wanted: Sequence[Held], timeout_s: float
) -> Joined | None:
    """Merge versions in memory, fetching missing texts for at most `timeout_s`."""
    clock = asyncio.get_running_loop().time
    deadline, tried, missing = clock() + timeout_s, set[Cid](), list[Held]()
    while (joined := await store.read(lambda db: join(db, store.files, wanted, missing.append))) is None:
        held = next((one for one in missing if one.record.id not in tried), None)
        if held is None or clock() >= deadline:
            break
        tried.add(held.record.id)
        # Without room for the text the versions stay apart, and the reader is told of them.
        with contextlib.suppress(DomainError):
            await contents.bring(held, max(deadline - clock(), 0.0))
    return joined


def once_each(db: sqlite3.Connection, files: BlockFiles, listed: Sequence[Held]) -> list[Held]:
    """Remove from a list the extra versions of each item whose versions merge without conflict."""
    first = {held.record.item_id: held for held in reversed(listed)}
    return [one for one in listed if first[one.record.item_id] is one or not joined_heads(db, files, one)]


def with_joined(db: sqlite3.Connection, detail: ItemDetail, joined: Joined | None) -> ItemDetail:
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


def joined_links(db: sqlite3.Connection, joined: Joined) -> tuple[tuple[Linked, ...], dict[str, str]]:
    """Return the items that a merged text links to, and a map from each link to an item id."""
    links = [links_in(db, one.record, joined.text) for one in reversed(joined.versions)]
    linked = dict.fromkeys(one for found, _ in links for one in found)
    return tuple(linked), {href: item for _, targets in links for href, item in targets.items()}


async def joined_payload(
    env: Environment, joined: Joined, first: int, last: int | None, *, hidden: bool, saves: bool
) -> PayloadContent:
    """Return a byte range of a merged text as a stream."""
    store, me, data = env.store, env.keys.author, joined.text.encode()
    records = [one.record for one in joined.versions]
    record = next((one for one in records if one.author != me), records[0])
    if hidden or saves:
        await note_saved(store, data, len(data), allowed_by(record, me), item=record.item_id, is_text=True)
    if hidden:  # Put the user's hidden comments back.
        data = (await store.read(lambda db: joined.own_text(db, store.files, me))).encode()
    name = record.body.name if isinstance(record.body, Item) else None
    return content_of(data, joined.media_type, name, first, last)
