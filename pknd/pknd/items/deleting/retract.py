"""Retraction of the user's items and comments, which deletes them here and on the readers' machines."""

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from itertools import batched
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.losses import Losses
from pkn_protocol.control.references import split_version
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.control.work import (
    TRASH_DAYS,
    AttachmentOutcome,
    FormerReader,
    Progress,
    RetractedItem,
    RetractRequest,
    RetractSummary,
)
from pkn_protocol.pages.rules import MOVED_FIELD
from pkn_protocol.pages.state import ItemState, Trash
from pkn_protocol.reconciliation.sums import MAX_AHEAD_MS
from pkn_protocol.records.batches import BATCH_BYTES
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.ids import AuthorId, Cid, cid_text, did_key
from pkn_protocol.records.limits import MAX_TRASHED_HEADS
from pkn_protocol.records.model import ABOUT_KINDS, ENDED_MOVED, Comment, Item
from pkn_protocol.records.places import Placement, placement_fields
from pkn_protocol.records.referrals import forbidding_fields, original_of
from pkn_protocol.records.rosters import name_in
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import format_path
from pknd.items.contents.fingerprints import fingerprint
from pknd.items.deleting.annexes import annex_drafts
from pknd.items.deleting.losses import all_remarks, count_losses, protected_versions
from pknd.items.deleting.narrowing import AttachmentNarrower
from pknd.items.deleting.plans import DeletionOutcome, has_other_authors, has_own_trash
from pknd.items.deleting.rescued_history import history_drafts
from pknd.items.editing.copies import draft_restoration
from pknd.items.editing.filing import CLOCK_AHEAD_REASON
from pknd.items.editing.placing import draft_placement
from pknd.items.links.companion_files import is_transcript
from pknd.items.publishing.attachments import AttachmentPlan, plan_attachments
from pknd.items.publishing.preconditions import Precondition, same_heads, same_remarks
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.trashed_parts import trashed_parts
from pknd.items.publishing.version_drafts import SignedDraft, UnsignedVersion
from pknd.items.publishing.write_checks import TransactionStep, UnsignedRecord, retraction_draft
from pknd.items.sources.carry_over import parse_stored_text
from pknd.items.sources.file_versions import source_hash_of
from pknd.items.versions.editors import is_admin
from pknd.social.circles.members.read_only import has_reader_role
from pknd.social.trust.audiences import audience_label, describe_audience
from pknd.social.trust.former_readers import former_readers
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.deleting.seen_versions import last_remark_time, seen_fields
from pknd.storage.store.records.discussion.remarks import find_remark_versions, first_version_id
from pknd.storage.store.records.items.audience_changes import (
    has_head,
    is_private_now,
    restore_source_files,
    successor_items,
)
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import StoredRecord, earlier_notices, get_record, stored_versions
from pknd.storage.store.room import lacks_room
from pknd.storage.store.settings import OWNER, UNNARROWED_FILE
from pknd.storage.store.sources.former_items import former_items_below
from pknd.storage.store.sources.gone_files import gone_below, gone_from
from pknd.storage.store.sources.imports import last_import
from pknd.storage.store.sources.source_files import (
    Source,
    save_retracted_fingerprint,
    source_at,
    sources_below,
    sources_of,
    trashed_items_from,
)

_BATCH_SIZE = 32
"""Number of items that one transaction retracts, with their attachments."""
FROM_TRASH_FIELD = "trashed"
"""The field of a retraction that erases an item from the user's own trash."""
_ALONG = Placement(is_restorable=True, is_along=True)


@value_class
class RetractionTarget:
    """Something that the user is about to delete, such as an item or a comment."""

    item: Cid
    title: str
    audience: str | None  # None if it is public.
    versions: int
    losses: Losses
    preconditions: tuple[Precondition, ...] = ()
    trash: Placement | None = None
    """How the item goes into the user's own trash. None if it is deleted for good."""


