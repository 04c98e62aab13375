"""Background task that saves the user's text in a private note when other people erase it.

The rules are in docs/spec/pages.md, under "Rescued words".
"""

import math
import sqlite3
from collections.abc import Collection, Sequence
from functools import partial

from pkn_protocol.pages.rules import is_move_notice
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.drops import read_drop
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.referrals import is_automatic
from pkn_protocol.values import value_class
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.items.deleting.annexes import draft_signature_copies
from pknd.items.deleting.erased_words import ErasedWorkFinder, is_device_removal
from pknd.items.deleting.missed_edits import MissedEdits, put_missed_drafts
from pknd.items.deleting.rescued_drafts import draft_private_copies, is_taken_back
from pknd.items.deleting.retract import Retractor
from pknd.items.publishing.attachments import AttachmentPlan
from pknd.items.publishing.preconditions import Precondition, WriteConflict, same_result
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.items.publishing.write_checks import retraction_draft
from pknd.items.repairs import Retry
from pknd.items.versions.item_text import load_versions
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.private_drafts import PrivateDraft
from pknd.storage.store.records.deleting.rescued_copies import (
    RescuedCopy,
    canonical_copy,
    duplicate_copies,
    register_copy,
    rescued_copy_of,
)
from pknd.storage.store.records.deleting.rescued_records import (
    erase_saved_records,
    has_lost_records,
    saved_items,
    saved_records,
    transfer_blocks,
)
from pknd.storage.store.records.deleting.seen_versions import seen_fields
from pknd.storage.store.records.items.audience_changes import replacement_of
from pknd.storage.store.records.items.late_versions import late_versions, mark_drafted
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.items.versions import gather_knowledge
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.room import lacks_room

_BATCH_DELAY_SECONDS = 0.5
"""Delay for batching changes, because one erasure may arrive as several records."""
_TEXT_TIMEOUT_SECONDS = 10.0
"""Longest wait for the text that remains of an item after an erasure.

If that text does not arrive, the private copy also gets lines that were not erased.
"""


@value_class
class _SavePlan:
    """Plan for saving the user's part of one erased item as private items."""

    precondition: Precondition
    eraser: AuthorId
    drafts: Sequence[UnsignedVersion]
    """The private items that are still to be published."""
    published_drafts: Sequence[tuple[UnsignedVersion, Cid]]
    """The private items that were published before, each as (draft, id of the existing item)."""
    borrowed_lines: dict[Cid, list[int]]
    """For each remaining version, the numbers of the lines that other people wrote."""
    missed_edit_drafts: Sequence[PrivateDraft]
    late_versions: Sequence[Cid]
    """The versions that were written without knowing of the erasure."""
    has_moved: bool = False
    """Whether the item was deleted because it moved to another audience."""
    stranded_files: Sequence[AttachmentPlan] = ()
    """Attachments to make private, since the page that they were uploaded for is gone."""
    was_withdrawn: bool = False
    """Whether the item was withdrawn as a whole, so that no person erased the user's words in particular."""


