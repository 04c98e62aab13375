"""Moving of items between folders. A move writes no version, so it gives nobody a text."""

from __future__ import annotations

import sqlite3
from collections.abc import AsyncGenerator, Mapping, Sequence
from functools import partial

from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.work import Progress
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.places import Placement
from pknd.library.editing.placing import place_draft
from pknd.library.publishing.publisher import Publisher, RecordDraft
from pknd.library.publishing.typed_folders import checked_folder
from pknd.library.versions.editors import may_edit
from pknd.storage.store.records.states import state_of
from pknd.storage.store.rows import parts
from pknd.storage.store.store import Store

_BATCH = 100
"""Number of records stored in one transaction."""


async def file_items(
    store: Store, publisher: Publisher, folders: Mapping[Cid, str]
) -> AsyncGenerator[Progress | UnmovedItem, None]:
    """Move each item into its folder. Yield progress, and the items that could not be moved."""

    def plan(db: sqlite3.Connection, items: Sequence[Cid]) -> tuple[list[RecordDraft], list[UnmovedItem]]:
        drafts, left = [], []
        for state in (state_of(db, cid) for cid in items):
            if may_edit(state, publisher.people):
                drafts.append(place_draft(db, state, Placement(path=checked_folder(folders[state.item]))))
            else:
                left.append(
                    UnmovedItem(cid_text(state.item), state.wording.title, "only its author can move it")
                )
        return drafts, left

    done = 0
    for batch in parts(list(folders), _BATCH):
        drafts, left = await store.read(partial(plan, items=batch))
        for one in left:
            yield one
        await publisher.write([], records=await publisher.sign(drafts))
        done += len(batch)
        yield Progress(done, len(folders), "folders")
