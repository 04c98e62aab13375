"""Service that gives the user's own items in a folder other readers, by one plan."""

import asyncio
import sqlite3
from collections import Counter
from collections.abc import AsyncGenerator, Callable, Container, Iterable, Iterator, Mapping, Sequence
from contextlib import aclosing, nullcontext
from dataclasses import replace
from functools import partial
from hashlib import blake2b
from pathlib import Path
from posixpath import commonpath
from typing import NamedTuple

from pkn_protocol.amounts import count
from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.readers import FolderReadersChanged, FolderReadersRequest, ReadersRequest
from pkn_protocol.control.steps import NextStep, NoticeCode, Step
from pkn_protocol.control.work import Progress
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.paths import TOP
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.followed_folders.readers.contents import (
    FolderContents,
    FolderItem,
    describe_item,
    find_contents,
    is_movable,
)
from pknd.followed_folders.readers.widening import (
    WideningCheck,
    explain_decision,
    find_import_roots,
    list_files_outside,
    was_narrowed_by_hand,
)
from pknd.followed_folders.service import FollowedFolderService
from pknd.formats.capture.files.reading import format_path
from pknd.importing.held_back.item_limits import ATTACHMENT_LIMIT, limit_of, put_limit
from pknd.importing.import_files import Importer
from pknd.items.audience_changes.service import AudienceChanger
from pknd.items.audience_changes.wording import describe_history, describe_shared_tags
from pknd.items.deleting.plans import has_other_authors
from pknd.items.publishing.consent import check_readers_are_agreed, current_consent
from pknd.items.sources.folder_choices import FolderChoice, remember_choice
from pknd.social.circles.members.read_only import check_writer
from pknd.social.trust.audiences import (
    check_widening,
    describe_audience,
    find_audience,
    loses_readers,
    widens_audience,
)
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.own_sets import ensure_set_stored
from pknd.storage.environment import Environment
from pknd.storage.store.records.items.audience_changes import current_item_id
from pknd.storage.store.records.items.links import linked_ids
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.settings import ITEM_LIMIT, MOVED_WITH_FOLDER


@value_class
class _FolderPlan:
    """What a change of a folder's readers does."""

    contents: FolderContents
    audience: str
    to_change: Sequence[FolderItem]
    """The items that get the new readers by themselves. Attachments come along with their notes."""
    staying: Mapping[Cid, UnmovedItem]
    """The items that keep their readers, with the attachments outside the folder that must not come along."""


class Widening(NamedTuple):
    """The verdict on giving some items of a folder more readers."""

    reasons: Mapping[Cid, str] = {}
    """Why an item or attachment keeps its readers."""
    allowed: Container[Cid] = ()
    depth: int = 0

    def remember(self, db: sqlite3.Connection, items: Iterable[Cid]) -> None:
        """Keep the verdict for items that are about to change.

        After an interruption, the changed items would make the others look like exceptions in their folder.
        """
        for item in items:
            if item in self.allowed:
                MOVED_WITH_FOLDER.of(item).put(db, self.depth)


