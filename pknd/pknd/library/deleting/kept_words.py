"""Background task that saves the user's text in a private note when other people erase it.

The rules are in docs/spec/pages.md, under "Kept words".
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Sequence
from functools import partial

from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.drops import read_drop
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.values import value_class
from pknd.base import log
from pknd.library.deleting.annexes import kept_signatures
from pknd.library.deleting.erased_words import ErasedWords
from pknd.library.deleting.kept_drafts import kept_drafts
from pknd.library.deleting.missed_edits import MissedEdits, put_missed_drafts
from pknd.library.deleting.retract import Retracting
from pknd.library.publishing.attachments import Attachment
from pknd.library.publishing.gate import retraction_draft
from pknd.library.publishing.preconditions import Precondition, WriteConflict, same_result
from pknd.library.publishing.publisher import Publisher, UnsignedVersion
from pknd.library.versions.item_text import held_versions
from pknd.network.sync.service import Sync
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.private_drafts import PrivateDraft
from pknd.storage.store.records.audience_changes import new_item_of
from pknd.storage.store.records.kept import (
    forget_saved,
    hand_over_content,
    has_losses,
    saved_items,
    saved_records,
)
from pknd.storage.store.records.kept_copies import copy_of, first_copy, note_copy, surplus_copies
from pknd.storage.store.records.late_versions import late_versions, note_drafted
from pknd.storage.store.records.lookup import get
from pknd.storage.store.records.seen import seen_fields
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.versions import knowledge

_GATHER_SECONDS = 0.5
"""Delay for batching changes, because one erasure may arrive as several records."""
_PATIENCE_SECONDS = 10.0
"""Longest wait for an item's remaining text. Without that text, lines that were not erased are copied too."""
_RETRY_SECONDS = 60.0


@value_class
class _Plan:
    """Plan for saving the user's part of one erased item as private items.

    `drafts` are still to be published. `written` has the drafts published before, each with its item's id.
    """

    precondition: Precondition
    eraser: AuthorId
    drafts: Sequence[UnsignedVersion]
    written: Sequence[tuple[UnsignedVersion, Cid]]
    borrowed: dict[Cid, list[int]]
    missed: Sequence[PrivateDraft]
    late: Sequence[Cid]
    has_moved: bool = False
    stranded: Sequence[Attachment] = ()