@value_class
class Withdrawals:
    """The records that delete attachments, or replace them by copies for fewer readers."""

    records: list[SignedDraft | UnsignedRecord]
    new_ids: dict[Cid, Cid]
    """The id of each replaced attachment's copy."""
    kept: dict[Cid, AttachmentOutcome]
    """The outcome of each attachment that has to stay as it is, by version id."""
    postponed_files: list[Cid]
    """The attachments whose copies need more room than there is."""

    def save_postponed(self, db: sqlite3.Connection) -> None:
        """Note the files to narrow later. Call this in the transaction that stores the records."""
        for file in self.postponed_files:
            UNNARROWED_FILE.of(file).put(db, b"")


class Retractor:
    """Service that retracts the user's own items and remarks, together with their attachments."""

    def __init__(self, env: Environment, people: CurrentView, publisher: Publisher) -> None:
        self._env = env
        self._publisher = publisher
        self._people = people

    async def retract_many(
        self,
        targets: list[RetractionTarget],
        request: RetractRequest,
        *,
        is_single: bool,
        spare: Callable[[sqlite3.Connection, AttachmentPlan], AttachmentPlan] | None = None,
    ) -> AsyncGenerator[Progress | RetractSummary]:
        """Retract the user's items and remarks. Yield progress, then a summary.

        If the targets are all the items of the last import, that import's audience changes are undone too.
        With `is_single` they are not undone, since the user asked to delete just one item. `spare`
        may change the plan for each attachment.
        """
        items_to_restore = (
            set()
            if is_single
            else await self._env.store.read(partial(_find_audience_changes_to_undo, request=request))
        )
        # The originals come back, so nothing is lost with a copy that is still as the import made it.
        untouched = await self._env.store.read(
            lambda db: {item for item in items_to_restore if _is_untouched(db, item)}
        )
        targets = [replace(target, trash=None) if target.item in untouched else target for target in targets]
        pre_move_targets = (
            []
            if request.moved
            else await self._find_moved_originals(
                [target for target in targets if target.item not in items_to_restore]
            )
        )
        requested_targets = targets
        targets = targets + pre_move_targets
        # `spare` decides on linked documents too, which must not outlast a note that became private.
        attachments = await self._plan_attachments(targets, keeps_documents=spare is None)
        if spare is not None:
            attachments = await self._env.store.read(lambda db: [spare(db, plan) for plan in attachments])
        former_members = await self._list_former_readers(targets)
        trusted_people_count = len(self._people.view.trusted)
        if request.dry_run:
            results = (self._describe_target(target) for target in targets if target.trash != _ALONG)
            yield RetractSummary(
                tuple(results),
                trusted_people_count,
                dry_run=True,
                attachments=tuple(map(self._describe_attachment, attachments)),
                former_readers=former_members,
                withdraws=any(target.audience != PRIVATE for target in targets)
                or any(file.audience not in (PRIVATE, file.new_audience) for file in attachments),
            )
            return
        retracted_items: list[RetractedItem] = []
        yield Progress(0, len(targets))
        for target in targets:
            if request.moved:
                await self._save_history_privately(target.item)
            elif target.item in items_to_restore:
                await self._undo_audience_change(target.item)
        if items_to_restore:
            attachments = await self._plan_attachments(targets)
        attachment_outcomes = list[AttachmentOutcome]()
        remaining_items = {target.item for target in targets}
        # Older copies go first, since a second call would not find them. The reply lists them last.
        for batch in (
            *batched(pre_move_targets, _BATCH_SIZE),
            *batched(requested_targets, _BATCH_SIZE),
        ):
            remaining_items -= {target.item for target in batch}
            batch_attachments = [
                attachment
                for attachment in attachments
                if remaining_items.isdisjoint(attachment.deleted_pages)
            ]
            attachments = [
                attachment
                for attachment in attachments
                if not remaining_items.isdisjoint(attachment.deleted_pages)
            ]
            is_trashing = any(target.trash for target in batch)
            withdrawals = await self.draft_withdrawals(batch_attachments, is_trashing=is_trashing)
            retracted_items += await self._retract_batch(batch, withdrawals, moved=request.moved)
            attachment_outcomes += [
                withdrawals.kept.get(attachment.stored.record.id) or self._describe_attachment(attachment)
                for attachment in batch_attachments
            ]
            yield Progress(len(retracted_items), len(targets), retracted_items[-1].title)
        erased_originals = [old for old in retracted_items[: len(pre_move_targets)] if not old.archived]
        retracted_items = retracted_items[len(pre_move_targets) :] + erased_originals
        if retracted_items:
            await self._env.store.erase_traces()
        yield RetractSummary(
            tuple(retracted_items),
            trusted_people_count,
            attachments=tuple(attachment_outcomes),
            former_readers=former_members,
        )

    async def _find_moved_originals(self, targets: Sequence[RetractionTarget]) -> list[RetractionTarget]:
        """Find the old items that `targets` replaced in audience changes, so that they are deleted too.

        Such an old item shows only a "This has moved" notice.
        """
        # An item leaves such a copy behind when it gets other readers.
        view = self._people.view
        target_items = {target.item for target in targets}

        def find(db: sqlite3.Connection) -> Iterator[RetractionTarget]:
            for target in targets:
                for notice in earlier_notices(db, target.item):
                    if notice.record.item_id in target_items or not may_delete_alone(db, view, notice):
                        continue
                    if target.trash is None or name_in(notice.record.audience or ""):
                        yield _plan_retraction(db, notice)
                    elif (
                        notice.record.audience != PRIVATE
                        and not state_of(db, notice.record.item_id).is_hidden_from_readers
                    ):
                        yield replace(_plan_retraction(db, notice), trash=_ALONG)

        return await self._env.store.read(lambda db: list(find(db)))

    async def _save_history_privately(self, item: Cid) -> None:
        """Save a moved item's history, comments and signatures privately, before it is retracted."""
        store = self._env.store
        view = self._people.view
        now = self._env.now()

        def draft_history(db: sqlite3.Connection) -> list[UnsignedVersion]:
            successors = successor_items(db, item)
            if (successor := current_version(db, successors[0]) if successors else None) is None:
                return []
            annexes = annex_drafts(db, self._env, view, item, successors[0], PRIVATE)
            return history_drafts(db, store.files, item, successor.record, view, now) + annexes

        if drafts := await store.read(draft_history):
            await self._publisher.publish(drafts)

    async def _undo_audience_change(self, item: Cid) -> None:
        """Undo an import's change to an item's audience, by restoring the original for its old readers."""
        store = self._env.store
        notices, earlier_ids = await store.read(
            lambda db: (earlier_notices(db, item), state_of(db, item).earlier_items)
        )
        for notice in notices:
            if notice.record.item_id in earlier_ids[:1]:
                draft = await asyncio.to_thread(draft_restoration, store, notice, self._people.view)
                [signed_draft] = await self._publisher.sign([draft])
                await self._publisher.commit(
                    [signed_draft],
                    in_transaction=partial(restore_source_files, item=item, version=signed_draft.record),
                )

    async def _list_former_readers(self, targets: Sequence[RetractionTarget]) -> tuple[FormerReader, ...]:
        items = [(target.item, target.audience) for target in targets]
        view = self._people.view
        is_reachable_by_reader = await self._env.store.read(lambda db: former_readers(db, view, items))
        return tuple(
            FormerReader(did_key(reader), *view.name(reader), is_reachable_by_reader[reader])
            for reader in sorted(is_reachable_by_reader, key=view.name)
        )

    async def _plan_attachments(
        self, targets: Sequence[RetractionTarget], *, keeps_documents: bool = True
    ) -> list[AttachmentPlan]:
        items = [target.item for target in targets]
        trashed = {target.item for target in targets if target.trash}
        view = self._people.view
        return await self._env.store.read(
            lambda db: plan_attachments(db, items, view, trashed=trashed, keeps_documents=keeps_documents)
        )

    async def withdraw_attachment(
        self, attachment: AttachmentPlan, in_transaction: TransactionStep | None = None
    ) -> None:
        """Delete one attachment or narrow its audience, as planned. Raise DomainError if that fails."""
        narrower = AttachmentNarrower(self._env.store, self._publisher, self._env.now())
        retractions = await self._draft_withdrawal(attachment, narrower)
        await self._publisher.commit([*narrower.records, *retractions], in_transaction=in_transaction)

    async def draft_withdrawals(
        self, attachments: Sequence[AttachmentPlan], *, is_trashing: bool = False
    ) -> Withdrawals:
        """Draft the records that delete attachments, or replace them by copies for fewer readers.

        `is_trashing` says that their notes go into the trash, and may need those readers again.
        """
        narrower = AttachmentNarrower(self._env.store, self._publisher, self._env.now())
        retractions = []
        kept_attachments = {}
        postponed_files = []
        for attachment in attachments:
            try:
                retractions += await self._draft_withdrawal(attachment, narrower, is_trashing=is_trashing)
            except DomainError as error:
                note = f"keeps its readers: {error.message}"
                if lacks_room(error):
                    postponed_files.append(attachment.stored.record.item_id)
                    note = f"keeps its readers until there is room, and pkn then narrows it: {error.message}"
                kept_attachments[attachment.stored.record.id] = replace(
                    self._describe_attachment(attachment), outcome="kept", note=note
                )
        return Withdrawals(
            [*narrower.records, *retractions], narrower.new_ids, kept_attachments, postponed_files
        )

    async def _draft_withdrawal(
        self, attachment: AttachmentPlan, narrower: AttachmentNarrower, *, is_trashing: bool = False
    ) -> list[UnsignedRecord]:
        """Draft an attachment's retraction, unless it keeps its readers. `narrower` gets its copy."""
        if attachment.new_audience == attachment.audience:
            return []
        item = attachment.stored.record.item_id
        is_needed = attachment.to_trash or attachment.new_audience is not None
        if is_needed and await self._env.store.read(lambda db: state_of(db, item).is_in_own_trash):
            return []
        if attachment.new_audience is not None:
            await asyncio.to_thread(narrower.add, attachment, attachment.new_audience)
        trash = _ALONG if attachment.to_trash and name_in(attachment.audience) is None else None
        drafts = await self._env.store.read(
            partial(self._draft_deletion, item=item, audience=attachment.audience, trash=trash)
        )
        fields = placement_fields(Placement(is_along=is_trashing and attachment.new_audience is not None))
        drafts = [
            replace(draft, extra={**(draft.extra or {}), **fields}, preconditions=attachment.preconditions)
            for draft in drafts
        ]
        if attachment.new_audience is None:
            file = RetractionTarget(item, "", attachment.audience, 0, Losses(), trash=trash)
            for old in await self._find_moved_originals([file]):
                drafts += await self._env.store.read(
                    partial(self._draft_deletion, item=old.item, audience=old.audience, trash=old.trash)
                )
        return drafts

    def _describe_attachment(self, attachment: AttachmentPlan) -> AttachmentOutcome:
        make_outcome = partial(
            AttachmentOutcome, cid_text(attachment.stored.record.item_id), attachment.item.title
        )
        if attachment.to_trash and name_in(attachment.audience) is None:
            return make_outcome(DeletionOutcome.TRASHED.value, "goes into the trash with its note")
        if attachment.new_audience is None:
            return make_outcome("retracted", "is deleted with its note")
        readers = describe_audience(self._people.view, attachment.new_audience)
        if attachment.new_audience != attachment.audience:
            return make_outcome(
                "narrowed", f"is for {readers} from now on, like the notes that still show it"
            )
        reason = (
            "it may have been published by itself" if attachment.is_standalone else "another note shows it"
        )
        if attachment.is_spared:
            reason = "it stands in the tree by itself"
        return make_outcome("kept", f"stays for {readers}: {reason}")

    def prepare_fingerprints(self, db: sqlite3.Connection, item: Cid) -> TransactionStep:
        """Return a function that stores fingerprints (hashes) of the text of an item about to be deleted.

        The fingerprints keep a later import from publishing the text again. Call the function in the
        transaction that deletes the item.
        """
        fingerprints = _fingerprint_source_files(db, self._env.store.files, item)

        def store_fingerprints(db: sqlite3.Connection) -> None:
            for source, digest in fingerprints:
                save_retracted_fingerprint(db, source, digest)

        return store_fingerprints

    def draft_retraction(
        self,
        db: sqlite3.Connection,
        item: Cid,
        audience: str | None,
        *,
        moved: bool = False,
        new_audience: str = "",
    ) -> UnsignedRecord:
        """Draft the retraction of an item or remark.

        `moved` means that a copy for other readers replaces the item. If that copy is not stored yet, pass
        its audience as `new_audience`.
        """
        extra = seen_fields(db, item, self._env.keys.author)
        if original := _find_original_comment(db, item, self._env.keys.author):
            extra |= forbidding_fields(original)
        if moved and name_in(audience or "") is not None:
            extra |= _build_moved_out_fields(db, item)
        if moved and (new_audience == PRIVATE or is_private_now(db, item)):
            extra[MOVED_FIELD] = True
        state = state_of(db, item)
        if state.trash.kind is not Trash.TEAM and (state.is_trashed or not state.heads):
            extra[FROM_TRASH_FIELD] = True
        if state.is_withdrawn:
            audience = PRIVATE  # Its readers have deleted it already.
        precondition = same_heads(state)
        draft = retraction_draft(
            audience, item, precondition, extra=extra, in_transaction=self.prepare_fingerprints(db, item)
        )
        # A computer whose clock is ahead would otherwise keep a comment that the user meant to delete.
        return replace(draft, after=last_remark_time(db, item, self._env.keys.author))

    def _draft_deletion(
        self,
        db: sqlite3.Connection,
        item: Cid,
        audience: str | None,
        trash: Placement | None,
        *,
        moved: bool = False,
    ) -> list[UnsignedRecord]:
        """Draft the record that puts an item into the user's own trash, or else those that erase it."""
        retraction = self.draft_retraction(db, item, audience, moved=moved)
        state = state_of(db, item)
        if trash is None and state.trash.kind is Trash.HIDDEN:
            # Readers would return an ordinary retraction to a backup that is restored for this item's sake.
            return [draft_withdrawal(db, state), replace(retraction, audience=PRIVATE)]
        if trash is None:
            return [retraction]
        if state.trash.time >= self._env.now() + MAX_AHEAD_MS:
            raise DomainError(ErrorCode.CONFLICT, f"{state.text_merge.title!r} stays: {CLOCK_AHEAD_REASON}")
        # Outside teams, a trash record counts only with a batch and a list.
        heads = state.heads[:MAX_TRASHED_HEADS] or (item,)
        trash = replace(trash, trash=heads, batch=trash.batch or self._env.random_bytes(BATCH_BYTES))
        placement = replace(
            draft_placement(db, state, trash),
            use_older_keys=True,
            after=max(state.trash.time, retraction.after),
            preconditions=retraction.preconditions,
            # The text of a deleted file is welcome back.
            in_transaction=None if trash.is_fileless else retraction.in_transaction,
        )
        return [placement]

    async def withdraw(self, states: Sequence[ItemState]) -> None:
        """Make the readers delete items of the user's trash, with their parts. They stay in her trash."""

        def draft(db: sqlite3.Connection, batch: Sequence[ItemState]) -> list[UnsignedRecord]:
            parts = {part.item: part for state in batch for part in (*trashed_parts(db, state), state)}
            return [draft_withdrawal(db, part) for part in parts.values() if part.trash.kind is Trash.HIDDEN]

        for batch in batched(states, _BATCH_SIZE, strict=False):
            if drafts := await self._env.store.read(partial(draft, batch=batch)):
                await self._publisher.commit(drafts)

    async def _retract_batch(
        self,
        batch: Sequence[RetractionTarget],
        withdrawals: Withdrawals,
        *,
        moved: bool,
    ) -> list[RetractedItem]:
        drafts = await self._env.store.read(
            lambda db: [
                self._draft_deletion(db, target.item, target.audience, target.trash, moved=moved)
                for target in batch
            ]
        )
        stored = await self._publisher.commit(
            # The last record of each target is the one to report.
            [
                *withdrawals.records,
                *(first for each in drafts for first in each[:-1]),
                *(each[-1] for each in drafts),
            ],
            *(precondition for target in batch for precondition in target.preconditions),
            in_transaction=withdrawals.save_postponed,
        )
        return [
            replace(
                self._describe_target(target), versions=outcome.removed_count, retraction=cid_text(record.id)
            )
            for target, (record, outcome) in zip(batch, stored[-len(batch) :], strict=True)
        ]

    def _describe_target(self, target: RetractionTarget) -> RetractedItem:
        readers = audience_label(self._people.view, target.audience or PUBLIC)
        if target.trash:
            loss = "" if target.audience == PRIVATE else "its readers lose it at once; "
            return RetractedItem(
                cid_text(target.item),
                target.title,
                readers,
                0,
                archived=True,
                act=DeletionOutcome.TRASHED.value,
                notes=(f"{loss}you can restore it from your trash for {TRASH_DAYS} days",),
            )
        losses = target.losses
        has_remarks = losses.versions and losses != Losses(losses.versions)
        return RetractedItem(
            cid_text(target.item),
            target.title,
            readers,
            target.versions,
            notes=(f"deletes {losses.words()}, for all readers",) if has_remarks else (),
            losses=losses,
            skips_trash=bool(losses.versions) and target.audience in self._people.view.circles,
        )

    def plan_retractions(
        self, db: sqlite3.Connection, records: Sequence[StoredRecord], request: RetractRequest
    ) -> list[RetractionTarget]:
        """Plan to retract the user's items and remarks in `records`, newest first."""
        me = self._env.keys.author
        own_records = dict[Cid, StoredRecord]()
        for stored in records:
            if stored.record.kind in ABOUT_KINDS:
                own_records[first_version_id(stored.record)] = _require_own_remark(
                    stored, self._people.view, state_of(db, stored.record.item_id)
                )
            # An import may have continued other people's items.
            elif request.items or _newest_own_version(db, stored.record.item_id, me):
                own_records[stored.record.item_id] = _require_own_version(db, stored, self._people.view)
        is_final = request.erases or request.moved
        targets = [
            replace(_plan_retraction(db, own_record), trash=None if is_final else _plan_trash(db, own_record))
            # A transcript returns with its recording only if it was not trashed before it.
            for own_record in sorted(
                own_records.values(), key=lambda own: (is_transcript(own), -own.record.time)
            )
        ]
        if request.moved:  # A private note is to keep all comments.
            return [
                replace(target, preconditions=(*target.preconditions, same_remarks(db, target.item)))
                for target in targets
            ]
        return targets