class FolderReaders:
    """Service that changes who can read a folder. More readers get only what a fresh import would share."""

    def __init__(
        self, env: Environment, importer: Importer, changer: AudienceChanger, folders: FollowedFolderService
    ) -> None:
        self._env = env
        self._importer = importer
        self._changer = changer
        self._folders = folders

    async def change(self, request: FolderReadersRequest) -> AsyncGenerator[Progress | FolderReadersChanged]:
        """Plan the change, and carry it out unless this is a dry run. Yield progress, and the result last."""
        async with nullcontext() if request.dry_run else self._importer.write_lock:
            async with aclosing(self._plan(request)) as planning:
                while isinstance(plan := await anext(planning), Progress):
                    yield plan
            history = await self._env.store.read(partial(self._describe_history, plan=plan))
            result = self._summarise(plan, history)
            asides = await self._describe_asides(plan)
            tags = await self._read(partial(self._describe_tags, plan=plan))
            result = replace(result, plan=(*result.plan, *tags, *asides))
            if not request.dry_run:
                self._check_consent(request, plan, result, history)
                async with aclosing(self._apply(plan)) as steps:
                    while isinstance(failed := await anext(steps), Progress):
                        yield failed
                titles = tuple(item.title for item in plan.to_change if item.id not in failed)
                result = replace(
                    result,
                    titles=titles,
                    failed=tuple(failed.values()),
                    warnings=(*current_consent().take_warnings(), *(() if request.shown else asides)),
                )
        yield result

    async def check_widening(
        self, states: Sequence[ItemState], audience: str
    ) -> AsyncGenerator[Progress | Widening]:
        """Judge items as a move of the innermost folder that holds them all would. The verdict comes last."""
        people = self._importer.people
        widened = [state for state in states if widens_audience(state.audience or PUBLIC, audience, people)]
        own = [state for state in widened if is_movable(state, people.me)]
        reasons = {
            state.item: "a filter shares only your own notes and files outside of teams" for state in widened
        }
        if not own:
            yield Widening(reasons)
            return
        request = FolderReadersRequest(audience, commonpath([state.path or TOP for state in own]))
        async with aclosing(self._plan(request)) as planning:
            while isinstance(plan := await anext(planning), Progress):
                yield plan
        allowed = reasons.keys() & {item.id for item in plan.to_change}
        reasons = {item: reason for item, reason in reasons.items() if item not in allowed}
        reasons |= {item: unmoved.reason for item, unmoved in plan.staying.items()}
        yield Widening(reasons, allowed, plan.contents.depth)

    async def _plan(self, request: FolderReadersRequest) -> AsyncGenerator[Progress | _FolderPlan]:
        people = self._importer.people
        audience = find_audience(people, request.audience)
        check_writer(people, audience)
        contents = await self._read(lambda db: find_contents(db, people.me, request.folder, request.path))
        items = [item for item in contents.items if item.audience != audience]
        widened = [item for item in items if widens_audience(item.audience, audience, people)]
        reasons = await self._read(partial(self._check_items, contents=contents, audience=audience))
        staying = {item.id: _unmoved(item, reasons[item.id]) for item in items if item.id in reasons}
        if files := {item.source: item for item in widened if item.source and not item.is_from_export}:
            async with aclosing(self._check_files(contents, audience, files, staying)) as steps:
                async for progress in steps:
                    yield progress
        if not current_consent().covers_all:
            unread = [item for item in widened if item.id not in staying and item.source not in files]
            staying |= await asyncio.to_thread(self._check_stored_contents, unread)
        to_change = await self._read(lambda db: _separate_attachments(db, items, widened, staying))
        held_back = {item.id for item in widened if item.id in staying}
        contents = replace(contents, disk_folders=_list_changing_folders(contents, held_back))
        yield _FolderPlan(contents, audience, to_change, staying)

    async def _read[T](self, work: Callable[[sqlite3.Connection], T]) -> T:
        return await asyncio.to_thread(self._env.store.read_blocking, work)

    def _check_items(self, db: sqlite3.Connection, contents: FolderContents, audience: str) -> dict[Cid, str]:
        people = self._importer.people
        check = WideningCheck(db, people, contents, audience)
        reasons = {}
        for item in contents.items:
            reason = (
                check.find_reason_to_stay(item) if widens_audience(item.audience, audience, people) else None
            )
            loses = loses_readers(item.audience, audience, people)
            if loses and has_other_authors(db, people, state_of(db, item.id)):
                reason = "others have written in it; delete it or move it by itself"
            if reason is not None:
                reasons[item.id] = reason
        return reasons

    def _check_stored_contents(self, items: Sequence[FolderItem]) -> dict[Cid, UnmovedItem]:
        """Find the items without a file that hold a secret or hidden content. Blocking."""
        staying = {}
        for item in items:
            version = self._env.store.read_blocking(partial(current_version, item=item.id))
            if version is not None and (reason := self._changer.find_reason_to_ask(version)):
                staying[item.id] = _unmoved(item, reason)
        return staying

    async def _check_files(
        self,
        contents: FolderContents,
        audience: str,
        files: Mapping[Path, FolderItem],
        staying: dict[Cid, UnmovedItem],
    ) -> AsyncGenerator[Progress]:
        """Run the import's decision on the items' files, and add those that it holds back to `staying`."""
        store = self._env.store
        roots = await self._read(lambda db: find_import_roots(db, files))
        outside = await store.read(lambda db: list_files_outside(db, roots, contents))
        unmoved_paths = {path for path, item in files.items() if item.id in staying}
        unmoved_paths.update(path for path, (_, is_attached) in outside.items() if not is_attached)
        async with aclosing(self._importer.decide_widening(roots, audience, unmoved_paths)) as steps:
            while isinstance(result := await anext(steps), Progress):
                yield result
        decisions = {decision.path: decision for decision in result}
        for path, item in files.items():
            reason = explain_decision(path, decisions, audience)
            # The file's present reason says more than an earlier one.
            if reason is not None and not (
                item.id in staying and NoticeCode.READERS_AS_BEFORE.matches(reason)
            ):
                staying[item.id] = _unmoved(item, reason)

        def check_attachments(db: sqlite3.Connection) -> dict[Cid, UnmovedItem]:
            attachments = {}
            for path, (item_id, is_attached) in outside.items():
                if is_attached:
                    item = describe_item(db, state_of(db, item_id))
                    reason = explain_decision(path, decisions, audience)
                    if reason is not None or was_narrowed_by_hand(db, item):
                        attachments[item_id] = _unmoved(item, reason or "")
            return attachments

        staying.update(await store.read(check_attachments))

    async def _describe_asides(self, plan: _FolderPlan) -> tuple[str, ...]:
        people = self._importer.people
        ids = [
            item.id
            for item in plan.contents.items
            if item.id not in plan.staying and widens_audience(item.audience, plan.audience, people)
        ]
        versions = await self._read(lambda db: [current_version(db, item) for item in ids])
        return await self._changer.describe_asides([*filter(None, versions)])

    def _describe_tags(self, db: sqlite3.Connection, plan: _FolderPlan) -> list[str]:
        people = self._importer.people
        items = (item for item in plan.contents.items if item.id not in plan.staying)
        ids = [item.id for item in items if widens_audience(item.audience, plan.audience, people)]
        return list(describe_shared_tags(db, ids, people))

    def _describe_history(self, db: sqlite3.Connection, plan: _FolderPlan) -> str:
        people = self._importer.people
        ids = (item.id for item in plan.to_change if loses_readers(item.audience, plan.audience, people))
        return describe_history(db, ids, self._env.now())

    def _summarise(self, plan: _FolderPlan, history: str) -> FolderReadersChanged:
        changing = sorted(item.id for item in plan.to_change)
        facts = (plan.audience, changing, sorted(plan.staying), plan.contents.disk_folders)
        token = blake2b(repr(facts).encode(), digest_size=8)
        return FolderReadersChanged(
            tuple(self._describe(plan, history)),
            tuple(item.title for item in plan.to_change),
            tuple(plan.staying[item.id] for item in plan.contents.items if item.id in plan.staying),
            folders=tuple(map(format_path, plan.contents.disk_folders)),
            shown=token.hexdigest(),
        )

    def _describe(self, plan: _FolderPlan, history: str) -> Iterator[str]:
        people = self._importer.people
        readers = describe_audience(people, plan.audience)
        counts = Counter(item.audience for item in plan.to_change)
        for old, number in counts.most_common():
            yield f"{count(number, 'item')} for {describe_audience(people, old)} will be for {readers}"
        if not counts:
            yield "no item gets other readers"
        if any(widens_audience(old, plan.audience, people) for old in counts):
            yield "the new readers also get the notes' pictures and attachments, and see the folders' names"
        if counts and plan.audience == PUBLIC:
            yield "strangers who use pkn can read public items and keep a copy"
        if any(loses_readers(old, plan.audience, people) for old in counts):
            yield "the former readers' computers delete their copies when they hear of it"
        if history:
            yield f"{history} will be deleted for the readers; you keep the texts in private notes"
        for folder in plan.contents.disk_folders:
            yield f"later files of {format_path(folder)} will be for {readers}"

    def _check_consent(
        self, request: FolderReadersRequest, plan: _FolderPlan, result: FolderReadersChanged, history: str
    ) -> None:
        if request.shown not in (None, result.shown):
            raise DomainError(
                ErrorCode.CONFLICT,
                "the folder has changed since the plan, so nothing was changed",
                "try again",
            )
        if request.confirmed:
            return
        # Even an empty folder would give its later files the new readers.
        for old in {item.audience for item in plan.contents.items} or {PRIVATE}:
            check_widening(self._importer.people, "the folder", old, plan.audience, confirmed=False)
        if history:
            raise DomainError(ErrorCode.UNCONFIRMED, f"{history} would be deleted", NextStep(Step.CONFIRM))

    async def _apply(self, plan: _FolderPlan) -> AsyncGenerator[Progress | dict[Cid, UnmovedItem]]:
        """Change the items one by one. Yield progress, and last the items that could not be changed."""
        store = self._env.store
        people = self._importer.people
        if plan.audience != PRIVATE:
            check_readers_are_agreed()
        await store.write(partial(ensure_set_stored, view=people, audience=plan.audience))
        for folder in plan.contents.disk_folders:
            choice = FolderChoice(folder, plan.audience, self._env.now())
            await store.write(partial(remember_choice, choice=choice))
            await self._folders.set_audience(folder, plan.audience)
        by_hand = await store.read(
            lambda db: {item.id for item in plan.contents.items if was_narrowed_by_hand(db, item)}
        )
        widened = [
            item.id for item in plan.to_change if widens_audience(item.audience, plan.audience, people)
        ]
        await store.write(
            partial(Widening({}, frozenset(widened), plan.contents.depth).remember, items=widened)
        )
        request = ReadersRequest(plan.audience, confirmed=True)
        failed = {}
        for done_count, item in enumerate(plan.to_change):
            yield Progress(done_count, len(plan.to_change), item.title)
            try:
                on_replaced = partial(_mark_new_item, depth=plan.contents.depth, by_hand=by_hand)
                await self._changer.change_among_others(item.id, request, plan.staying, on_replaced)
            except DomainError as error:
                if error.code == ErrorCode.NO_ROOM:
                    raise
                reason = error.line() if error.code == ErrorCode.CONFIDENTIAL else error.message
                failed[item.id] = _unmoved(item, reason)
        await store.erase_traces()
        yield failed