class KeptWords:
    def __init__(self, env: Environment, publisher: Publisher, retracting: Retracting) -> None:
        self._retracting = retracting
        self._env = env
        self._publisher = publisher
        self._is_waiting = False
        """Whether saved records wait for the version that an erasure has left."""

    async def run(self, sync: Sync) -> None:
        """Run the loop that saves the user's erased work as private items.

        If several of the user's devices saved the same work, the loop deletes the duplicates.
        """
        store = self._env.store
        changed = store.changes.wakeup(Topic.KEPT)
        arrived = store.changes.wakeup(Topic.KEPT, Topic.STATES)
        while True:
            if await store.read(lambda db: has_losses(db) or bool(self._late_items(db))):
                await sync.wait_until_caught_up(_PATIENCE_SECONDS)
                await store.changes.until(
                    lambda: store.read(_has_remaining_texts),
                    Topic.COMMITS,
                    seconds=_PATIENCE_SECONDS,
                    gather=_GATHER_SECONDS,
                )
            items = await store.read(lambda db: sorted({*saved_items(db), *self._late_items(db)}))
            self._is_waiting = False
            is_done = all([await self._try_to_keep(item) for item in items])
            for surplus, first in await store.read(surplus_copies):
                await self._delete(surplus, first)
            wakeup = arrived if self._is_waiting else changed
            await wakeup.wait(None if is_done else _RETRY_SECONDS, gather=_GATHER_SECONDS)

    def _late_items(self, db: sqlite3.Connection) -> set[Cid]:
        versions = (held.record for held in late_versions(db, undrafted=True))
        return {version.item_id for version in versions if version.by == self._env.keys.device}

    async def _try_to_keep(self, item: Cid) -> bool:
        try:
            await self._keep(item)
        except WriteConflict:
            return False
        except Exception as error:
            # The records stay saved, and the other items go on.
            log.failure("items.words_not_kept", error)
            return False
        return True

    async def _keep(self, item: Cid) -> None:
        plan = await self._env.store.read(partial(self._plan, item=item))
        if plan is None:
            self._is_waiting = True
            return
        made = await self._publisher.sign(plan.drafts)

        def finish(db: sqlite3.Connection) -> None:
            for one in made:
                if one.draft.same_as is not None:
                    hand_over_content(db, one.draft.same_as, one.record)
            for draft, copy in (*plan.written, *((one.draft, one.record.id) for one in made)):
                note_copy(
                    db, copy, draft.fields.handle or b"", draft.parsed.title, plan.eraser, plan.has_moved
                )
            put_missed_drafts(db, plan.missed)
            note_drafted(db, plan.late)
            forget_saved(db, item, plan.borrowed)

        await self._publisher.commit(made, plan.precondition, in_transaction=finish)
        for file in plan.stranded:
            await self._retracting.withdraw(file)

    def _plan(self, db: sqlite3.Connection, item: Cid) -> _Plan | None:
        keys, saved = self._env.keys, saved_records(db, item)
        edits = MissedEdits(db, self._env, item, saved)
        if edits.is_undecided:
            return None
        missed = edits.plan_drafts()
        if not saved:
            return _Plan(
                _no_further_erasure(db, item, ()), keys.author, [], [], {}, missed, edits.state.late_versions
            )
        words = ErasedWords(
            db, self._env.store.files, saved, keys.author, keys.device, edits.find_safe(missed)
        )
        drafts = kept_drafts(words, self._publisher.people)
        drafts += kept_signatures(db, self._env, self._publisher.people, saved)
        causes = (one.record for one in reversed(saved) if one.record.kind in (DROP, "retraction"))
        found = [(one, first_copy(db, one.fields.handle or b"", one.parsed.title)) for one in drafts]
        borrowed = words.borrowed()
        return _Plan(
            _no_further_erasure(db, item, borrowed),
            words.cause_of(words.lost[-1]).author if words.lost else next(causes, saved[0].record).author,
            [draft for draft, copy in found if copy is None],
            [(draft, copy) for draft, copy in found if copy is not None],
            borrowed,
            missed,
            edits.state.late_versions,
            edits.has_moved,
            edits.find_stranded(self._publisher.people),
        )

    async def _delete(self, surplus: Cid, first: Cid) -> None:
        """Delete the private item `surplus`, which saves the same erased work as the item `first`.

        The inbox then shows `first` instead.
        """
        me = self._env.keys.author
        seen, about = await self._env.store.read(
            lambda db: (seen_fields(db, surplus, me), copy_of(db, surplus))
        )
        if about is not None:
            draft = retraction_draft(
                PRIVATE, surplus, extra=seen, in_transaction=lambda db: note_copy(db, first, *about)
            )
            await self._publisher.commit([draft])


def _no_further_erasure(db: sqlite3.Connection, item: Cid, borrowed: Collection[Cid]) -> Precondition:
    return same_result(db, lambda db: (saved_records(db, item), [bool(get(db, one)) for one in borrowed]))


def _has_remaining_texts(db: sqlite3.Connection) -> bool:
    """Tell whether the current text of every partly erased item has arrived on this machine."""
    for item in saved_items(db):
        saved = saved_records(db, item)
        causes = {one.cause for one in saved}
        drops = [
            read_drop(one.record) for one in saved if one.record.kind == DROP and one.record.id in causes
        ]
        if any(one.about and get(db, one.about) is None for one in drops):
            return False
        if drops and state_of(db, item).text_merge.awaited:
            return False
        if (successor := new_item_of(db, item)) is not None:
            has_text = knowledge(db, successor).has_text
            if not all(has_text(head.record) for head in held_versions(db, state_of(db, successor).heads)):
                return False
    return True