def draft_withdrawal(db: sqlite3.Connection, state: ItemState) -> UnsignedRecord:
    """Draft the retraction that only the readers of a hidden item obey."""
    me = AuthorId(OWNER.get(db) or b"")
    kept_settings = Placement(
        is_restorable=True,
        is_along=state.trash.is_along,
        is_fileless=state.trash.is_fileless,
        is_barred=state.trash.is_barred,
    )
    extra = seen_fields(db, state.item, me) | placement_fields(kept_settings)
    draft = retraction_draft(state.audience, state.item, same_heads(state), extra=extra)
    return replace(draft, after=last_remark_time(db, state.item, me))


def _is_untouched(db: sqlite3.Connection, item: Cid) -> bool:
    return len(stored_versions(db, item)) == 1 and not any(all_remarks(db, item))


def _plan_trash(db: sqlite3.Connection, stored: StoredRecord) -> Placement | None:
    if not has_own_trash(db, stored):
        return None
    state = state_of(db, stored.record.item_id)
    if state.is_in_own_trash:
        next_step = NextStep(Step.ERASE_ITEM, {"item": cid_text(state.item)})
        raise DomainError(
            ErrorCode.RETRACTED, f"{state.text_merge.title!r} is in the trash already", next_step
        )
    return Placement(is_restorable=True)


