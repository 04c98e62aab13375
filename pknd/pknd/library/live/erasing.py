"""Deletion of shared drafts that may contain erased text (SPEC, Live).

Text that the user typed there and has not published is first saved as a private note.
"""

from __future__ import annotations

import asyncio
import sqlite3
from functools import partial

from pkn_protocol.live.batches import Batch, joined
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pknd.base import log
from pknd.library.deleting.kept_drafts import kept_typing
from pknd.library.live.page import Page, remaining_text
from pknd.library.live.stored import load_drafts
from pknd.library.live.typed import typed_text
from pknd.library.publishing.publisher import Draft, Made, Publisher
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.drafts import delete_drafts
from pknd.storage.store.engine.erasure import erasure_needed
from pknd.storage.store.records.audience_changes import later_items
from pknd.storage.store.records.kept_copies import first_copy, note_copy
from pknd.storage.store.records.lookup import decoded
from pknd.storage.store.records.states import state_of


async def erase_drafts(env: Environment, publisher: Publisher, page: Page, numbers: list[int]) -> None:
    made: list[Made] = []
    notes, eraser = await env.store.read(partial(_plan, env=env, page=page, numbers=numbers))
    if notes:
        made = await asyncio.to_thread(publisher.make_all, notes, {PRIVATE: await publisher.epoch(PRIVATE)})

    def finish(db: sqlite3.Connection) -> None:
        for one in made:
            note_copy(db, one.record.id, one.draft.handle or b"", one.draft.captured.title, eraser)
        delete_drafts(db, numbers)
        erasure_needed(db)

    await (publisher.write(made, along=finish) if made else env.store.write(finish))
    log.event("draft.erased", item=cid_text(page.state.item))


def _plan(
    db: sqlite3.Connection, env: Environment, page: Page, numbers: list[int]
) -> tuple[list[Draft], AuthorId]:
    me, item = env.keys.author, page.state.item
    query = "SELECT block FROM record WHERE item = ? AND kind IN (?, 'retraction') ORDER BY time DESC LIMIT 1"
    order = next((decoded(block) for (block,) in db.execute(query, (item, DROP)).fetchall()), None)
    present: list[Cid] = [*later_items(db, item), item]
    titles = [one.wording.title for one in map(partial(state_of, db), present) if one.heads and not one.ended]
    title = next(iter(titles), None)
    # Who erases a whole page here means its draft too.
    if title is None and order is not None and order.by == env.keys.device:
        return [], me
    remaining = "\n".join(remaining_text(db, env.store.files, one) for one in present)
    passages: list[str] = []
    for draft in (one for one in load_drafts(db, item) if one.number in numbers):
        published = joined((page.published, draft.published))

        def is_wanted(batch: Batch, published: dict[bytes, int] = published) -> bool:
            return batch.author == me and not batch.is_in(published)

        for tip in filter(None, (draft.tree.head, draft.tree.loose())):
            passages += [
                one for one in typed_text(draft.tree, tip, is_wanted, remaining) if one not in passages
            ]
    notes = [kept_typing(item, title, passages)] if passages else []
    notes = [one for one in notes if first_copy(db, one.handle or b"", one.captured.title) is None]
    return notes, me if order is None else order.author
