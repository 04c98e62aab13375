"""Service that selects items, and acts on them by one plan."""

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import aclosing
from dataclasses import replace
from functools import partial
from hashlib import blake2b
from pathlib import Path

from pkn_protocol.amounts import count
from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.filters import Filters
from pkn_protocol.control.readers import RestoreRequest
from pkn_protocol.control.selections import (
    RenameTagRequest,
    RestoreSelectionRequest,
    SelectedItem,
    SelectionChanged,
    SelectionRequest,
)
from pkn_protocol.control.work import DeletionMode, Progress, RetractRequest, RetractSummary
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import cid_text
from pknd.base.errors import DomainError
from pknd.followed_folders.readers.service import FolderReaders
from pknd.formats.capture.fields.tags import clean_tag
from pknd.items.editing.filing import CLOCK_AHEAD_REASON, reason_not_movable, save_folder_settings
from pknd.items.publishing.consent import current_consent
from pknd.items.reading.filters import resolve_filters
from pknd.items.reading.folders import TrashPlan
from pknd.items.references import find_item, find_record, is_in_trash
from pknd.items.sources.renamed_tags import draft_renaming
from pknd.items.versions.editors import is_own
from pknd.items.wiring import ItemServices
from pknd.selections.acts import Act, FolderAct, ReadersAct, RenameAct, RestoreAct, TagAct, explain_refusal
from pknd.selections.trashed import find_trashed, plan_emptying
from pknd.storage.environment import Environment
from pknd.storage.store.records.folders.typed_titles import with_folder_titles
from pknd.storage.store.records.items.audience_changes import current_item_id
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import ItemFilter, StoredRecord, list_item_rows, list_items
from pknd.storage.store.sources.canonical_paths import canonical_path

_MAX_ITEMS = 100_000
"""The most items that a filter may select, since their plans are kept in memory."""