def _find_original_comment(db: sqlite3.Connection, name: Cid, me: AuthorId) -> Cid | None:
    """Find the comment that the user's comment `name` is a forwarded copy of, or None if it is no copy."""
    copies = (get_record(db, cid) for _, cid, _ in find_remark_versions(db, name, me))
    return next((original_of(copy.record) for copy in copies if copy), None)


def _build_moved_out_fields(db: sqlite3.Connection, item: Cid) -> dict[str, Value]:
    """Build the fields of a retraction that mark an item as moved out of its circle.

    They keep a colleague's import of the same file from bringing the item back.
    """
    source = source_hash_of(db, state_of(db, item))
    return {"ended": ENDED_MOVED} if source is None else {"ended": ENDED_MOVED, "source": source}


def check_whole_item(ref: str) -> None:
    """Raise DomainError if `ref` names a single version (with `@`). Only whole items can be retracted."""
    item_ref, version = split_version(ref)
    if version is not None:
        raise DomainError(
            ErrorCode.BAD_REQUEST,
            f"{ref!r} is one version, and can only be deleted with all the others",
            NextStep(Step.RETRACT_ITEM, {"item": item_ref}),
        )


def items_from_files(
    db: sqlite3.Connection, paths: Sequence[Path], *, with_last_import: bool, with_trashed: bool
) -> list[Cid]:
    """List the items that were published from the files or folders `paths`.

    If `with_last_import` is true, add the items of the most recent import.
    """
    items: list[Cid] = []
    for path in paths:
        exact_source = source_at(db, path)
        items_from_path = [
            source.item
            for source in (*([] if exact_source is None else [exact_source]), *sources_below(db, path))
        ]
        gone_items = (source.item for source in (*gone_from(db, path), *gone_below(db, path)))
        items_from_path += [item for item in gone_items if with_trashed or not state_of(db, item).is_trashed]
        items_from_path += [item for item, _ in former_items_below(db, path)]
        if with_trashed:
            items_from_path += trashed_items_from(db, path)
        if not items_from_path:
            raise DomainError(
                ErrorCode.NO_SUCH_ITEM,
                f"nothing was published from {format_path(path)}",
                NextStep(Step.LIST_OWN_ITEMS),
            )
        items += items_from_path
    if with_last_import:
        latest_import = last_import(db, with_trashed=with_trashed)
        if latest_import is None or not latest_import.items:
            raise DomainError(ErrorCode.NO_SUCH_ITEM, "nothing of the last import is left")
        items += latest_import.items
    return list(dict.fromkeys(items))


