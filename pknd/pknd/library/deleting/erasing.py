"""Deletion of a circle's items, by signing and storing the records that tell all members to delete them.

A `place` record moves an item to the trash. A `drop` record erases versions or remarks for good.
All records for one item are stored in one transaction (SPEC, Pages, Trash and erasure).
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Collection, Iterable
from dataclasses import replace
from functools import partial

from pkn_protocol.pages.erasures import next_level, plan_drops
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pknd.library.deleting.plans import Act, Erasure
from pknd.library.editing.placing import trash_draft
from pknd.library.publishing.gate import TransactionStep, UnsignedRecord
from pknd.library.publishing.preconditions import same_heads
from pknd.library.publishing.publisher import Publisher, SignedDraft, UnsignedVersion
from pknd.library.versions.editors import may_edit
from pknd.library.versions.item_text import held_versions
from pknd.storage.environment import Environment
from pknd.storage.store.records.drops import is_level_proven
from pknd.storage.store.records.states import state_of
from pknd.storage.store.sources.source_files import forget_sources
from pknd.storage.store.store import Store

Deletion = Erasure | UnsignedRecord
"""An erasure or a retraction."""


class Erasing:
    def __init__(self, env: Environment, publisher: Publisher) -> None:
        self._store = env.store
        self._now = env.now
        self._publisher = publisher

    async def take_back(self, item: Cid, versions: Collection[Cid]) -> None:
        """Delete those of the user's `versions` that are still late, for all members."""
        view = self._publisher.people
        state, held = await self._store.read(lambda db: (state_of(db, item), held_versions(db, versions)))
        own = tuple(
            one.record
            for one in held
            if one.record.id in state.late_versions and one.record.author == view.me
        )
        # A writer's false level must not make colleagues delete their history.
        if own and may_edit(state, view) and await self._store.read(partial(is_level_proven, state=state)):
            await self.write(Erasure(state, Act.TAKEN_BACK, own))
            await self._store.erase_traces()

    async def write(
        self, plan: Erasure, in_transaction: TransactionStep | None = None, files: Iterable[Deletion] = ()
    ) -> Record:
        """Carry out a deletion plan, together with those of its files. Return its last record."""
        records = await self.records([*files, plan])
        stored = await self._publisher.commit(records, in_transaction=in_transaction)
        return records[-1].record if isinstance(records[-1], SignedDraft) else stored[-1][0]

    async def records(self, acts: Iterable[Deletion]) -> list[SignedDraft | UnsignedRecord]:
        """Make the records of some deletions, for one commit."""
        records: list[SignedDraft | UnsignedRecord] = []
        for act in acts:
            records += await self._records(act) if isinstance(act, Erasure) else [act]
        return records

    async def _records(self, plan: Erasure) -> list[SignedDraft | UnsignedRecord]:
        state, made, preconditions = (
            plan.state,
            list[SignedDraft](),
            (same_heads(plan.state), *plan.preconditions),
        )
        cleaned = next_level(state, self._now()) if plan.raises_level else None
        if plan.version is not None:
            # An outdated plan may lack its versions, so check it in the snapshot that reads them.
            draft = await self._store.read(partial(self._version, state=state, version=plan.version))
            made = await self._publisher.sign(
                [replace(draft, preconditions=preconditions).with_fields(cleaned=cleaned, ended=plan.ended)]
            )
        new = made[0].record if made else None
        drafts = await self._store.read(partial(_drafts, plan=plan, new=new, cleaned=cleaned))
        if drafts:
            in_transaction = partial(forget_sources, item=state.item) if plan.is_whole else None
            by_admin = plan.act in (Act.ERASED, Act.CLEANED)
            drafts[0] = replace(
                drafts[0], preconditions=preconditions, needs_admin=by_admin, in_transaction=in_transaction
            )
        return [*made, *drafts]

    def _version(
        self, db: sqlite3.Connection, state: ItemState, version: Callable[[Store], UnsignedVersion]
    ) -> UnsignedVersion:
        same_heads(state)(db)
        return version(self._store)


def _drafts(
    db: sqlite3.Connection, plan: Erasure, new: Record | None, cleaned: int | None
) -> list[UnsignedRecord]:
    state, about = plan.state, plan.about if new is None else new.id
    fields = plan_drops(state, plan.dropped, about, cleaned=cleaned, ended=plan.ended)
    # First, since a drop copies the words that count to the version that stays.
    drafts = [*plan.cleaned_words] + [
        UnsignedRecord(DROP, state.audience, state.item, named, extra, older_keys=True, preconditions=())
        for named, extra in fields
    ]
    # A new version would take the item out of the trash.
    if plan.trashes or (state.is_trashed and new is not None):
        gone = {*(one.id for one in plan.dropped), *(() if new is None else new.replaces)}
        heads = (*(() if new is None else (new.id,)), *(one for one in state.heads if one not in gone))
        drafts.append(trash_draft(db, state, heads))
    return drafts
