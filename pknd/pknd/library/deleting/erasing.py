"""Deletion of a circle's items, by signing and storing the records that tell all members to delete them.

A `place` record moves an item to the trash. A `drop` record erases versions or remarks for good.
All records for one item are stored in one transaction (SPEC, Pages, Trash and erasure).
"""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Callable, Collection
from dataclasses import replace
from functools import partial

from pkn_protocol.pages.erasures import next_level, plan_drops
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import ENDED_MOVED, Record
from pknd.library.deleting.plans import Act, Erasure, erase_item
from pknd.library.editing.placing import trash_draft
from pknd.library.publishing.publisher import Made, Publisher, RecordDraft
from pknd.library.versions.editors import may_edit
from pknd.library.versions.item_text import held_versions
from pknd.storage.environment import Environment
from pknd.storage.store.records.drops import is_level_proven
from pknd.storage.store.records.states import state_of
from pknd.storage.store.sources.source_files import forget_sources


class Erasing:
    def __init__(self, env: Environment, publisher: Publisher) -> None:
        self._store = env.store
        self._now = env.now
        self._publisher = publisher

    async def item(self, item: Cid) -> Record:
        """End an item that an admin has moved to another circle. Attached files are not erased."""
        plan = await self._store.read(lambda db: erase_item(db, state_of(db, item)))
        written = await self.write(replace(plan, ended=ENDED_MOVED))
        await self._store.erase_traces()
        return written

    async def take_back(self, item: Cid, versions: Collection[Cid]) -> None:
        """Delete those of the user's `versions` that are still late, for all members."""
        view = self._publisher.people
        state, held = await self._store.read(lambda db: (state_of(db, item), held_versions(db, versions)))
        own = tuple(
            one.record for one in held if one.record.id in state.late and one.record.author == view.me
        )
        # A writer's false level must not make colleagues delete their history.
        if own and may_edit(state, view) and await self._store.read(partial(is_level_proven, state=state)):
            await self.write(Erasure(state, Act.TAKEN_BACK, own))
            await self._store.erase_traces()

    async def write(
        self, plan: Erasure, along: Callable[[sqlite3.Connection], object] | None = None
    ) -> Record:
        """Carry out a deletion plan by signing and storing its records. Return the last record.

        `along` is a callback for further database changes, which runs in the same transaction.
        """
        publisher, made = self._publisher, list[Made]()
        cleaned = next_level(plan.state, self._now()) if plan.raises_level else None
        if plan.version is not None:
            draft = await asyncio.to_thread(plan.version, self._store)
            draft = replace(draft, cleaned=cleaned, ended=plan.ended)
            epochs = (
                {} if plan.state.audience is None else {draft.audience: await publisher.epoch(draft.audience)}
            )
            made = await asyncio.to_thread(publisher.make_all, [draft], epochs)
        drafts = await self._store.read(
            partial(_drafts, plan=plan, new=made[0].record if made else None, cleaned=cleaned)
        )
        records = await publisher.sign(drafts)

        def finish(db: sqlite3.Connection) -> None:
            if along is not None:
                along(db)
            if plan.is_whole:
                forget_sources(db, plan.state.item)

        await publisher.write(made, records=records, along=finish)
        return records[-1].cited if records else made[0].record


def _drafts(
    db: sqlite3.Connection, plan: Erasure, new: Record | None, cleaned: int | None
) -> list[RecordDraft]:
    state, about = plan.state, plan.about if new is None else new.id
    fields = plan_drops(state, plan.dropped, about, cleaned=cleaned, ended=plan.ended)
    drafts = [RecordDraft(DROP, state.audience, state.item, named, extra) for named, extra in fields]
    # A new version would take the item out of the trash.
    if plan.trashes or (state.is_trashed and new is not None):
        gone = {*(one.id for one in plan.dropped), *(() if new is None else new.replaces)}
        heads = (*(() if new is None else (new.id,)), *(one for one in state.heads if one not in gone))
        drafts.append(trash_draft(db, state, heads))
    return drafts
