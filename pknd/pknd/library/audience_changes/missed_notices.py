"""Loop that takes back the user's edits which missed a move to more readers (SPEC, Records, Moved items).

Such an edit is a head beside the notice, and would keep the old item alive. It was not written for the new
readers, so it becomes a private draft.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.pages.missed import find_missed_edits
from pkn_protocol.records.ids import Cid
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.library.deleting.erasing import Erasing
from pknd.library.deleting.kept_drafts import kept_title
from pknd.library.deleting.missed_edits import MissedEdits, put_missed_drafts
from pknd.library.deleting.plans import Act, Erasure
from pknd.library.editing.copies import new_item_draft
from pknd.library.publishing.preconditions import replanning
from pknd.library.publishing.publisher import Publisher, UnsignedVersion
from pknd.library.versions.item_text import held_versions, whole_history
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.private_drafts import PrivateDraft
from pknd.storage.store.records.audience_changes import forget_notice, later_items, unchecked_notices
from pknd.storage.store.records.kept_copies import note_copy
from pknd.storage.store.records.lookup import StoredRecord, get
from pknd.storage.store.records.states import state_of

_ARRIVAL_SECONDS = 10.0
"""Longest wait for a new item. A mailbox never brings a public item."""
_CATCH_UP_SECONDS = 60.0
"""Longest wait for the records of peers. The old item is listed meanwhile."""


class MissedNotices:
    def __init__(self, env: Environment, publisher: Publisher, erasing: Erasing) -> None:
        self._env, self._publisher, self._erasing = env, publisher, erasing

    async def run(self, caught_up: Callable[[float], Awaitable[object]]) -> None:
        store = self._env.store
        changed = store.changes.wakeup(Topic.NOTICES)
        while True:
            if notices := await store.read(unchecked_notices):
                # The new items may be on their way, or a version that undoes the move.
                have_arrived = partial(store.read, partial(_have_successors, notices=notices))
                await store.changes.until(have_arrived, Topic.STATES, seconds=_ARRIVAL_SECONDS, gather=0.2)
                await caught_up(_CATCH_UP_SECONDS)
            for notice in notices:
                try:
                    await replanning(partial(self._take_back, notice))
                except DomainError as error:
                    if error.code == ErrorCode.NO_ROOM:
                        raise
                    # The user may no longer write there. The edit stays where it is.
                    log.failure("items.edit_not_taken_back", error)
                await store.write(partial(forget_notice, notice=notice))
            await changed.wait()

    async def _take_back(self, notice: Cid) -> None:
        if (plan := await self._env.store.read(partial(self._plan, cid=notice))) is None:
            return
        erasure, drafts, copies = plan
        made, mover = await self._publisher.sign(copies), erasure.state.owner or self._env.keys.author

        def keep(db: sqlite3.Connection) -> None:
            put_missed_drafts(db, drafts)
            for copy in made:
                note_copy(db, copy.record.id, b"", copy.draft.parsed.title, mover, has_moved=True)

        await self._publisher.commit([*made, *await self._erasing.records([erasure])], in_transaction=keep)

    def _plan(
        self, db: sqlite3.Connection, cid: Cid
    ) -> tuple[Erasure, list[PrivateDraft], list[UnsignedVersion]] | None:
        if (notice := get(db, cid)) is None:
            return None
        keys, state = self._env.keys, state_of(db, notice.record.item_id)
        if not (state.heads and notice.shown and notice.record.author == state.owner):
            return None
        history = whole_history(db, state.item)
        seen, current = history.upto([cid]), history.upto(state.heads)
        own = {
            held.record.id: held
            for held in held_versions(db, current - seen)
            if held.record.by == keys.device
        }
        is_undone = cid in history.ancestors_of(history.versions)
        if is_undone or not own:
            return None
        edits, drafts, copies = MissedEdits(db, self._env, state.item, ()), [], []
        for edit in find_missed_edits(history, own, seen, keys.author, keys.device):
            if later_items(db, state.item) and (draft := edits.draft_of(edit)):
                drafts.append(draft)
            else:
                copies.append(self._private_copy(own[edit.head]))
        return Erasure(state, Act.TAKEN_BACK, tuple(held.record for held in own.values())), drafts, copies

    def _private_copy(self, version: StoredRecord) -> UnsignedVersion:
        """Keep a file, or a text whose new item the user does not have."""
        copy = new_item_draft(self._env.store, version, PRIVATE, self._publisher.people)
        parsed = replace(copy.parsed, title=kept_title(copy.parsed.title, version.record.item_id))
        return replace(copy, parsed=parsed).with_fields(was=(), handle=None)


def _have_successors(db: sqlite3.Connection, notices: list[Cid]) -> bool:
    return all(later_items(db, notice.record.item_id) for notice in held_versions(db, notices))
