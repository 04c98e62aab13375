"""Deletes the user's items and comments from this machine and from the readers' machines."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import Retracted
from pkn_protocol.control.references import split_version
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.control.work import (
    AttachmentOutcome,
    FormerReader,
    Progress,
    RetractedItem,
    RetractRequest,
    RetractSummary,
)
from pkn_protocol.pages.rules import MOVED
from pkn_protocol.records.ids import AuthorId, Cid, cid_text, did_key
from pkn_protocol.records.model import ABOUT_KINDS, Comment, Item, Retraction
from pkn_protocol.records.rosters import name_in
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import shown
from pknd.library.audience_changes.drafts import restored_draft
from pknd.library.audience_changes.kept_history import history_drafts
from pknd.library.audience_changes.narrowing import narrow
from pknd.library.contents.fingerprints import fingerprint
from pknd.library.editing.archive import archived_version, is_joint_page
from pknd.library.publishing.attachments import Attachment, attachments_of
from pknd.library.publishing.publisher import Publisher
from pknd.library.references import check_certain, find_record
from pknd.library.sources.carry_over import stored_text
from pknd.library.sources.places import canonical
from pknd.social.trust.audiences import audience_label, readers_in_words
from pknd.social.trust.former_readers import former_readers
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.audience_changes import is_private_now, new_item_of, return_files
from pknd.storage.store.records.lookup import Held, get, notices_before, versions
from pknd.storage.store.records.remarks import name_of, remarks_named
from pknd.storage.store.records.states import state_of
from pknd.storage.store.sources.imports import last_import
from pknd.storage.store.sources.left_items import left_below
from pknd.storage.store.sources.source_files import (
    SourceFile,
    forget_sources,
    note_retracted_text,
    source_at,
    sources_below,
    sources_of,
)

_AT_ONCE = 32
"""Number of retractions written concurrently, so that they share transactions and disk syncs."""


@value_class
class _Planned:
    """Something that the user is about to delete, such as an item or a comment."""

    item: Cid
    title: str
    audience: str | None  # None if it is public.
    versions: int
    archive: bool = False


class Retracting:
    def __init__(self, env: Environment, people: CurrentView, publisher: Publisher) -> None:
        self._env = env
        self._publisher = publisher
        self._people = people

    async def one(self, ref: str, *, archive: bool = False) -> Retracted:
        """Delete one of the user's items or comments for all readers."""
        planned = await self._env.store.read(lambda db: _planned(db, self._own(db, ref)))
        if archive:
            [planned] = await self._sparing([planned])
        earlier = await self._earlier([planned], archive=archive)
        attachments = await self._attachments([planned, *earlier])
        former = await self._former_readers([planned, *earlier])
        followed = tuple([await self._follow(one) for one in attachments])
        await asyncio.gather(*map(self._retract, earlier))
        done = await self._retract(planned)
        await self._env.store.erase_traces()
        new = await self._env.store.read(lambda db: new_item_of(db, planned.item))
        return Retracted(
            done.id,
            done.retraction,
            done.versions,
            attachments=followed,
            former_readers=former,
            archived=done.archived,
            moved_to=None if new is None else cid_text(new),
        )

    async def several(self, request: RetractRequest) -> AsyncGenerator[Progress | RetractSummary, None]:
        """Delete several of the user's items for all readers, and yield progress."""
        # The newest go first. Closing the generator stops the work. Finished deletions stay, and are erased
        # from disk when the store is idle.
        paths = await asyncio.to_thread(lambda: [canonical(Path(path)) for path in request.paths])
        planned = await self._env.store.read(partial(self._plan, request=request, paths=paths))
        if request.archive:
            planned = await self._sparing(planned)
        undone = await self._env.store.read(partial(_undone, request=request))
        if not request.moved:
            planned += await self._earlier(
                [one for one in planned if one.item not in undone], archive=request.archive
            )
        attachments = await self._attachments(planned)
        former = await self._former_readers(planned)
        readers = len(self._people.view.trusted)
        if request.dry_run:
            told = (
                RetractedItem(
                    cid_text(one.item), one.title, self._readers(one), one.versions, archived=one.archive
                )
                for one in planned
            )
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
            if request.moved and not one.archive:
                await self._keep_history(one.item)
            elif one.item in undone and not one.archive:
                await self._undo_audience_change(one.item)
        followed = []
        # They come first: once a note is gone, a second call would not find them.
        for attachment in attachments:
            followed.append(await self._follow(attachment))
            yield Progress(0, len(planned), attachment.item.title)
        retract = partial(self._retract, replaced=request.moved)
        for at in range(0, len(planned), _AT_ONCE):
            done += await asyncio.gather(*map(retract, planned[at : at + _AT_ONCE]))
            yield Progress(len(done), len(planned), done[-1].title)
        if done:
            await self._env.store.erase_traces()
        yield RetractSummary(tuple(done), readers, attachments=tuple(followed), former_readers=former)

    async def _earlier(self, planned: Sequence[_Planned], *, archive: bool) -> list[_Planned]:
        """Find the older copies of items that are about to be deleted."""
        # An item leaves such a copy behind when it gets other readers.
        view, named = self._people.view, {one.item for one in planned}
        return await self._env.store.read(
            lambda db: [
                _planned(db, notice)
                for one in planned
                if not one.archive
                for notice in notices_before(db, one.item)
                if notice.record.author == view.me
                and notice.record.item_id not in named
                and not (archive and is_joint_page(db, view, notice.record.item_id))
            ]
        )

    async def _keep_history(self, item: Cid) -> None:
        store, view, now = self._env.store, self._people.view, self._env.now()
        if drafts := await store.read(lambda db: history_drafts(db, store.files, item, view, now)):
            await self._publisher.publish(drafts)

    async def _undo_audience_change(self, item: Cid) -> None:
        """Give an item back the readers that it had before an import."""
        store = self._env.store
        notices, was = await store.read(lambda db: (notices_before(db, item), state_of(db, item).was))
        for notice in notices:
            if notice.record.item_id in was[:1]:
                draft = await asyncio.to_thread(restored_draft, store, notice, self._people.view)
                [made] = await self._publisher.publish([draft])
                await store.write(partial(return_files, item=item, version=made.record))

    async def _sparing(self, planned: Sequence[_Planned]) -> list[_Planned]:
        """Mark the wiki pages that must be archived rather than deleted, because other people edited them."""
        view = self._people.view
        return await self._env.store.read(
            lambda db: [
                replace(one, versions=0, archive=True) if is_joint_page(db, view, one.item) else one
                for one in planned
            ]
        )

    async def _former_readers(self, planned: Sequence[_Planned]) -> tuple[FormerReader, ...]:
        items, view = [(one.item, one.audience) for one in planned if not one.archive], self._people.view
        found = await self._env.store.read(lambda db: former_readers(db, view, items))
        return tuple(
            FormerReader(did_key(one), *view.name(one), found[one]) for one in sorted(found, key=view.name)
        )

    async def _attachments(self, planned: Sequence[_Planned]) -> list[Attachment]:
        items, view = [one.item for one in planned if not one.archive], self._people.view
        return await self._env.store.read(lambda db: attachments_of(db, items, view))

    async def _follow(self, one: Attachment) -> AttachmentOutcome:
        """Take an attachment away from the people who can no longer read any note that embeds it."""
        outcome = self._outcome(one)
        if one.now == one.audience:
            return outcome
        if one.now is not None:
            try:
                await narrow(self._env.store, self._publisher, one, one.now)
            except DomainError as error:
                return replace(outcome, outcome="kept", note=f"keeps its readers: {error.message}")
        await self._retract(await self._env.store.read(lambda db: _planned(db, one.held)))
        return outcome

    def _outcome(self, one: Attachment) -> AttachmentOutcome:
        told = partial(AttachmentOutcome, cid_text(one.held.record.item_id), one.item.title)
        if one.now is None:
            return told("retracted", "is retracted with its note")
        readers = readers_in_words(self._people.view, one.now)
        if one.now != one.audience:
            return told("narrowed", f"is for {readers} from now on, like the notes that still show it")
        reason = "it may be an item of its own" if one.is_standalone else "another note shows it"
        return told("kept", f"stays for {readers}: {reason}")

    async def _retract(self, one: _Planned, *, replaced: bool = False) -> RetractedItem:
        texts = await self._env.store.read(partial(_fingerprints, files=self._env.store.files, item=one.item))

        def remember(db: sqlite3.Connection) -> None:
            for file, text in texts:
                note_retracted_text(db, file, text)
            if one.archive:
                forget_sources(db, one.item)

        if one.archive and (circle := one.audience) is not None:
            draft = await self._env.store.read(lambda db: archived_version(db, one.item, circle))
            epochs = {circle: await self._publisher.epoch(circle)}
            [made] = await asyncio.to_thread(self._publisher.make_all, [draft], epochs)
            await self._publisher.write([made], along=remember)
            return RetractedItem(
                cid_text(one.item), one.title, self._readers(one), 0, cid_text(made.record.id), archived=True
            )
        is_kept = replaced and await self._env.store.read(lambda db: is_private_now(db, one.item))
        record, outcome = await self._publisher.write_record(
            "retraction",
            Retraction(),
            audience=one.audience,
            item=one.item,
            along=remember,
            extra={MOVED: True} if is_kept else None,
        )
        return RetractedItem(
            cid_text(one.item), one.title, self._readers(one), outcome.removed, cid_text(record.id)
        )

    def _readers(self, one: _Planned) -> str:
        return audience_label(self._people.view, one.audience or PUBLIC)

    def _plan(self, db: sqlite3.Connection, request: RetractRequest, paths: Sequence[Path]) -> list[_Planned]:
        named = [self._own(db, ref) for ref in request.items]
        remarks = {name_of(one.record): one for one in named if one.record.kind in ABOUT_KINDS}
        items = {one.record.item_id: None for one in named if one.record.kind not in ABOUT_KINDS}
        for path in paths:
            at = source_at(db, path)
            found = [one.item for one in (*([] if at is None else [at]), *sources_below(db, path))]
            found += [item for item, _ in left_below(db, path)]
            if not found:
                raise DomainError(
                    ErrorCode.NO_SUCH_ITEM,
                    f"no item was published from {shown(path)}",
                    NextStep(Step.LIST_OWN_ITEMS),
                )
            items |= dict.fromkeys(found)
        if request.last_import:
            last = last_import(db)
            if last is None or not last.items:
                raise DomainError(ErrorCode.NO_SUCH_ITEM, "no items of the last import are left")
            items |= dict.fromkeys(last.items)
        held = [one for item in items if (one := _newest(db, item, self._env.keys.author)) is not None]
        held += remarks.values()
        held.sort(key=lambda one: one.record.time, reverse=True)
        return [_planned(db, one) for one in held]

    def _own(self, db: sqlite3.Connection, ref: str) -> Held:
        whole, version = split_version(ref)
        if version is not None:
            raise DomainError(
                ErrorCode.BAD_REQUEST,
                f"{ref!r} is one version, and an item can only be retracted with all its versions",
                NextStep(Step.RETRACT_ITEM, {"item": whole}),
            )
        check_certain(db, ref)
        # There is no undo, so an old id means the old item.
        held = find_record(db, ref, follow=False)
        if held.record.kind not in ABOUT_KINDS:
            return _own_version(db, held, self._env.keys.author)
        if held.record.author != self._env.keys.author:
            raise DomainError(
                ErrorCode.NOT_YOURS,
                f"only its author can retract a {held.record.kind}",
                _instead_of_retracting(held),
            )
        return held