class Selections:
    """Service that moves, shares, tags, deletes or restores many items."""

    def __init__(self, env: Environment, items: ItemServices, folder_readers: FolderReaders) -> None:
        self._env = env
        self._items = items
        self._folder_readers = folder_readers

    async def change(self, request: SelectionRequest) -> AsyncGenerator[Progress | SelectionChanged]:
        """Plan an act, and carry it out unless this is a dry run. Yield progress, and the result last."""
        act = self._choose_act(request)
        states = await self._select(request.items, request.conditions)
        async with aclosing(self._run(act, states, request)) as steps:
            async for step in steps:
                yield step

    async def restore(self, request: RestoreSelectionRequest) -> AsyncGenerator[Progress | SelectionChanged]:
        """Bring a selection back from the trash, as `change` carries out an act."""
        store = self._env.store
        _check_filters(request.items, request.conditions)
        paths = await asyncio.to_thread(lambda: [canonical_path(Path(path)) for path in request.paths])
        find = partial(
            find_trashed,
            people=self._items.publisher.people,
            request=request,
            paths=paths,
            now=self._env.now(),
        )
        states = await self._read_states(find)
        act = RestoreAct(
            store, self._items, RestoreRequest(confirmed=request.confirmed, private=request.private)
        )
        options = SelectionRequest(request.items, dry_run=request.dry_run, shown=request.shown)
        async with aclosing(self._run(act, states, options)) as steps:
            async for step in steps:
                yield step

    async def rename_tag(self, request: RenameTagRequest) -> AsyncGenerator[Progress | SelectionChanged]:
        """Rename a tag wherever the user may, as `change` carries out an act."""
        store = self._env.store
        old, new = clean_tag(request.old), clean_tag(request.new)
        having_old = ItemFilter(tags=(old,), one_per_item=True, now=self._env.now())
        states = await self._read_states(partial(list_items, item_filter=having_old, limit=_MAX_ITEMS + 1))
        having_new = await store.read(
            partial(list_items, item_filter=replace(having_old, tags=(new,)), limit=1)
        )
        act = RenameAct(self._items, old, new, is_merge=bool(having_new) and old.casefold() != new.casefold())
        options = SelectionRequest(dry_run=request.dry_run, shown=request.shown)
        async with aclosing(self._run(act, states[::-1], options)) as steps:
            async for step in steps:
                # A tag that no item of hers has may be a typing error. The same name twice ends a renaming.
                is_done = isinstance(step, SelectionChanged) and (step.changed or old == new)
                if is_done and not request.dry_run:
                    await self._save_renaming(old, new)
                yield step

    async def _save_renaming(self, old: str, new: str) -> None:
        if await save_folder_settings(self._env.store, self._items.publisher, draft_renaming(old, new)):
            raise DomainError(ErrorCode.CONFLICT, f"the renaming was not saved: {CLOCK_AHEAD_REASON}")

    async def _run(
        self, act: Act, states: Sequence[ItemState], request: SelectionRequest
    ) -> AsyncGenerator[Progress | SelectionChanged]:
        async with aclosing(act.prepare(states)) as preparing:
            async for progress in preparing:
                yield progress
        to_change = []
        refused = []
        for done_count, state in enumerate(states):
            yield Progress(done_count, len(states), "planning")
            try:
                if state.is_trashed and not act.takes_trashed:
                    raise DomainError(ErrorCode.CONFLICT, "it is in the trash")
                if await act.plan(state):
                    to_change.append(state)
            except DomainError as error:
                refused.append(explain_refusal(state, error))
        plan = await act.describe(to_change) if to_change else SelectionChanged()
        facts = (sorted(state.item for state in to_change), plan.erases, plan.new_readers)
        token = blake2b(repr(facts).encode(), digest_size=8).hexdigest()
        failed = [*refused] if request.items else []
        if to_change and not request.dry_run:
            if request.shown not in (None, token):
                problem = "the selection has changed since the plan, so nothing was changed"
                raise DomainError(ErrorCode.CONFLICT, problem, "try again")
            async with aclosing(act.apply(to_change)) as steps:
                async for step in steps:
                    if isinstance(step, UnmovedItem):
                        failed.append(step)
                    else:
                        yield step
        failed_ids = {item.id for item in failed}
        yield replace(
            plan,
            changed=tuple(
                SelectedItem(cid_text(act.new_ids.get(state.item, state.item)), state.text_merge.title)
                for state in to_change
                if cid_text(state.item) not in failed_ids
            ),
            unchanged=len(states) - len(to_change) - len(refused),
            staying=() if request.items else tuple(refused),
            failed=tuple(failed),
            shown=token,
            warnings=current_consent().take_warnings(),
        )

    async def retract(self, request: RetractRequest) -> AsyncGenerator[Progress | RetractSummary]:
        """Delete what a request selects. A filter leaves out what is not the user's to delete."""
        people = self._items.publisher.people
        warnings: tuple[str, ...] = ()
        if request.conditions:
            states = await self._select((), request.conditions)
            ids = tuple(
                cid_text(state.item)
                for state in states
                if (is_own(state, people.me) or (request.mode is DeletionMode.TRASH and state.circle))
                and not reason_not_movable(state, people)
            )
            if others_count := len(states) - len(ids):
                warnings = (
                    f"the filter also matches {count(others_count, 'item')} of others, left as before",
                )
            request = replace(request, items=ids, conditions=())
        elif request.from_trash:
            ids, warnings = await self._env.store.read(
                partial(plan_emptying, people=people, named=set(request.items))
            )
            request = replace(request, items=ids, paths=(), last_import=False)
        elif request.folder is not None:
            plan = await self._items.collections.folders.plan_trash(request.circle, request.folder)
            warnings = tuple(f"{item.title!r} stays: {item.reason}" for item in plan.staying)
            ids = tuple(cid_text(state.item) for state in plan.to_trash)
            is_alone = not (request.items or request.paths or request.last_import)
            request = replace(request, items=(*request.items, *ids), folder=None, circle=None)
            if ids and is_alone and not request.dry_run:
                async with aclosing(self._trash_folder(plan, request, warnings)) as folder_steps:
                    async for folder_step in folder_steps:
                        yield folder_step
                return
        elif request.skips_deleted:
            refs = await self._env.store.read(lambda db: tuple(filter(partial(_is_live, db), request.items)))
            if deleted_count := len(request.items) - len(refs):
                warnings = (f"deleted already: {count(deleted_count, 'item')}",)
            request = replace(request, items=refs)
        if not (request.items or request.paths or request.last_import or request.words is not None):
            yield RetractSummary((), len(people.trusted), request.dry_run, warnings=warnings)
            return
        async with aclosing(self._items.service.retract_all(request)) as steps:
            async for step in steps:
                yield step if isinstance(step, Progress) else replace(step, warnings=step.warnings + warnings)

    async def _trash_folder(
        self, plan: TrashPlan, request: RetractRequest, warnings: tuple[str, ...]
    ) -> AsyncGenerator[Progress | RetractSummary]:
        """Trash a folder as one, so that the Trash lists and restores it as one."""
        *_, summary = [step async for step in self._items.service.retract_all(replace(request, dry_run=True))]
        if not isinstance(summary, RetractSummary):
            raise RuntimeError("the plan had no summary")
        failed: dict[str, str] = {}
        async with aclosing(self._items.trasher.trash_folder(plan)) as steps:
            async for step in steps:
                if isinstance(step, Progress):
                    yield step
                else:
                    failed[step.id] = f"{step.title!r} stays: {step.reason}"
        trashed = tuple(item for item in summary.items if item.id not in failed)
        yield replace(summary, items=trashed, dry_run=False, warnings=(*warnings, *failed.values()))

    def _choose_act(self, request: SelectionRequest) -> Act:
        changes_tags = bool(request.add or request.remove or request.clear)
        if changes_tags == (request.folder is not None or request.audience is not None):
            raise DomainError(ErrorCode.BAD_REQUEST, "give either tags, or a folder or readers")
        if request.audience is not None:
            return ReadersAct(self._env.store, self._items, self._folder_readers, request)
        if request.folder is not None:
            return FolderAct(self._env.store, self._items, request.folder)
        return TagAct(self._items, request)

    async def _select(self, refs: Sequence[str], conditions: Sequence[str]) -> list[ItemState]:
        """Find the named items, or those that filters select, the oldest first."""
        _check_filters(refs, conditions)

        def find(db: sqlite3.Connection) -> list[StoredRecord]:
            if not conditions:
                return [find_item(db, ref) for ref in refs]
            filters = Filters(conditions=tuple(conditions))
            item_filter = resolve_filters(db, self._items.publisher.people, filters, self._env.now(), {})
            # Pictures and attachments go with their notes.
            item_filter = replace(item_filter, attachments=False, in_transit=False, one_per_item=True)
            found = list_items(db, item_filter, limit=_MAX_ITEMS + 1)[::-1]
            listing_filter = with_folder_titles(db, item_filter)
            if listing_filter is item_filter or len(found) > _MAX_ITEMS:
                return found
            # A title adds nothing to an act, but after a minus it spares what a list leaves out.
            listed = {row.item for row in list_item_rows(db, listing_filter)}
            return [stored for stored in found if stored.record.item_id in listed]

        return await self._read_states(find)

    async def _read_states(
        self, find: Callable[[sqlite3.Connection], Sequence[StoredRecord]]
    ) -> list[ItemState]:
        def read(db: sqlite3.Connection) -> list[ItemState]:
            versions = find(db)
            if len(versions) > _MAX_ITEMS:
                problem = f"an act takes at most {_MAX_ITEMS:,} items"
                raise DomainError(ErrorCode.TOO_MANY, problem, "select them in parts")
            ids = dict.fromkeys(current_item_id(db, version.record.item_id) for version in versions)
            return [state_of(db, item) for item in ids]

        return await asyncio.to_thread(self._env.store.read_blocking, read)


def _check_filters(refs: Sequence[str], conditions: Sequence[str]) -> None:
    if refs and conditions:
        raise DomainError(ErrorCode.BAD_REQUEST, "give either items or filters")
    if not all(map(str.strip, conditions)):
        # A script's unset variable must not select everything.
        raise DomainError(ErrorCode.BAD_REQUEST, "a filter is empty, so nothing was changed")


def _is_live(db: sqlite3.Connection, ref: str) -> bool:
    try:
        return not is_in_trash(db, find_record(db, ref))
    except DomainError as error:
        if error.code != ErrorCode.RETRACTED:
            raise
        return False
