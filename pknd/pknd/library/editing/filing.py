"""Moving of items between folders, by writing a version that differs only in its path."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Mapping, Sequence
from dataclasses import replace
from functools import partial

from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.work import Progress
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.inheritance import inherited
from pkn_protocol.records.model import Item
from pknd.base.errors import DomainError
from pknd.formats.capture.captured import Captured
from pknd.library.contents.hidden_comments import insertions_of
from pknd.library.contents.payloads import same_payload
from pknd.library.publishing.publisher import Draft, Made, Publisher
from pknd.library.publishing.typed_folders import checked_folder
from pknd.library.versions.successors import check_may_continue, kind_after, replaced_by
from pknd.social.trust.own_circles import PUBLIC
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.records.lookup import Held, versions
from pknd.storage.store.rows import parts
from pknd.storage.store.sources.source_files import sources_of
from pknd.storage.store.store import Store

_BATCH = 100
"""Number of versions stored in one transaction."""


async def file_items(
    store: Store, publisher: Publisher, folders: Mapping[Cid, str]
) -> AsyncGenerator[Progress | UnmovedItem, None]:
    """Move each item into its folder. Yield progress, and the items that could not be moved."""
    done = 0
    for batch in parts(list(folders), _BATCH):
        made = []
        for cid in batch:
            found = await store.read(partial(versions, item=cid))
            head = _placing_head(found)
            if head is None or not isinstance(item := head.record.body, Item):
                continue
            try:
                made.append(await _moved(store, publisher, found, head, checked_folder(folders[cid])))
            except DomainError as error:
                reason = "only its author can move it" if error.code == ErrorCode.NOT_YOURS else error.message
                yield UnmovedItem(cid_text(cid), item.title, reason)
        await asyncio.to_thread(publisher.check_room, made)
        await publisher.write(made)
        done += len(batch)
        yield Progress(done, len(folders), "folders")


def _placing_head(found: Sequence[Held]) -> Held | None:
    """Choose which of an item's concurrent versions to move to another folder."""
    shown, heads = [one.record for one in found if one.shown], [one for one in found if one.head]

    def path_at(*some: Held) -> str | None:
        return inherited(shown, [one.record.id for one in some], lambda body: body.path)

    present = path_at(*heads)  # The folder in which the user sees the item.
    return next((one for one in heads if path_at(one) == present), None)


async def _moved(store: Store, publisher: Publisher, found: Sequence[Held], head: Held, path: str) -> Made:
    record = head.record
    item = await store.read(lambda db: check_may_continue(db, head, publisher.people.me))
    epoch = None if record.audience is None else await publisher.epoch(record.audience)

    def read(db: sqlite3.Connection) -> tuple[Draft, bool]:
        draft = Draft(
            Captured(kind_after(db, head), item.title, "", dated=record.dated),
            record.audience or PUBLIC,
            record.item_id,
            replaced_by(found, [record.id]),
            source=next(
                (one.file for one in sources_of(db, record.item_id) if one.record == record.id), None
            ),
            expires=record.expires,
            path=path,
        )
        return draft, item.payload is not None and is_complete(db, head.rowid)

    draft, has_content = await store.read(read)
    return replace(
        await asyncio.to_thread(publisher.make_copy, draft, item, epoch),
        plan=same_payload(record) if has_content else None,
        hidden=await store.read(partial(insertions_of, record=record)),
    )