def _list_changing_folders(contents: FolderContents, held_back: Container[Cid]) -> Sequence[Path]:
    """List the folders on disk whose later files get the new readers.

    If there are several, one whose items are all held back keeps its readers for later files too.
    """
    if len(contents.disk_folders) == 1:
        return contents.disk_folders
    sources = (item.source for item in contents.items if item.source and item.id not in held_back)
    changing = {folder for source in sources for folder in source.parents}
    return [folder for folder in contents.disk_folders if folder in changing]


def _separate_attachments(
    db: sqlite3.Connection,
    items: Sequence[FolderItem],
    widened: Sequence[FolderItem],
    staying: dict[Cid, UnmovedItem],
) -> list[FolderItem]:
    """List the items to change one by one. Add to `staying` the attachments that none of them takes along."""
    attachments = {
        item.id: item for item in widened if item.is_attached or limit_of(db, item.id) == ATTACHMENT_LIMIT
    }
    to_change = [item for item in items if item.id not in staying and item.id not in attachments]
    linked: set[Cid] = set()
    for item in to_change if attachments else ():
        if (version := current_version(db, item.id)) is not None:
            linked.update(current_item_id(db, target) for target in linked_ids(db, version.record))
    for attachment in attachments.values():
        if attachment.id not in linked:
            staying.setdefault(attachment.id, _unmoved(attachment, ATTACHMENT_LIMIT.reason))
    return to_change


def _mark_new_item(
    db: sqlite3.Connection, old: Cid, new: Cid, *, depth: int, by_hand: Container[Cid]
) -> None:
    """Let an item that got its readers with its folder do so again, within the limit that it had."""
    if old not in by_hand:
        MOVED_WITH_FOLDER.of(new).put(db, depth)
    carry_over_limit(db, old, new)


def carry_over_limit(db: sqlite3.Connection, old: Cid, new: Cid, *, keeps_old: bool = False) -> None:
    """Let an item with new readers keep the limit that later moves of its folder must respect."""
    if (limit := limit_of(db, old)) is not None:
        put_limit(db, new, limit)
    if keeps_old:
        return
    for setting in (MOVED_WITH_FOLDER, ITEM_LIMIT):
        setting.of(old).remove(db)


def _unmoved(item: FolderItem, reason: str) -> UnmovedItem:
    return UnmovedItem(cid_text(item.id), item.title, reason)
