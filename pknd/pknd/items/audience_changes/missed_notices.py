"""Background loop that withdraws the edits which the user made without knowing that the item had moved.

When an item gets more readers, a copy replaces it, and the old item's last version is a "This has moved"
notice. An edit that is concurrent with the notice would keep the old item alive. The edit was not written for
the new readers, so it becomes a private draft (SPEC, Records, Moved items).

The user's comments stay on the old item, to which only the copy leads. Without that copy they are in no list,
so they are saved in a private note.
"""

import sqlite3
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.pages.history import VersionHistory, authors_of
from pkn_protocol.pages.missed import find_edits_missing_move
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.items.deleting.erasing import ErasureService
from pknd.items.deleting.missed_edits import MissedEdits, put_missed_drafts
from pknd.items.deleting.plans import DeletionOutcome, Erasure
from pknd.items.deleting.rescued_drafts import private_copy_title
from pknd.items.editing.copies import draft_copy
from pknd.items.publishing.preconditions import WriteConflict, retry_on_conflict
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.items.versions.item_text import load_full_history, load_versions
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.private_drafts import PrivateDraft
from pknd.storage.store.records.deleting.rescued_copies import RescuedCopy, register_copy
from pknd.storage.store.records.deleting.rescued_records import save_words_after_move
from pknd.storage.store.records.items.audience_changes import (
    mark_notice_checked,
    replacement_or_trashed,
    successor_items,
    unchecked_notices,
)
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import StoredRecord, get_record
from pknd.storage.store.settings import SAVED_MISSED_VERSION

_NEW_COPY_WAIT_SECONDS = 10.0
"""Longest wait for the new copy of a moved item.

The copy may never come: a mailbox (a team's files on a shared drive) does not deliver public items.
"""


class _Withdrawal(NamedTuple):
    """Plan for the user's edits that missed one move. Only a version's author can take it back."""

    erasure: Erasure
    drafts: list[PrivateDraft]
    copies: list[UnsignedVersion]
    versions: list[Cid]


class MissedNotices:
    """Service that withdraws the user's edits that were concurrent with a "This has moved" notice.

    Each such edit is kept as a private draft or a private copy.
    """

    def __init__(self, env: Environment, publisher: Publisher, erasing: ErasureService) -> None:
        self._env = env
        self._publisher = publisher
        self._erasure_service = erasing

    async def is_due(self) -> bool:
        return bool(await self._env.store.read(unchecked_notices))

    async def repair(self) -> None:
        store = self._env.store
        notices = await store.read(unchecked_notices)
        have_arrived = partial(store.read, partial(_do_notices_have_successors, notices=notices))
        await store.changes.wait_until(have_arrived, Topic.STATES, seconds=_NEW_COPY_WAIT_SECONDS, gather=0.2)
        for notice in notices:
            try:
                await retry_on_conflict(partial(self._withdraw_missed_edits, notice))
            except DomainError as error:
                if error.code == ErrorCode.NO_ROOM:
                    raise
                # The edit's text may not have arrived. The edit stays where it is.
                log.failure("items.edit_not_rescued", error)
            await store.write(partial(_finish_check, cid=notice))

    async def _withdraw_missed_edits(self, notice: Cid) -> None:
        if (plan := await self._env.store.read(partial(self._plan_withdrawal, cid=notice))) is None:
            return
        signed_copies = await self._publisher.sign(plan.copies)
        moving_author = plan.erasure.state.owner or self._env.keys.author

        def save_drafts(db: sqlite3.Connection) -> None:
            put_missed_drafts(db, plan.drafts)
            for copy in signed_copies:
                details = RescuedCopy(b"", copy.draft.parsed.title, moving_author, has_moved=True)
                register_copy(db, copy.record.id, details)
            for version in plan.versions:
                SAVED_MISSED_VERSION.of(version).put(db, b"")

        try:
            drops = await self._erasure_service.build_records([plan.erasure])
            await self._publisher.commit([*signed_copies, *drops], in_transaction=save_drafts)
        except WriteConflict:
            raise
        except DomainError as error:
            if error.code == ErrorCode.NO_ROOM:
                raise
            # The user may no longer write there. The edit stays on the old item.
            log.failure("items.edit_not_taken_back", error)
            await self._publisher.commit(signed_copies, in_transaction=save_drafts)

    def _plan_withdrawal(self, db: sqlite3.Connection, cid: Cid) -> _Withdrawal | None:
        if (notice := get_record(db, cid)) is None:
            return None
        keys = self._env.keys
        state = state_of(db, notice.record.item_id)
        if not (state.heads and notice.shown and notice.record.author == state.owner):
            return None
        history = load_full_history(db, state.item)
        history_up_to_notice = history.upto([cid])
        current_history = history.upto(state.heads)
        own_versions = {
            version.record.id: version
            for version in load_versions(db, current_history - history_up_to_notice)
            if version.record.by == keys.device or _is_cowriter(keys.author, version.record)
        }
        if _is_undone(history, cid):
            return None
        signed = tuple(
            version.record for version in own_versions.values() if version.record.by == keys.device
        )
        erasure = Erasure(state, DeletionOutcome.TAKEN_BACK, signed)
        # The notice is checked again after a comment, and once a reader's pending edit is applied.
        if all(SAVED_MISSED_VERSION.of(version).exists(db) for version in own_versions):
            return _Withdrawal(erasure, [], [], []) if signed else None
        edits = MissedEdits(db, self._env, state.item, ())
        drafts = []
        copies = []
        for edit in find_edits_missing_move(
            history, own_versions, history_up_to_notice, keys.author, {keys.device}
        ):
            if successor_items(db, state.item) and (draft := edits.draft_of(edit)):
                drafts.append(draft)
            else:
                copies.append(self._draft_private_copy(own_versions[edit.head]))
        return _Withdrawal(erasure, drafts, copies, list(own_versions))

    def _draft_private_copy(self, version: StoredRecord) -> UnsignedVersion:
        """Draft a private copy of a version that the user wrote without knowing of the item's move.

        This is used for a file, and for a text if the user does not have the item's new copy.
        """
        copy = draft_copy(self._env.store, version, PRIVATE, self._publisher.people)
        parsed = replace(copy.parsed, title=private_copy_title(copy.parsed.title, version.record.item_id))
        return replace(copy, parsed=parsed, is_rescued=True).with_fields(was=(), handle=None)


def _finish_check(db: sqlite3.Connection, cid: Cid) -> None:
    """Have the user's words on the old item saved, unless a new item leads to them."""
    mark_notice_checked(db, cid)
    if (notice := get_record(db, cid)) is None:
        return
    item = notice.record.item_id
    if not notice.shown or notice.record.author != state_of(db, item).owner:
        return
    has_new_item = successor_items(db, item) or replacement_or_trashed(db, item)
    if not has_new_item and not _is_undone(load_full_history(db, item), cid):
        save_words_after_move(db, notice.record)


def _is_undone(history: VersionHistory, notice: Cid) -> bool:
    return notice in history.ancestors_of(history.versions)


def _is_cowriter(person: AuthorId, version: Record) -> bool:
    return person != version.author and person in authors_of(version)


def _do_notices_have_successors(db: sqlite3.Connection, notices: list[Cid]) -> bool:
    return all(successor_items(db, notice.record.item_id) for notice in load_versions(db, notices))