def _undone(db: sqlite3.Connection, request: RetractRequest) -> set[Cid]:
    """Find the items that get their previous readers back if the last import is undone."""
    last = last_import(db)
    items = () if last is None else last.items
    # After a confirmation, clients list all the import's ids instead of setting `last_import`.
    if request.last_import or (not request.dry_run and set(request.items) == set(map(cid_text, items))):
        return {item for item in items if notices_before(db, item)}
    return set()


def _instead_of_retracting(held: Held) -> NextStep | str:
    if name_in(held.record.audience or "") is None:
        return NextStep(Step.BLOCK_PERSON, {"person": did_key(held.record.author)})
    # Blocking a colleague would hide all their work for the circle.
    return "edit the page instead" if held.record.kind == "page" else "say in a comment what is wrong with it"


def _fingerprints(db: sqlite3.Connection, files: BlockFiles, item: Cid) -> list[tuple[SourceFile, bytes]]:
    """Compute a text fingerprint for each file that an item was published from."""
    # A fingerprint recognises the file even after it is renamed and edited.
    return [
        (source.file, fingerprint(captured.text))
        for source in sources_of(db, item)
        if (held := get(db, source.record))
        and (captured := stored_text(db, files, held.record))
        and captured.text
    ]


def _newest(db: sqlite3.Connection, item: Cid, me: AuthorId) -> Held | None:
    """Find the newest version of an item that the user wrote."""
    own = [one for one in versions(db, item) if one.record.author == me]
    return next((one for one in own if one.head), own[0] if own else None)


