"""Deletes the user's items and comments from this machine and from the readers' machines."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.losses import Losses
from pkn_protocol.control.references import split_version
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.control.work import (
    AttachmentOutcome,
    FormerReader,
    Progress,
    RetractedItem,
    RetractRequest,
    RetractSummary,
)
from pkn_protocol.pages.rules import MOVED_FIELD
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.ids import AuthorId, Cid, cid_text, did_key
from pkn_protocol.records.model import ABOUT_KINDS, ENDED_MOVED, Comment, Item
from pkn_protocol.records.referrals import forbidding_fields, original_of
from pkn_protocol.records.rosters import name_in
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import shown
from pknd.library.contents.fingerprints import fingerprint
from pknd.library.deleting.annexes import annex_drafts
from pknd.library.deleting.kept_history import history_drafts
from pknd.library.deleting.losses import all_remarks, losses_of, protected_versions
from pknd.library.deleting.narrowing import Narrowing
from pknd.library.deleting.plans import is_joint
from pknd.library.editing.copies import restored_draft
from pknd.library.publishing.attachments import Attachment, attachments_of
from pknd.library.publishing.gate import TransactionStep, UnsignedRecord, retraction_draft
from pknd.library.publishing.preconditions import Precondition, same_heads, same_remarks
from pknd.library.publishing.publisher import Publisher, SignedDraft, UnsignedVersion
from pknd.library.sources.carry_over import stored_text
from pknd.library.sources.file_versions import source_hash_of
from pknd.library.versions.editors import is_admin
from pknd.social.circles.read_only import only_reads
from pknd.social.trust.audiences import audience_label, readers_in_words
from pknd.social.trust.former_readers import former_readers
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.audience_changes import is_private_now, later_items, return_files
from pknd.storage.store.records.lookup import StoredRecord, get, notices_before, versions
from pknd.storage.store.records.remarks import name_of, remarks_named
from pknd.storage.store.records.seen import seen_fields
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.rows import parts
from pknd.storage.store.sources.imports import last_import
from pknd.storage.store.sources.left_items import left_below
from pknd.storage.store.sources.source_files import (
    SourceFile,
    note_retracted_text,
    source_at,
    sources_below,
    sources_of,
)

_AT_ONCE = 32
"""Number of items that one transaction retracts, with their attachments."""


@value_class
class Retractable:
    """Something that the user is about to delete, such as an item or a comment."""

    item: Cid
    title: str
    audience: str | None  # None if it is public.
    versions: int
    losses: Losses
    preconditions: tuple[Precondition, ...] = ()


class Retracting:
    def __init__(self, env: Environment, people: CurrentView, publisher: Publisher) -> None:
        self._env = env
        self._publisher = publisher
        self._people = people

    async def several(
        self, planned: list[Retractable], request: RetractRequest, *, is_typed: bool
    ) -> AsyncGenerator[Progress | RetractSummary, None]:
        """Retract the user's items and remarks. Yield progress, then a summary.

        Retracting all items of the last import also undoes that import's audience changes. `is_typed` turns
        this off, for a user who asked to delete just one item.
        """
        undone = set() if is_typed else await self._env.store.read(partial(_undone, request=request))
        earlier = (
            [] if request.moved else await self._earlier([one for one in planned if one.item not in undone])
        )
        asked, planned = planned, planned + earlier
        attachments = await self._attachments(planned)
        former = await self._former_readers(planned)
        readers = len(self._people.view.trusted)
        if request.dry_run:
            told = (self._told(one) for one in planned)
            yield RetractSummary(
                tuple(told),
                readers,
                dry_run=True,
                attachments=tuple(map(self._outcome, attachments)),
                former_readers=former,
            )
            return
        done: list[RetractedItem] = []
        yield Progress(0, len(planned))
        for one in planned:
            if request.moved:
                await self._keep_history(one.item)
            elif one.item in undone:
                await self._undo_audience_change(one.item)
        attachments = await self._attachments(planned) if undone else attachments
        followed, later = list[AttachmentOutcome](), {one.item for one in planned}
        # Older copies go first, since a second call would not find them. The reply lists them last.
        for some in (*parts(earlier, _AT_ONCE), *parts(asked, _AT_ONCE)):
            later -= {one.item for one in some}
            due = [one for one in attachments if later.isdisjoint(one.pages)]
            attachments = [one for one in attachments if not later.isdisjoint(one.pages)]
            records, _, kept = await self.withdrawal(due)
            done += await self._retract(some, records, moved=request.moved)
            followed += [kept.get(one.held.record.id) or self._outcome(one) for one in due]
            yield Progress(len(done), len(planned), done[-1].title)
        done = done[len(earlier) :] + done[: len(earlier)]
        if done:
            await self._env.store.erase_traces()
        yield RetractSummary(tuple(done), readers, attachments=tuple(followed), former_readers=former)

    async def _earlier(self, planned: Sequence[Retractable]) -> list[Retractable]:
        """Find the "This has moved" originals of the `planned` items, so that they are deleted too."""
        # An item leaves such a copy behind when it gets other readers.
        view, named = self._people.view, {one.item for one in planned}
        return await self._env.store.read(
            lambda db: [
                _planned(db, notice)
                for one in planned
                for notice in notices_before(db, one.item)
                if notice.record.item_id not in named and may_delete_alone(db, view, notice)
            ]
        )

    async def _keep_history(self, item: Cid) -> None:
        store, view, now = self._env.store, self._people.view, self._env.now()

        def kept(db: sqlite3.Connection) -> list[UnsignedVersion]:
            later = later_items(db, item)
            if (new := current_version(db, later[0]) if later else None) is None:
                return []
            annexes = annex_drafts(db, self._env, view, item, later[0], PRIVATE)
            return history_drafts(db, store.files, item, new.record, view, now) + annexes

        if drafts := await store.read(kept):
            await self._publisher.publish(drafts)

    async def _undo_audience_change(self, item: Cid) -> None:
        """Undo an import's change to an item's audience, by restoring the original for its old readers."""
        store = self._env.store
        notices, was = await store.read(
            lambda db: (notices_before(db, item), state_of(db, item).earlier_items)
        )
        for notice in notices:
            if notice.record.item_id in was[:1]:
                draft = await asyncio.to_thread(restored_draft, store, notice, self._people.view)
                [made] = await self._publisher.sign([draft])
                await self._publisher.commit(
                    [made], in_transaction=partial(return_files, item=item, version=made.record)
                )

    async def _former_readers(self, planned: Sequence[Retractable]) -> tuple[FormerReader, ...]:
        items, view = [(one.item, one.audience) for one in planned], self._people.view
        found = await self._env.store.read(lambda db: former_readers(db, view, items))
        return tuple(
            FormerReader(did_key(one), *view.name(one), found[one]) for one in sorted(found, key=view.name)
        )

    async def _attachments(self, planned: Sequence[Retractable]) -> list[Attachment]:
        items, view = [one.item for one in planned], self._people.view
        return await self._env.store.read(lambda db: attachments_of(db, items, view))

    async def withdraw(self, attachment: Attachment, in_transaction: TransactionStep | None = None) -> None:
        """Carry out the plan for one attachment. Raises DomainError if it has to stay."""
        records, _, kept = await self.withdrawal([attachment])
        if kept:
            raise DomainError(ErrorCode.CONFLICT, f"an attachment {kept.popitem()[1].note}")
        await self._publisher.commit(records, in_transaction=in_transaction)

    async def withdrawal(
        self, attachments: Sequence[Attachment]
    ) -> tuple[list[SignedDraft | UnsignedRecord], dict[Cid, Cid], dict[Cid, AttachmentOutcome]]:
        """Make the records that delete attachments, or replace them by copies for fewer readers.

        Also return the ids of the copies, and the attachments that have to stay, by their versions.
        """
        store, narrowing = self._env.store, Narrowing(self._env.store, self._publisher)
        retractions, kept = [], {}
        for one in (one for one in attachments if one.now != one.audience):
            try:
                if one.now is not None:
                    await asyncio.to_thread(narrowing.add, one, one.now)
                draft = partial(self.draft, item=one.held.record.item_id, audience=one.audience)
                retractions.append(replace(await store.read(draft), preconditions=one.preconditions))
            except DomainError as error:
                note = f"keeps its readers: {error.message}"
                kept[one.held.record.id] = replace(self._outcome(one), outcome="kept", note=note)
        return [*narrowing.records, *retractions], narrowing.new, kept

    def _outcome(self, one: Attachment) -> AttachmentOutcome:
        told = partial(AttachmentOutcome, cid_text(one.held.record.item_id), one.item.title)
        if one.now is None:
            return told("retracted", "is deleted with its note")
        readers = readers_in_words(self._people.view, one.now)
        if one.now != one.audience:
            return told("narrowed", f"is for {readers} from now on, like the notes that still show it")
        reason = "it may have been published by itself" if one.is_standalone else "another note shows it"
        return told("kept", f"stays for {readers}: {reason}")

    def remembering(self, db: sqlite3.Connection, item: Cid) -> TransactionStep:
        """Prepare to delete an item so that a later import does not publish its text again.

        Return a function that stores hashes of the text. Call it in the transaction that deletes the item.
        """
        texts = _fingerprints(db, self._env.store.files, item)

        def remember(db: sqlite3.Connection) -> None:
            for file, text in texts:
                note_retracted_text(db, file, text)

        return remember

    def draft(
        self, db: sqlite3.Connection, item: Cid, audience: str | None, *, moved: bool = False, to: str = ""
    ) -> UnsignedRecord:
        """Draft a retraction. `to` is the audience of a `moved` item's copy, if that is not stored yet."""
        extra = seen_fields(db, item, self._env.keys.author)
        if original := _copied_comment(db, item, self._env.keys.author):
            extra |= forbidding_fields(original)
        if moved and name_in(audience or "") is not None:
            extra |= _move_fields(db, item)
        if moved and (to == PRIVATE or is_private_now(db, item)):
            extra[MOVED_FIELD] = True
        precondition = same_heads(state_of(db, item))
        return retraction_draft(
            audience, item, precondition, extra=extra, in_transaction=self.remembering(db, item)
        )

    async def _retract(
        self, some: Sequence[Retractable], files: Sequence[SignedDraft | UnsignedRecord], *, moved: bool
    ) -> list[RetractedItem]:
        drafts = await self._env.store.read(
            lambda db: [self.draft(db, one.item, one.audience, moved=moved) for one in some]
        )
        stored = await self._publisher.commit(
            [*files, *drafts], *(it for one in some for it in one.preconditions)
        )
        return [
            replace(self._told(one), versions=outcome.removed, retraction=cid_text(record.id))
            for one, (record, outcome) in zip(some, stored[-len(some) :], strict=True)
        ]

    def _told(self, one: Retractable) -> RetractedItem:
        readers, losses = audience_label(self._people.view, one.audience or PUBLIC), one.losses
        has_remarks = losses.versions and losses != Losses(losses.versions)
        notes = (f"deletes {losses.words()}, for all readers",) if has_remarks else ()
        return RetractedItem(cid_text(one.item), one.title, readers, one.versions, notes=notes, losses=losses)

    def plan(
        self, db: sqlite3.Connection, named: Sequence[StoredRecord], request: RetractRequest
    ) -> list[Retractable]:
        """Plan to retract the user's items and remarks in `named`, newest first."""
        me, held = self._env.keys.author, dict[Cid, StoredRecord]()
        for one in named:
            if one.record.kind in ABOUT_KINDS:
                held[name_of(one.record)] = _own_remark(
                    one, self._people.view, state_of(db, one.record.item_id)
                )
            # An import may have continued other people's items.
            elif request.items or _newest(db, one.record.item_id, me):
                held[one.record.item_id] = _own_version(db, one, self._people.view)
        found = [_planned(db, one) for one in sorted(held.values(), key=lambda one: -one.record.time)]
        if request.moved:  # A private note is to keep all comments.
            return [
                replace(one, preconditions=(*one.preconditions, same_remarks(db, one.item))) for one in found
            ]
        return found


