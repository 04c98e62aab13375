"""Service behind the control API's routes to merge, excerpt and compare versions."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from pkn_protocol.control.comments import Comment
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest, Published
from pkn_protocol.control.pages import Changes, CutRequest, Merged, MergeRequest
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Item
from pkn_protocol.records.paths import TOP
from pkn_protocol.text.ancestry import MergedVersions, run_merge
from pkn_protocol.text.cuttings import has_lines, with_left_out
from pkn_protocol.text.differences import unified_diff
from pknd.base.errors import DomainError
from pknd.library.contents.hidden_comments import with_earlier_comments
from pknd.library.contents.secret_check import check_secret
from pknd.library.editing.accepting import Accepting
from pknd.library.editing.cut import capture_cutting, cutting_draft
from pknd.library.editing.item_service import ItemService
from pknd.library.editing.merge import Merging, discarded_by, merged_draft, plan_merge
from pknd.library.editing.restating import restated
from pknd.library.publishing.drafts import notes_on
from pknd.library.publishing.preconditions import goes_on
from pknd.library.publishing.publisher import Publisher, UnsignedVersion
from pknd.library.publishing.stated_circles import with_circle
from pknd.library.references import (
    exact_ref,
    find_item,
    find_record,
    find_version,
    find_with_state,
    version_before,
)
from pknd.library.versions.editors import check_may_edit
from pknd.library.versions.history import version_of
from pknd.library.versions.item_text import held_versions
from pknd.library.versions.texts import MissingText, VersionTexts, check_marks, compared, known_text
from pknd.social.trust.audiences import find_audience
from pknd.social.trust.view import CurrentView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.records.audience_changes import present_id
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.version_list import number_of


class Editing:
    """Service that merges, excerpts and compares versions, and decides on suggestions."""

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: CurrentView,
        publisher: Publisher,
        items: ItemService,
    ) -> None:
        self._env = env
        self._publisher = publisher
        self._items = items
        self._people = people
        self._config = config
        self.accepting = Accepting(env, publisher, items)

    async def decline(self, ref: str) -> Comment:
        return await self.accepting.decline(ref)

    async def merge(self, ref: str, request: MergeRequest, *, timeout_s: float) -> Merged:
        """Merge versions of an item, or accept a suggestion. If they conflict, write nothing."""
        me, store = self._env.keys.author, self._env.store
        kept, discarded = await store.read(lambda db: discarded_by(db, store.files, ref, request, me))
        if discarded:
            published = await self.discard(ref, discarded)
            return Merged(published.item, (*kept, *discarded), published=published)
        named = await store.read(
            lambda db: {one: find_record(db, one).record for one in (ref, *request.others)}
        )
        comments = [one for one, record in named.items() if record.kind == "comment"]
        # A suggestion outlasts a change of readers.
        if len({named[one].id for one in comments}) == 1 and await store.read(
            lambda db: present_id(db, named[comments[0]].item_id) == present_id(db, named[ref].item_id)
        ):
            rest = replace(request, others=tuple(one for one in request.others if one not in comments))
            return await self.accepting.accept(comments[0], rest, timeout_s=timeout_s)
        merging, texts, merged = await self._planned(ref, request.others, timeout_s)
        item = cid_text(merging.held.record.item_id)
        text = request.text
        if text is None:
            for one in merging.others:
                await _add_left_out(texts, one, merging.cut_from(one))
            found = await self._merged(merging, texts)
            if found.merged.conflicts:
                return Merged(item, merged, found.merged.conflicts, found.merged.text, found.is_based)
            text = found.merged.text
        else:
            await asyncio.to_thread(check_secret, None, text, merging.audience)
            check_marks(text, [texts.known.get(one.record.id) or "" for one in merging.versions])
        shared = text
        written = await store.read(lambda db: with_earlier_comments(db, store.files, merging.own, shared, me))
        draft, notes = await store.read(
            lambda db: merged_draft(db, merging, written, request.title, texts.known.get)
        )
        [made] = await self._publisher.publish([draft])
        return Merged(
            item,
            merged,
            published=await self._items.told(made.record, lambda _: (*notes_on(draft.parsed), *notes)),
        )

    async def discard(self, ref: str, others: Sequence[str]) -> Published:
        """Discard an item's conflicting versions `others`, by republishing its current text."""
        store, view = self._env.store, self._people.view

        def plan(db: sqlite3.Connection) -> UnsignedVersion | tuple[StoredRecord, EditRequest]:
            state = state_of(db, find_item(db, ref).record.item_id)
            check_may_edit(state, view)
            named = [find_item(db, one).record.id for one in others]
            if not set(named) <= set(state.text_merge.unmerged):
                step = NextStep(Step.SHOW_HISTORY, {"item": cid_text(state.item)})
                raise DomainError(ErrorCode.CONFLICT, "there is no such version beside the current one", step)
            if (draft := restated(db, store.files, state, view.me, named)) is not None:
                return draft
            if len(state.text_merge.merged) > 1:
                raise DomainError(
                    ErrorCode.TOO_LARGE, "its versions are too different", "restore one of them"
                )
            kept, *gone = held_versions(db, (*state.text_merge.merged, *named))
            # An edit of several files starts from the newest. A restore discards all files beside one.
            is_newest = all(one.record.time < kept.record.time for one in gone)
            shown = tuple(cid_text(one.record.id) for one in (kept, *gone)) if is_newest else ()
            return kept, EditRequest(restore=True, shown=shown)

        planned = await store.read(plan)
        if not isinstance(planned, UnsignedVersion):
            return await self._items.edit(exact_ref(planned[0].record), planned[1])
        [made] = await self._publisher.publish([planned])
        return await self._items.told(made.record, ())

    async def cut(self, ref: str, request: CutRequest) -> Published:
        """Publish an excerpt of an item as the user's own item, with a link to its origin."""
        store, default = self._env.store, self._config.config.default_audience
        held, state = await store.read(lambda db: find_with_state(db, ref))
        if request.audience is not None:
            request = replace(request, audience=find_audience(self._people.view, request.audience))
        parsed = await asyncio.to_thread(capture_cutting, held, request)
        parsed = with_circle(parsed, self._people.view, request.audience)
        draft, notes = await asyncio.to_thread(
            cutting_draft, held, state, parsed, request, people=self._people.view, default=default
        )
        await asyncio.to_thread(check_secret, request.path, request.text, draft.audience)
        [made] = await self._publisher.publish(
            [replace(draft, preconditions=(goes_on(state, held.record.id),))]
        )
        return await self._items.told(made.record, lambda _: (*notes_on(parsed), *notes))

    async def changes(self, ref: str, before: str | None, after: str | None, *, timeout_s: float) -> Changes:
        """Compare two versions of an item. By default, compare the current one with the one before."""

        def find(db: sqlite3.Connection) -> tuple[StoredRecord, StoredRecord, dict[Cid, int], ItemState]:
            held = find_item(db, ref)
            new = held if after is None else find_version(db, held, after)
            old = version_before(db, new) if before is None else find_version(db, held, before)
            numbers = {one.record.id: number_of(db, one.record) for one in (old, new)}
            return old, new, numbers, state_of(db, held.record.item_id)

        old, new, numbers, state = await self._env.store.read(find)
        texts = VersionTexts(self._env, self._items.contents, timeout_s)
        one, other = await texts.need(old), await texts.need(new)
        shapes = [version_of(held, numbers[held.record.id], state, self._people.view) for held in (old, new)]
        names = tuple(f"version {shape.number}" for shape in shapes)
        diff = await compared(partial(unified_diff, one, other, (names[0], names[1])))
        tags = [held.record.body.tags if isinstance(held.record.body, Item) else () for held in (old, new)]
        paths = [held.record.body.path if isinstance(held.record.body, Item) else None for held in (old, new)]
        return Changes(
            cid_text(old.record.item_id),
            shapes[0],
            shapes[1],
            diff,
            tuple(tag for tag in tags[1] if tag not in tags[0]),
            tuple(tag for tag in tags[0] if tag not in tags[1]),
            moved_to=paths[1] if (paths[0] or TOP) != paths[1] else None,
        )

    async def _planned(
        self, ref: str, others: tuple[str, ...], timeout_s: float
    ) -> tuple[Merging, VersionTexts, tuple[str, ...]]:
        """Plan to merge `others` into the item `ref`. Return the plan, version texts and references."""
        merging = await self._env.store.read(lambda db: plan_merge(db, ref, others, self._people.view))
        texts = VersionTexts(self._env, self._items.contents, timeout_s)
        for one in merging.versions:
            await texts.need(one)
        _check_new(merging, texts)
        merged = tuple(exact_ref(one.record) for one in merging.versions)
        return merging, texts, merged

    async def _merged(self, merging: Merging, texts: VersionTexts) -> MergedVersions:
        view = self._people.view

        def name(cid: Cid) -> str:
            held = next(one for one in merging.versions if one.record.id == cid)
            number = merging.numbers.get(cid)
            author = "you" if held.record.author == view.me else view.name(held.record.author)[0]
            plain = " ".join("".join(char for char in author if char.isprintable()).split())
            return f"{'cutting' if number is None else f'version {number}'} by {plain}"

        work = partial(run_merge, merging.plan, known_text(texts.known), name)
        while True:
            try:
                return await compared(work)
            except MissingText as missing:
                await texts.look_for(missing.cid)


def _check_new(merging: Merging, texts: VersionTexts) -> None:
    """Refuse a merge that would add no new line to the item."""
    if not merging.others or len(merging.own) > 1:
        return
    whole = texts.known[merging.own[0].record.id] or ""
    if all(has_lines(whole, texts.known[one.record.id] or "") for one in merging.others):
        raise DomainError(ErrorCode.CONFLICT, "there is nothing to merge: it has all of it already")


async def _add_left_out(texts: VersionTexts, cutting: StoredRecord, origin: Cid | None) -> None:
    """Replace an edited excerpt's entry in `texts` by the whole source text, with the excerpt's edits in it.

    `cutting` is the excerpt, and `origin` is the id of the version that it was taken from.
    """
    # Otherwise a merge would take the lines outside the excerpt as deleted.
    if origin is not None:
        await texts.look_for(origin)
        whole, part = texts.known[origin], texts.known[cutting.record.id]
        if whole is not None and part is not None:
            texts.known[cutting.record.id] = await compared(partial(with_left_out, whole, part))
