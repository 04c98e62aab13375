"""Changes who can read an item. An item's audience is fixed, so a copy with a new id replaces the item."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import partial

from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import Published
from pkn_protocol.control.readers import ReadersChanged, ReadersRequest
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.targets import NOWHERE
from pkn_protocol.search.believed import is_text
from pknd.base.errors import DomainError
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.secrets.files import secret_copy
from pknd.formats.capture.syntax.comments import without_comments
from pknd.library.audience_changes.circle_folders import CircleFolder, find_folder, folder_settings
from pknd.library.audience_changes.earlier_copies import is_current, is_deleted_in
from pknd.library.audience_changes.endings import (
    deletions,
    last_versions,
    left_attachments,
    note_on_former,
    preconditions_of,
)
from pknd.library.audience_changes.plan import (
    AudienceChangePlan,
    Ending,
    ReplacedItem,
    changeable_item,
    plan_audience_change,
)
from pknd.library.audience_changes.wording import (
    erased_records,
    folder_sentences,
    past_in_words,
    sentences,
    summary_of,
)
from pknd.library.contents.secret_check import check_secret
from pknd.library.deleting.annexes import signed_texts
from pknd.library.deleting.erasing import Deletion
from pknd.library.deleting.service import Deleting
from pknd.library.editing.copies import body_of, new_item_draft, stored, with_ids
from pknd.library.editing.filing import set_folders
from pknd.library.editing.item_service import ItemService
from pknd.library.links.targets import hrefs_of, named_item
from pknd.library.publishing.drafts import notes_on
from pknd.library.publishing.preconditions import replanning, same_heads
from pknd.library.publishing.publisher import Publisher, UnsignedVersion
from pknd.library.publishing.revisions import origin_of
from pknd.library.versions.shown_text import fetch_shown
from pknd.library.versions.successors import note_on_others, replaced_with
from pknd.social.circles.legacy.older_members import refusal_room
from pknd.social.trust.audiences import check_widening, readers_in_words, widens
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.reading import read_whole
from pknd.storage.store.records.lookup import StoredRecord, get, versions
from pknd.storage.store.records.states import state_of

_FETCH_SECONDS = 30.0
_SECRET_BYTES = 8 * 1024 * 1024
"""Larger files are not scanned for keys and passwords."""


class ItemReaders:
    def __init__(
        self, env: Environment, publisher: Publisher, items: ItemService, deleting: Deleting
    ) -> None:
        self._env = env
        self._publisher = publisher
        self._items = items
        self._deleting = deleting
        self._turn = asyncio.Lock()
        """Serializes changes, so that a double click does not change the audience twice."""

    async def change(self, ref: str, request: ReadersRequest) -> ReadersChanged:
        """Change an item's audience, and describe the consequences. A dry run only describes them."""
        async with self._turn:
            if request.circle is not None:
                return await self._change_folder(ref, request)
            return await replanning(partial(self._change_item, ref, request, set()))

    async def _change_item(self, ref: str, request: ReadersRequest, scopes: set[object]) -> ReadersChanged:
        store, people, now = self._env.store, self._publisher.people, self._env.now()
        plan, parsed = await self._planned(ref, request)
        _check_scope(plan, scopes)
        if plan.audience == plan.item.audience and plan.kind == plan.item.held.record.kind:
            said = (f"it is for {readers_in_words(people, plan.audience)} already, so nothing changes",)
            return ReadersChanged(said, await self._items.told(plan.item.held.record, (), unchanged=True))
        await store.read(lambda db: _check_refusals(db, [plan], people))
        lines = await store.read(lambda db: tuple(sentences(db, plan, people, now)))
        told = await store.read(lambda db: summary_of(db, self._env, [plan], people, lines))
        if request.dry_run:
            return told
        if not request.confirmed:
            await self._require_confirmation(plan)
        return replace(told, published=await self._published(plan, parsed))

    async def _change_folder(self, path: str, request: ReadersRequest) -> ReadersChanged:
        """Move a folder to another circle, item by item. Items that cannot move stay and are reported."""
        store, people, now = self._env.store, self._publisher.people, self._env.now()
        folder = await store.read(lambda db: find_folder(db, path, request, people))
        plans, moved, left, current = [], [], [], 0

        async def move(item: Cid, scopes: set[object]) -> Published:
            plan, parsed = await self._planned(cid_text(item), request, folder)
            _check_scope(plan, scopes)
            return await self._published(plan, parsed)

        @contextmanager
        def or_leave(item: Cid, title: str) -> Iterator[None]:
            try:
                yield
            except DomainError as error:
                if error.code in (ErrorCode.UNCONFIRMED, ErrorCode.NO_ROOM):
                    raise
                left.append(UnmovedItem(cid_text(item), title, error.message))

        for state in folder.items:
            if (copy := folder.copies.get(state.item)) and copy.obstacle(people):
                continue
            with or_leave(state.item, state.text_merge.title):
                plan, _ = await self._planned(cid_text(state.item), request, folder)
                if await asyncio.to_thread(self._is_copied, plan):
                    current += 1
                else:
                    plans.append(plan)
        await store.read(lambda db: _check_refusals(db, plans, people))
        lines = await store.read(lambda db: tuple(folder_sentences(db, folder, plans, current, people, now)))
        lines += tuple(f'"{one.title}" stays: {one.reason}' for one in left)
        told = await store.read(lambda db: summary_of(db, self._env, plans, people, lines))
        told = replace(told, pages=len(plans), updates=sum(one.base is not None for one in plans))
        lines = told.plan
        if not request.dry_run and plans:
            what = f"the folder {folder.path!r}"
            check_widening(people, what, folder.source, folder.target, confirmed=request.confirmed)
            settings = await store.read(
                lambda db: folder_settings(db, folder, {one.item.id for one in plans if not one.base})
            )
            lines += tuple(await set_folders(store, self._publisher, settings))
            for item in (plan.item for plan in plans):
                # Each move changes the links and attachments of the next.
                with or_leave(item.id, body_of(item.held).title):
                    moved.append(await replanning(partial(move, item.id, set())))
        return replace(told, plan=lines, moved=tuple(moved), left=tuple(left))

    def _is_copied(self, plan: AudienceChangePlan) -> bool:
        """Tell whether an earlier copy has got all that the plan would bring. Blocking."""
        files = {one.id: one.done.record.item_id for one in plan.attachments if one.done}
        lacking = [one.id for one in plan.attachments if not one.done]
        if plan.base is not None and self._env.store.read_now(
            lambda db: any(is_deleted_in(db, item, plan.audience) for item in lacking)
        ):
            raise DomainError(ErrorCode.CONFLICT, "an update would bring back a file that was deleted there")
        if (base := plan.base) is None or lacking:
            return False
        content = self._draft(plan, plan.item, files).content
        return self._env.store.read_now(lambda db: is_current(db, base, content, files.values()))

    async def _planned(
        self, ref: str, request: ReadersRequest, folder: CircleFolder | None = None
    ) -> tuple[AudienceChangePlan, ParsedContent]:
        """Plan one item's audience change, download the content to copy, and scan it for secrets."""
        store, people = self._env.store, self._publisher.people
        held, state = await store.read(
            lambda db: (found := changeable_item(db, ref, people), state_of(db, found.record.item_id))
        )
        await self._need(held)
        await fetch_shown(store, self._items.contents, cid_text(held.record.item_id), _FETCH_SECONDS)
        parsed = await asyncio.to_thread(stored, store, held, people)
        text = await asyncio.to_thread(without_comments, parsed.text or "", parsed.media_type)

        def work(db: sqlite3.Connection) -> AudienceChangePlan:
            same_heads(state)(db)
            plan = plan_audience_change(db, store.files, held, text, request, people, folder)
            return replace(plan, preconditions=tuple(preconditions_of(db, plan)))

        plan = await store.read(work)
        if widens(plan.item.audience, plan.audience, people):
            await asyncio.to_thread(_check_secret, text, plan.audience)
        for one in (plan.item, *plan.attachments):
            await self._need(one.held)
            if widens(one.audience, plan.audience, people) and (one is not plan.item or not text):
                await store.read(partial(self._check_file, item=body_of(one.held)))
        if plan.annexes is not None:
            signed = await store.read(
                lambda db: [one for text, _ in signed_texts(db, plan.item.id) for one in text]
            )
            for version in signed:
                if body_of(version).payload is not None:
                    await self._items.contents.bring(version, _FETCH_SECONDS)
            for annex in plan.annexes.carried:
                await self._need(annex)
        return plan, parsed

    async def _published(self, plan: AudienceChangePlan, parsed: ParsedContent) -> Published:
        record, notes = await self._apply(plan)
        if plan.base is not None:
            notes += await self._env.store.read(lambda db: note_on_others(db, self._env.store.files, record))
        return await self._items.told(record, lambda _: (*notes_on(parsed), *notes))

    async def _require_confirmation(self, plan: AudienceChangePlan) -> None:
        for one in (plan.item, *plan.attachments):
            title = repr(body_of(one.held).title)
            check_widening(self._publisher.people, title, one.audience, plan.audience, confirmed=False)
        if past := await self._env.store.read(lambda db: past_in_words(db, plan.retracted, self._env.now())):
            raise DomainError(ErrorCode.UNCONFIRMED, f"{past} would be deleted", NextStep(Step.CONFIRM))

    async def _apply(self, plan: AudienceChangePlan) -> tuple[Record, list[str]]:
        """Carry out a plan in one transaction. Return the new item's record and any warnings."""
        await self._fetch_past(plan)
        store, publisher, people = self._env.store, self._publisher, self._publisher.people
        erasing, retracting = self._deleting.erasing, self._deleting.retracting
        left = await store.read(lambda db: left_attachments(db, plan, people))
        records, new, kept = await retracting.withdrawal(left)
        notes, copies = [f"{one.title!r} {one.note}" for one in kept.values()], dict[Cid, Record]()

        def copy(one: ReplacedItem) -> Record:
            draft = self._draft(plan, one, new)
            notes.extend(f"{draft.parsed.title!r}: {note}" for note in self._items.note_on_place(draft))
            records.append(made := publisher.make_file(draft))
            return made.record

        def end(db: sqlite3.Connection) -> tuple[list[UnsignedVersion], list[Deletion]]:
            for check in plan.preconditions:
                check(db)  # An outdated plan may lack the records that are read here.
            notes.extend(note_on_former(db, people, plan))
            drafts = last_versions(db, self._env, people, plan, copies)
            return drafts, list(deletions(db, retracting, people, plan))

        for one in (*plan.attachments, plan.item):
            copies[one.id] = one.done.record if one.done else await asyncio.to_thread(copy, one)
            new[one.id] = copies[one.id].item_id
        drafts, deleted = await store.read(end)
        records += await publisher.sign(drafts)
        records += await erasing.records(deleted)
        await publisher.commit(records, *plan.preconditions)
        if deleted:
            await store.erase_traces()
        return copies[plan.item.id], notes

    def _draft(self, plan: AudienceChangePlan, one: ReplacedItem, new: Mapping[Cid, Cid]) -> UnsignedVersion:
        store, people = self._env.store, self._publisher.people
        draft = new_item_draft(store, one.held, plan.audience, people)
        if one is not plan.item:
            return replace(draft, is_attached=True).with_fields(handle=None)
        targets = {href: new.get(Cid(target), target) for href, target in plan.targets.items()}
        ids = {
            cid: Cid(to) for href, to in targets.items() if (cid := named_item(href)) and len(to) == len(cid)
        }
        parsed = replace(with_ids(draft.parsed, ids), kind=plan.kind)
        targets = {href: targets.get(href) or named_item(href) or NOWHERE for href in hrefs_of(parsed)}
        draft = replace(draft, parsed=parsed, targets=targets).with_fields(path=plan.path, rank=plan.rank)
        if one.outdated is not None:
            # It merges with what the new readers have written since.
            draft = replace(draft, item=one.outdated.record.id, replaces=(one.outdated.record.id,))
        if plan.base is not None:
            replaces = store.read_now(partial(replaced_with, bases=[plan.base.record.id]))
            draft = replace(draft, item=plan.base.record.item_id, replaces=replaces)
            draft = draft.with_fields(path=None, rank=None)
        draft, body = draft.with_fields(source=plan.source, copied=plan.source is not None), body_of(one.held)
        if (source := body.derived_from) is not None:
            origin = store.read_now(lambda db: get(db, source))
            # Only an own origin may be hidden from the new readers. Another's limits later changes too.
            if origin is None or origin.record.author != people.me or not widens(one.audience, plan.audience):
                draft = draft.with_fields(derived_from=source, links=origin_of(body))
        return draft.with_fields(was=(), handle=None) if one.ending is Ending.STAYS else draft

    def _check_file(self, db: sqlite3.Connection, item: Item) -> None:
        if item.payload is None or item.payload.size > _SECRET_BYTES:
            return
        data = read_whole(db, self._env.store.files, item.payload)
        if found := secret_copy(item.name or "", data):
            raise DomainError(
                ErrorCode.CONFIDENTIAL, f"{item.title!r} holds {found}", "share a text without that file"
            )

    async def _fetch_past(self, plan: AudienceChangePlan) -> None:
        """Download the old versions of the items that are about to be deleted."""
        # A private note will save their text.
        past = await self._env.store.read(
            lambda db: [one for cid in (*plan.retracted, *plan.erased) for one in versions(db, cid)]
        )
        deadline = self._env.monotonic() + _FETCH_SECONDS
        for one in past:
            payload, left = body_of(one).payload, deadline - self._env.monotonic()
            if one.shown and payload is not None and is_text(payload) and left > 0:
                await self._items.contents.bring(one, left)

    async def _need(self, held: StoredRecord) -> None:
        if body_of(held).payload is not None:
            await self._items.contents.need(held, _FETCH_SECONDS)


def _check_scope(plan: AudienceChangePlan, scopes: set[object]) -> None:
    """Refuse a further plan that shares or deletes other things than the first, which has the user's yes."""
    scopes.add(frozenset((one.id, one.ending) for one in (plan.item, *plan.attachments)))
    if len(scopes) > 1:
        problem = "it has just got other writers or files, so its readers were not changed"
        raise DomainError(ErrorCode.CONFLICT, problem, "look at it, and try again")


def _check_refusals(db: sqlite3.Connection, plans: Sequence[AudienceChangePlan], people: PeopleView) -> None:
    """Raise DomainError if a move erases too many of other people's records.

    After too many erasures, members with a pkn older than 0.4 could no longer sync.
    """
    others = [one for one in erased_records(db, plans) if one.author != people.me]
    room = refusal_room(db, people, others[0].audience or PUBLIC) if others else None
    if room is not None and len(others) > room:
        raise DomainError(
            ErrorCode.TOO_MANY,
            "after erasing so much, members with a pkn older than 0.4 could not sync",
            "have them update first, or share a copy",
        )


def _check_secret(text: str, audience: str) -> None:
    try:
        check_secret(None, text, audience)
    except DomainError as error:
        raise DomainError(error.code, error.message, "take it out of the text first") from None