def _copied_comment(db: sqlite3.Connection, name: Cid, me: AuthorId) -> Cid | None:
    """Find the original of a comment that the user passed on."""
    copies = (get(db, cid) for _, cid, _ in remarks_named(db, name, me))
    return next((original_of(held.record) for held in copies if held), None)


def _move_fields(db: sqlite3.Connection, item: Cid) -> dict[str, Value]:
    """Tell a circle that an item has moved, so that no colleague's import brings it back."""
    source = source_hash_of(db, state_of(db, item))
    return {"ended": ENDED_MOVED} if source is None else {"ended": ENDED_MOVED, "source": source}


def check_whole(ref: str) -> None:
    """Raise DomainError if `ref` names a single version (with `@`). Only whole items can be retracted."""
    whole, version = split_version(ref)
    if version is not None:
        raise DomainError(
            ErrorCode.BAD_REQUEST,
            f"{ref!r} is one version, and can only be deleted with all the others",
            NextStep(Step.RETRACT_ITEM, {"item": whole}),
        )


def items_from_files(db: sqlite3.Connection, paths: Sequence[Path], *, last: bool) -> list[Cid]:
    """List the items that were published from the files or folders `paths`.

    If `last` is true, add the items of the most recent import.
    """
    items: list[Cid] = []
    for path in paths:
        at = source_at(db, path)
        found = [one.item for one in (*([] if at is None else [at]), *sources_below(db, path))]
        found += [item for item, _ in left_below(db, path)]
        if not found:
            raise DomainError(
                ErrorCode.NO_SUCH_ITEM,
                f"nothing was published from {shown(path)}",
                NextStep(Step.LIST_OWN_ITEMS),
            )
        items += found
    if last:
        imported = last_import(db)
        if imported is None or not imported.items:
            raise DomainError(ErrorCode.NO_SUCH_ITEM, "nothing of the last import is left")
        items += imported.items
    return list(dict.fromkeys(items))


