"""Background loop that withdraws the edits which the user made without knowing that the item had moved.

When an item gets more readers, a copy replaces it, and the old item's last version is a "This has moved"
notice. An edit that is concurrent with the notice is shown to no reader. The edit was not written for
the new readers, so it becomes a private draft (SPEC, Records, Moved items).
"""

from __future__ import annotations

import sqlite3
from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.pages.history import authors_of
from pkn_protocol.pages.missed import find_edits_missing_move
from pkn_protocol.records.ids import Cid
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.library.deleting.erasing import ErasureService
from pknd.library.deleting.kept_drafts import private_copy_title
from pknd.library.deleting.missed_edits import MissedEdits, put_missed_drafts
from pknd.library.deleting.plans import DeletionOutcome, Erasure
from pknd.library.editing.copies import draft_copy
from pknd.library.publishing.preconditions import WriteConflict, retry_on_conflict
from pknd.library.publishing.publisher import Publisher
from pknd.library.publishing.version_drafts import UnsignedVersion
from pknd.library.versions.item_text import load_full_history, load_versions
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.private_drafts import PrivateDraft
from pknd.storage.store.records.deleting.kept_copies import KeptCopy, register_copy
from pknd.storage.store.records.items.audience_changes import (
    mark_notice_checked,
    successor_items,
    unchecked_notices,
)
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import StoredRecord, get_record, stored_versions
from pknd.storage.store.settings import SAVED_MISSED_VERSION

_NEW_COPY_WAIT_SECONDS = 10.0
"""Longest wait for the new copy of a moved item.

The copy may never come: a mailbox (a team's files on a shared drive) does not deliver public items.
"""
_MAX_SYNC_WAIT_SECONDS = 60.0
"""Longest wait for the sync with peers to catch up."""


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

    async def run(self, caught_up: Callable[[float], Awaitable[object]]) -> None:
        store = self._env.store
        # The removal of a device leaves its edits to the others.
        wakeup = store.changes.wakeup(Topic.NOTICES, Topic.PEOPLE)
        while True:
            if notices := await store.read(unchecked_notices):
                # The new items may be on their way, or a version that undoes the move.
                have_arrived = partial(store.read, partial(_do_notices_have_successors, notices=notices))
                await store.changes.wait_until(
                    have_arrived, Topic.STATES, seconds=_NEW_COPY_WAIT_SECONDS, gather=0.2
                )
                await caught_up(_MAX_SYNC_WAIT_SECONDS)
            for notice in notices:
                try:
                    await retry_on_conflict(partial(self._withdraw_missed_edits, notice))
                except DomainError as error:
                    if error.code == ErrorCode.NO_ROOM:
                        raise
                    # The edit's text may not have arrived. The notice stays queued.
                    log.failure("items.edit_not_kept", error)
                await store.write(partial(self._mark_checked_if_done, notice=notice))
            await wakeup.wait()

    def _mark_checked_if_done(self, db: sqlite3.Connection, notice: Cid) -> None:
        """Take a notice off the queue, unless an edit still waits for this device or another one."""
        versions = self._find_missed_versions(db, notice)
        if all(SAVED_MISSED_VERSION.of(version.record.id).exists(db) for version in versions):
            mark_notice_checked(db, notice)

    async def _withdraw_missed_edits(self, notice: Cid) -> None:
        if (plan := await self._env.store.read(partial(self._plan_withdrawal, notice=notice))) is None:
            return
        signed_copies = await self._publisher.sign(plan.copies)
        moving_author = plan.erasure.state.owner or self._env.keys.author

        def save_drafts(db: sqlite3.Connection) -> None:
            put_missed_drafts(db, plan.drafts)
            for copy in signed_copies:
                details = KeptCopy(b"", copy.draft.parsed.title, moving_author, has_moved=True)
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
            # The user may no longer write there. The edit stays in the old item's history.
            log.failure("items.edit_not_taken_back", error)
            await self._publisher.commit(signed_copies, in_transaction=save_drafts)

    def _find_missed_versions(self, db: sqlite3.Connection, notice: Cid) -> list[StoredRecord]:
        """List the versions that the user wrote or co-wrote, and that an item's notice does not follow."""
        stored_notice = get_record(db, notice)
        if stored_notice is None or not stored_notice.shown:
            return []
        item = stored_notice.record.item_id
        if state_of(db, item).heads:
            return []
        seen = MissedEdits(db, self._env, item, ()).ids_before_notice
        return [
            version
            for version in stored_versions(db, item)
            if version.shown
            and version.record.id not in seen
            and self._env.keys.author in authors_of(version.record)
        ]

    def _plan_withdrawal(self, db: sqlite3.Connection, notice: Cid) -> _Withdrawal | None:
        keys = self._env.keys
        removed = self._publisher.people.removed_devices
        devices = {keys.device, *(device for author, device in removed if author == keys.author)}
        versions = {
            version.record.id: version
            for version in self._find_missed_versions(db, notice)
            if version.record.author != keys.author or version.record.by in devices
            if not SAVED_MISSED_VERSION.of(version.record.id).exists(db)
        }
        if not versions:
            return None
        item = next(iter(versions.values())).record.item_id
        edits = MissedEdits(db, self._env, item, ())
        history = load_full_history(db, item)
        drafts = []
        copies = []
        for edit in find_edits_missing_move(history, versions, edits.ids_before_notice, keys.author, devices):
            if successor_items(db, item) and (draft := edits.draft_of(edit)):
                drafts.append(draft)
            else:
                copies.append(self._draft_private_copy(versions[edit.head]))
        records = (version.record for version in versions.values())
        signed = tuple(record for record in records if record.author == keys.author)
        return _Withdrawal(
            Erasure(edits.state, DeletionOutcome.TAKEN_BACK, signed), drafts, copies, list(versions)
        )

    def _draft_private_copy(self, version: StoredRecord) -> UnsignedVersion:
        """Draft a private copy of a version that the user wrote without knowing of the item's move.

        This is used for a file, and for a text if the user does not have the item's new copy.
        """
        copy = draft_copy(self._env.store, version, PRIVATE, self._publisher.people)
        parsed = replace(copy.parsed, title=private_copy_title(copy.parsed.title, version.record.item_id))
        return replace(copy, parsed=parsed, is_rescued=True).with_fields(was=(), handle=None)


def _do_notices_have_successors(db: sqlite3.Connection, notices: list[Cid]) -> bool:
    return all(successor_items(db, notice.record.item_id) for notice in load_versions(db, notices))