def _require_own_remark(remark: StoredRecord, view: PeopleView, state: ItemState) -> StoredRecord:
    if remark.record.author != view.me:
        problem = f"only its author can delete a {remark.record.kind}"
        raise DomainError(ErrorCode.NOT_YOURS, problem, _suggest_alternative(remark, view, state))
    return remark


def _find_audience_changes_to_undo(db: sqlite3.Connection, request: RetractRequest) -> set[Cid]:
    """Find the items whose audience the last import changed, if `request` undoes that import.

    These items get their previous readers back.
    """
    latest_import = last_import(db, with_trashed=request.erases)
    items = () if latest_import is None else latest_import.items
    # After a confirmation, clients list all the import's ids instead of setting `last_import`.
    if request.last_import or (not request.dry_run and set(request.items) == set(map(cid_text, items))):
        return {item for item in items if has_head(db, item) and earlier_notices(db, item)}
    return set()


def _suggest_alternative(stored: StoredRecord, view: PeopleView, state: ItemState) -> NextStep | str:
    if name_in(stored.record.audience or "") is None:
        return NextStep(Step.BLOCK_PERSON, {"person": did_key(stored.record.author)})
    # A block leaves a team's content as it is.
    item = {"item": cid_text(state.item if stored.record.is_item else stored.record.id)}
    if is_admin(state, view):
        trash_option_phrase = "put it into the trash, or " if stored.record.is_item else ""
        return Notice(f"as an admin you can {trash_option_phrase}erase it", NextStep(Step.ERASE_ITEM, item))
    if stored.record.kind == "page":
        return NextStep(Step.TRASH_ITEM, item)
    return "ask its author, or an admin to erase it"