def _planned(db: sqlite3.Connection, held: Held) -> _Planned:
    if held.record.kind in ABOUT_KINDS:
        name = name_of(held.record)
        title = held.record.body.text if isinstance(held.record.body, Comment) else held.record.kind
        return _Planned(name, title, held.record.audience, len(remarks_named(db, name, held.record.author)))
    title = held.record.body.title if isinstance(held.record.body, Item) else ""
    item, found = held.record.item_id, versions(db, held.record.item_id)
    # On a page of somebody else it is the user's own versions that are taken back.
    authors = {one.record.id: one.record.author for one in found}
    is_whole = authors.get(item) == held.record.author
    number = sum(is_whole or author == held.record.author for author in authors.values())
    return _Planned(item, title, held.record.audience, number)


def _own_version(db: sqlite3.Connection, held: Held, me: AuthorId) -> Held:
    """Return the user's newest version of an item. Raises DomainError if the user wrote none."""
    if not isinstance(held.record.body, Item):
        raise DomainError(ErrorCode.CONFLICT, f"a {held.record.kind} cannot be retracted", "name an item")
    own = _newest(db, held.record.item_id, me)
    if own is None:
        raise DomainError(
            ErrorCode.NOT_YOURS,
            "only its author can retract an item",
            _instead_of_retracting(held),
        )
    return own