def _own_remark(held: StoredRecord, view: PeopleView, state: ItemState) -> StoredRecord:
    if held.record.author != view.me:
        problem = f"only its author can delete a {held.record.kind}"
        raise DomainError(ErrorCode.NOT_YOURS, problem, _instead_of_retracting(held, view, state))
    return held


def _undone(db: sqlite3.Connection, request: RetractRequest) -> set[Cid]:
    """Find the items whose audience the last import changed, if `request` undoes that import.

    These items get their previous readers back.
    """
    last = last_import(db)
    items = () if last is None else last.items
    # After a confirmation, clients list all the import's ids instead of setting `last_import`.
    if request.last_import or (not request.dry_run and set(request.items) == set(map(cid_text, items))):
        return {item for item in items if notices_before(db, item)}
    return set()


def _instead_of_retracting(held: StoredRecord, view: PeopleView, state: ItemState) -> NextStep | str:
    if name_in(held.record.audience or "") is None:
        return NextStep(Step.BLOCK_PERSON, {"person": did_key(held.record.author)})
    # Blocking a colleague would hide all their work for the circle.
    item = {"item": cid_text(state.item if held.record.is_item else held.record.id)}
    if is_admin(state, view):
        trash = "put it into the trash, or " if held.record.is_item else ""
        return Notice(f"as an admin you can {trash}erase it", NextStep(Step.ERASE_ITEM, item))
    return NextStep(Step.TRASH_ITEM, item) if held.record.kind == "page" else "ask its author or an admin"