def _fingerprint_source_files(
    db: sqlite3.Connection, files: BlockFiles, item: Cid
) -> list[tuple[Source, bytes]]:
    """Compute a text fingerprint for each file that an item was published from."""
    # A fingerprint recognises the file even after it is renamed and edited.
    return [
        (source, fingerprint(parsed.text))
        for source in sources_of(db, item)
        if (version := get_record(db, source.record))
        and (parsed := parse_stored_text(db, files, version.record))
        and parsed.text
    ]


def _newest_own_version(db: sqlite3.Connection, item: Cid, me: AuthorId) -> StoredRecord | None:
    """Find the newest version of an item that the user wrote."""
    own_versions = [version for version in stored_versions(db, item) if version.record.author == me]
    return next(
        (version for version in own_versions if version.head), own_versions[0] if own_versions else None
    )


def may_delete_alone(db: sqlite3.Connection, view: PeopleView, notice: StoredRecord) -> bool:
    """Tell whether the user may delete a moved item's original without admin rights.

    `notice` is the original's last version, which says "This has moved".
    """
    state = state_of(db, notice.record.item_id)
    return (
        notice.record.author == view.me
        and not has_reader_role(view, state.circle)
        and not has_other_authors(db, view, state)
        and not protected_versions(db, state, view)
    )