class ErasedWorkSaver:
    """Service that saves the user's text and files as private items when other people erase them."""

    def __init__(self, env: Environment, publisher: Publisher, retracting: Retractor) -> None:
        self._retractor = retracting
        self._env = env
        self._publisher = publisher
        self._awaits_room = False
        self._awaits_surviving_version = False
        """Whether some item is still waiting for the arrival of the version that survives its erasure."""

    async def is_due(self) -> bool:
        return bool(await self._env.store.read(lambda db: self._items_to_save(db) or duplicate_copies(db)))

    async def repair(self) -> Retry | None:
        """Save the user's erased work, and delete the duplicates if several of the user's devices did so."""
        store = self._env.store
        if await store.read(lambda db: has_lost_records(db) or bool(self._items_with_late_edits(db))):
            await store.changes.wait_until(
                lambda: store.read(_have_surviving_texts_arrived),
                Topic.COMMITS,
                seconds=_TEXT_TIMEOUT_SECONDS,
                gather=_BATCH_DELAY_SECONDS,
            )
        self._awaits_room = False
        self._awaits_surviving_version = False
        is_done = all([await self._try_to_save(item) for item in await store.read(self._items_to_save)])
        for duplicate, first_copy in await store.read(duplicate_copies):
            await self._delete_duplicate(duplicate, first_copy)
        if is_done and not (self._awaits_room or self._awaits_surviving_version):
            return None
        return Retry(math.inf if is_done else None, needs_room=self._awaits_room)

    def _items_to_save(self, db: sqlite3.Connection) -> list[Cid]:
        return sorted({*saved_items(db), *self._items_with_late_edits(db)})

    def _items_with_late_edits(self, db: sqlite3.Connection) -> set[Cid]:
        versions = (version.record for version in late_versions(db, undrafted=True))
        return {version.item_id for version in versions if version.by == self._env.keys.device}

    async def _try_to_save(self, item: Cid) -> bool:
        """Save an item's erased work, and return False if that is to be tried again after a pause."""
        try:
            await self._save_erased_work(item)
        except WriteConflict:
            return False
        except Exception as error:
            # The records stay saved, and the other items go on.
            log.failure("items.words_not_rescued", error)
            self._awaits_room |= lacks_room(error)
            return lacks_room(error)
        return True

    async def _save_erased_work(self, item: Cid) -> None:
        plan = await self._env.store.read(partial(self._plan_saving, item=item))
        if plan is None:
            self._awaits_surviving_version = True
            return
        signed_drafts = await self._publisher.sign(plan.drafts)

        def finish(db: sqlite3.Connection) -> None:
            for signed_draft in signed_drafts:
                if signed_draft.draft.same_content_as is not None:
                    transfer_blocks(db, signed_draft.draft.same_content_as, signed_draft.record)
            for draft, copy in (
                *plan.published_drafts,
                *((signed_draft.draft, signed_draft.record.id) for signed_draft in signed_drafts),
            ):
                handle = draft.fields.handle or b""
                details = RescuedCopy(
                    handle, draft.parsed.title, plan.eraser, plan.has_moved, plan.was_withdrawn
                )
                register_copy(db, copy, details)
            put_missed_drafts(db, plan.missed_edit_drafts)
            mark_drafted(db, plan.late_versions)
            erase_saved_records(db, item, plan.borrowed_lines)

        # The files go first, since only the backups that `finish` erases tell which files are stranded.
        for file in plan.stranded_files:
            await self._withdraw_file(file)
        await self._publisher.commit(signed_drafts, plan.precondition, in_transaction=finish)

    async def _withdraw_file(self, file: AttachmentPlan) -> None:
        try:
            await self._retractor.withdraw_attachment(file)
        except WriteConflict:
            raise
        except DomainError as error:
            if lacks_room(error):
                raise
            # A file that can never be copied must not keep the user's words from being saved.
            log.failure("items.file_stays", error)

    def _plan_saving(self, db: sqlite3.Connection, item: Cid) -> _SavePlan | None:
        own_keys = self._env.keys
        backups = saved_records(db, item)
        edits = MissedEdits(db, self._env, item, backups)
        if edits.is_undecided:
            return None
        missed_drafts = edits.plan_drafts()
        if not backups:
            return _SavePlan(
                _require_no_further_erasure(db, item, ()),
                own_keys.author,
                [],
                [],
                {},
                missed_drafts,
                edits.state.late_versions,
            )
        finder = ErasedWorkFinder(
            db,
            self._env.store.files,
            backups,
            own_keys.author,
            own_keys.device,
            edits.find_safe_records(missed_drafts),
        )
        drafts = draft_private_copies(finder, self._publisher.people)
        drafts += draft_signature_copies(db, self._env, self._publisher.people, backups)
        causes = (backup.record for backup in reversed(backups) if backup.record.kind in (DROP, "retraction"))
        drafts_with_copies = [
            (draft, canonical_copy(db, draft.fields.handle or b"", draft.parsed.title)) for draft in drafts
        ]
        others_lines_by_version = finder.find_borrowed_lines()
        if finder.lost_records:
            deletion = finder.deletion_of(finder.lost_records[-1])
        else:
            deletion = next(causes, backups[0].record)
        return _SavePlan(
            _require_no_further_erasure(db, item, others_lines_by_version),
            deletion.author,
            [draft for draft, copy in drafts_with_copies if copy is None],
            [(draft, copy) for draft, copy in drafts_with_copies if copy is not None],
            others_lines_by_version,
            missed_drafts,
            edits.state.late_versions,
            edits.has_moved or is_move_notice(deletion),
            edits.find_stranded_files(self._publisher.people),
            is_automatic(deletion) or is_device_removal(deletion) or is_taken_back(deletion, own_keys.author),
        )

    async def _delete_duplicate(self, duplicate: Cid, first: Cid) -> None:
        """Delete the private item `duplicate`, which saves the same erased work as the item `first`.

        The inbox then shows `first` instead.
        """
        me = self._env.keys.author
        extra_fields, copy_details = await self._env.store.read(
            lambda db: (seen_fields(db, duplicate, me), rescued_copy_of(db, duplicate))
        )
        if copy_details is not None:
            draft = retraction_draft(
                PRIVATE,
                duplicate,
                extra=extra_fields,
                in_transaction=lambda db: register_copy(db, first, copy_details),
            )
            await self._publisher.commit([draft])


def _require_no_further_erasure(db: sqlite3.Connection, item: Cid, borrowed: Collection[Cid]) -> Precondition:
    return same_result(
        db, lambda db: (saved_records(db, item), [bool(get_record(db, cid)) for cid in borrowed])
    )


def _have_surviving_texts_arrived(db: sqlite3.Connection) -> bool:
    """Tell whether the current text of every partly erased item has arrived on this machine."""
    for item in saved_items(db):
        backups = saved_records(db, item)
        deleting_record_ids = {backup.cause for backup in backups}
        drops = [
            read_drop(backup.record)
            for backup in backups
            if backup.record.kind == DROP and backup.record.id in deleting_record_ids
        ]
        if any(drop.about and get_record(db, drop.about) is None for drop in drops):
            return False
        if drops and state_of(db, item).text_merge.awaited:
            return False
        if (successor := replacement_of(db, item)) is not None:
            has_text = gather_knowledge(db, successor).has_text
            if not all(has_text(head.record) for head in load_versions(db, state_of(db, successor).heads)):
                return False
    return True