def _fingerprints(db: sqlite3.Connection, files: BlockFiles, item: Cid) -> list[tuple[SourceFile, bytes]]:
    """Compute a text fingerprint for each file that an item was published from."""
    # A fingerprint recognises the file even after it is renamed and edited.
    return [
        (source.file, fingerprint(parsed.text))
        for source in sources_of(db, item)
        if (held := get(db, source.record))
        and (parsed := stored_text(db, files, held.record))
        and parsed.text
    ]


def _newest(db: sqlite3.Connection, item: Cid, me: AuthorId) -> StoredRecord | None:
    """Find the newest version of an item that the user wrote."""
    own = [one for one in versions(db, item) if one.record.author == me]
    return next((one for one in own if one.head), own[0] if own else None)


def may_delete_alone(db: sqlite3.Connection, view: PeopleView, notice: StoredRecord) -> bool:
    """Tell whether the user may delete the earlier item of a notice without an admin's right."""
    state = state_of(db, notice.record.item_id)
    return (
        notice.record.author == view.me
        and not only_reads(view, state.circle)
        and not is_joint(db, view, state)
        and not protected_versions(db, state, view)
    )


def _planned(db: sqlite3.Connection, held: StoredRecord) -> Retractable:
    if held.record.kind in ABOUT_KINDS:
        name = name_of(held.record)
        title = held.record.body.text if isinstance(held.record.body, Comment) else held.record.kind
        return Retractable(
            name,
            title,
            held.record.audience,
            len(remarks_named(db, name, held.record.author)),
            losses_of(db, [held.record]),
        )
    title = held.record.body.title if isinstance(held.record.body, Item) else ""
    item, found = held.record.item_id, versions(db, held.record.item_id)
    # On a page of somebody else it is the user's own versions that are taken back.
    authors = {one.record.id: one.record.author for one in found}
    is_whole = authors.get(item) == held.record.author
    records = (*(one.record for one in found), *all_remarks(db, item))
    losses = losses_of(db, [one for one in records if is_whole or one.author == held.record.author])
    return Retractable(
        item, title, held.record.audience, losses.versions, losses, (same_heads(state_of(db, item)),)
    )


def _own_version(db: sqlite3.Connection, held: StoredRecord, view: PeopleView) -> StoredRecord:
    """Return the user's newest version of an item. Raises DomainError if the user wrote none."""
    if not isinstance(held.record.body, Item):
        raise DomainError(
            ErrorCode.CONFLICT, f"a {held.record.kind} cannot be deleted", "name a page or file"
        )
    own = _newest(db, held.record.item_id, view.me)
    if own is None:
        raise DomainError(
            ErrorCode.NOT_YOURS,
            "only its author can delete it",
            _instead_of_retracting(held, view, state_of(db, held.record.item_id)),
        )
    return own