def _plan_retraction(db: sqlite3.Connection, stored: StoredRecord) -> RetractionTarget:
    if stored.record.kind in ABOUT_KINDS:
        name = first_version_id(stored.record)
        title = stored.record.body.text if isinstance(stored.record.body, Comment) else stored.record.kind
        return RetractionTarget(
            name,
            title,
            stored.record.audience,
            len(find_remark_versions(db, name, stored.record.author)),
            count_losses(db, [stored.record]),
        )
    title = stored.record.body.title if isinstance(stored.record.body, Item) else ""
    item = stored.record.item_id
    item_versions = stored_versions(db, stored.record.item_id)
    # On another person's page, only the user's own versions are retracted.
    authors = {version.record.id: version.record.author for version in item_versions}
    is_owner = authors.get(item) == stored.record.author
    records = (*(version.record for version in item_versions), *all_remarks(db, item))
    losses = count_losses(
        db, [record for record in records if is_owner or record.author == stored.record.author]
    )
    return RetractionTarget(
        item, title, stored.record.audience, losses.versions, losses, (same_heads(state_of(db, item)),)
    )


def _require_own_version(db: sqlite3.Connection, version: StoredRecord, view: PeopleView) -> StoredRecord:
    """Return the user's newest version of an item. Raises DomainError if the user wrote none."""
    if not isinstance(version.record.body, Item):
        raise DomainError(
            ErrorCode.CONFLICT, f"a {version.record.kind} cannot be deleted", "name a page or file"
        )
    own_version = _newest_own_version(db, version.record.item_id, view.me)
    if own_version is None:
        raise DomainError(
            ErrorCode.NOT_YOURS,
            "only its author can delete it",
            _suggest_alternative(version, view, state_of(db, version.record.item_id)),
        )
    return own_version
