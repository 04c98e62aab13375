"""The things that can be done to a selection: a change of folder, of tags or of readers, or a restore."""

from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from contextlib import aclosing
from dataclasses import replace
from functools import partial

from pkn_protocol.amounts import count
from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.readers import ReadersRequest, RestoreRequest
from pkn_protocol.control.remarks import TagRequest
from pkn_protocol.control.selections import SelectionChanged, SelectionRequest
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.control.work import Progress
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text
from pknd.base.errors import DomainError
from pknd.followed_folders.readers.service import FolderReaders, Widening, carry_over_limit
from pknd.items.audience_changes.plan import AudienceChangePlan
from pknd.items.editing.filing import move_to_folders, reason_not_movable
from pknd.items.publishing.consent import check_readers_are_agreed, current_consent
from pknd.items.publishing.typed_folders import checked_folder
from pknd.items.wiring import ItemServices
from pknd.social.circles.members.read_only import check_writer
from pknd.social.trust.audiences import find_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.records.items.audience_changes import current_item_ids
from pknd.storage.store.store import Store

_ENDING_ERRORS = (ErrorCode.NO_ROOM, ErrorCode.UNCONFIRMED)
"""Errors that every further item would meet too."""


def explain_refusal(state: ItemState, error: DomainError) -> UnmovedItem:
    """Turn one item's error into a line of the report, so that the other items go on."""
    if error.code in _ENDING_ERRORS:
        raise error
    current_consent().refusal = None
    reason = error.line() if error.code == ErrorCode.CONFIDENTIAL else error.message
    return UnmovedItem(cid_text(state.item), state.text_merge.title, reason)


class Act(ABC):
    """One run of an act. `prepare`, `plan` and `describe` change nothing."""

    takes_trashed = False

    def __init__(self) -> None:
        self.new_ids: dict[Cid, Cid] = {}

    async def prepare(self, states: Sequence[ItemState]) -> AsyncGenerator[Progress]:
        """Look at the selection as a whole, before its items are planned."""
        yield Progress(0, len(states))

    @abstractmethod
    async def plan(self, state: ItemState) -> bool:
        """Tell whether an item has to change. Raises DomainError if it cannot."""

    @abstractmethod
    async def describe(self, states: Sequence[ItemState]) -> SelectionChanged:
        """Say what happens to the items that have to change."""

    @abstractmethod
    def apply(self, states: Sequence[ItemState]) -> AsyncGenerator[Progress | UnmovedItem]:
        """Change the items. Yield progress, and each item that could not be changed."""


class FolderAct(Act):
    """A move to a typed folder, which each tree may spell in its own way.

    If the items get the readers `audience` too, only that audience's tree counts.
    """

    def __init__(self, store: Store, items: ItemServices, folder: str, audience: str | None = None) -> None:
        super().__init__()
        self._store = store
        self._publisher = items.publisher
        self._typed = checked_folder(folder)
        self._audience = audience
        self._paths: dict[str | None, str] = {}

    def _tree_of(self, state: ItemState) -> str | None:
        return self._audience or state.circle

    async def _find_path(self, tree: str | None) -> str:
        if tree not in self._paths:
            find = partial(self._publisher.find_destination, audience=tree, typed=self._typed)
            self._paths[tree] = await self._store.read(find)
        return self._paths[tree]

    async def plan(self, state: ItemState) -> bool:
        if state.path == await self._find_path(self._tree_of(state)):
            return False
        if reason := reason_not_movable(state, self._publisher.people):
            raise DomainError(ErrorCode.NOT_YOURS, reason)
        return True

    async def describe(self, states: Sequence[ItemState]) -> SelectionChanged:
        places = Counter[str]()
        for tree, item_count in Counter(map(self._tree_of, states)).items():
            path = await self._find_path(tree)
            is_new = await self._store.read(partial(self._publisher.is_new_folder, audience=tree, path=path))
            noun = "the new folder" if is_new else "the folder"
            places[f'{noun} "{path[1:]}"' if path[1:] else "the top"] += item_count
        return SelectionChanged(
            tuple(f"{count(item_count, 'item')} will move to {place}" for place, item_count in places.items())
        )

    def apply(self, states: Sequence[ItemState]) -> AsyncGenerator[Progress | UnmovedItem]:
        paths = {state.item: self._paths[self._tree_of(state)] for state in states}
        return move_to_folders(self._store, self._publisher, paths)


class RestoreAct(Act):
    takes_trashed = True

    def __init__(self, store: Store, items: ItemServices, request: RestoreRequest) -> None:
        super().__init__()
        self._store = store
        self._restorer = items.restorer
        self._request = request

    async def plan(self, state: ItemState) -> bool:
        if state.is_trashed:
            self._restorer.check(state, self._request)
        return state.is_trashed

    async def describe(self, states: Sequence[ItemState]) -> SelectionChanged:
        items = [] if self._request.private else [state.item for state in states]
        readers = await self._restorer.describe_readers(items)
        copies = self._restorer.describe_copies(states, self._request)
        return SelectionChanged((f"{count(len(states), 'item')} will leave the trash", *readers, *copies))

    async def apply(self, states: Sequence[ItemState]) -> AsyncGenerator[Progress | UnmovedItem]:
        items = [state.item for state in states]
        if not (self._request.confirmed or self._request.private) and await self._restorer.describe_readers(
            items
        ):
            problem = "their readers would get these items again"
            raise DomainError(ErrorCode.WIDENS, problem, NextStep(Step.CONFIRM_READERS))
        async with aclosing(self._restorer.restore_many(items, self._request)) as steps:
            async for step in steps:
                yield step
        self.new_ids = await self._store.read(partial(current_item_ids, items=items))


class TagAct(Act):
    def __init__(self, items: ItemServices, request: SelectionRequest) -> None:
        super().__init__()
        self._tagger = items.tagger
        self._request = self._tagger.checked(TagRequest(request.add, request.remove, request.clear))
        self._requests: dict[Cid, TagRequest] = {}

    async def plan(self, state: ItemState) -> bool:
        self._requests[state.item] = await self._tagger.reduce_to_changes(state, self._request)
        return self._requests[state.item] != TagRequest()

    async def describe(self, states: Sequence[ItemState]) -> SelectionChanged:
        requests = [self._requests[state.item] for state in states]
        added = dict.fromkeys(tag for request in requests for tag in request.add)
        removed = dict.fromkeys(tag for request in requests for tag in request.remove)
        changes = [
            f"{verb} the {'tag' if len(tags) == 1 else 'tags'} {', '.join(tags)}"
            for verb, tags in (("lose", removed), ("get", added))
            if tags
        ]
        line = f"{count(len(states), 'item')} will {' and '.join(changes)}"
        return SelectionChanged((line, *_describe_tag_readers(states if added else ())))

    def apply(self, states: Sequence[ItemState]) -> AsyncGenerator[Progress | UnmovedItem]:
        return _change_each(states, lambda item: self._tagger.change(cid_text(item), self._requests[item]))


class RenameAct(Act):
    def __init__(self, items: ItemServices, old: str, new: str, *, is_merge: bool) -> None:
        super().__init__()
        self._tagger = items.tagger
        self._old = old
        self._new = new
        self._is_merge = is_merge

    async def plan(self, state: ItemState) -> bool:
        renaming = await self._tagger.plan_renaming(state.item, self._old, self._new)
        return renaming.item_tags is not None or renaming.own_tags is not None

    async def describe(self, states: Sequence[ItemState]) -> SelectionChanged:
        amount = count(len(states), "item")
        lines = [f"the tag {self._old} will become {self._new} in {amount}, and in later imports"]
        if self._is_merge:
            lines.append(f"the tag {self._new} is in use already, so the two are merged for good")
        return SelectionChanged((*lines, *_describe_tag_readers(states)))

    def apply(self, states: Sequence[ItemState]) -> AsyncGenerator[Progress | UnmovedItem]:
        return _change_each(states, lambda item: self._tagger.rename(item, self._old, self._new))


def _describe_tag_readers(states: Sequence[ItemState]) -> list[str]:
    shared_count = sum(state.audience != PRIVATE for state in states)
    return [f"the readers of {count(shared_count, 'shared item')} will see that"] if shared_count else []


async def _change_each(
    states: Sequence[ItemState], change: Callable[[Cid], Awaitable[object]]
) -> AsyncGenerator[Progress | UnmovedItem]:
    for done_count, state in enumerate(states):
        yield Progress(done_count, len(states), state.text_merge.title)
        try:
            await change(state.item)
        except DomainError as error:
            yield explain_refusal(state, error)


class ReadersAct(Act):
    def __init__(
        self, store: Store, items: ItemServices, folder_readers: FolderReaders, request: SelectionRequest
    ) -> None:
        super().__init__()
        self._store = store
        self._changer = items.audience_changer
        self._folder_readers = folder_readers
        self._is_by_filter = bool(request.conditions)
        self._request = ReadersRequest(
            find_audience(items.publisher.people, request.audience or ""),
            request.kind,
            request.folder,
            request.keep,
            confirmed=request.confirmed,
            others=request.others,
            signatures=request.signatures,
        )
        check_writer(items.publisher.people, self._request.audience)
        # For the items that have these readers already.
        self._folder_act = (
            FolderAct(store, items, request.folder, self._request.audience) if request.folder else None
        )
        self._widening = Widening()
        self._plans: dict[Cid, AudienceChangePlan] = {}

    async def prepare(self, states: Sequence[ItemState]) -> AsyncGenerator[Progress]:
        if self._is_by_filter:
            async with aclosing(self._folder_readers.check_widening(states, self._request.audience)) as steps:
                while isinstance(step := await anext(steps), Progress):
                    yield step
            self._widening = step

    async def plan(self, state: ItemState) -> bool:
        if reason := self._widening.reasons.get(state.item):
            raise DomainError(ErrorCode.CONFLICT, reason)
        if plan := await self._changer.plan_among_others(state.item, self._request, self._widening.reasons):
            self._plans[state.item] = plan
            return True
        return self._folder_act is not None and await self._folder_act.plan(state)

    async def describe(self, states: Sequence[ItemState]) -> SelectionChanged:
        result = SelectionChanged()
        if self._plans:
            summary = await self._changer.describe_several([*self._plans.values()])
            result = SelectionChanged(summary.plan, erases=summary.erases, new_readers=summary.new_readers)
        if self._folder_act is not None:
            moving = (await self._folder_act.describe(states)).plan
            result = replace(result, plan=(*result.plan, *moving))
        return result

    async def apply(self, states: Sequence[ItemState]) -> AsyncGenerator[Progress | UnmovedItem]:
        for unconfirmed in () if self._request.confirmed else self._plans.values():
            await self._changer.require_confirmation(unconfirmed)
        if self._request.audience != PRIVATE:
            check_readers_are_agreed()
        await self._store.write(partial(self._widening.remember, items=self._plans))
        carry_limit = partial(carry_over_limit, keeps_old=self._request.keep)
        for done_count, state in enumerate(states):
            yield Progress(done_count, len(states), state.text_merge.title)
            if (plan := self._plans.get(state.item)) is None:
                continue
            try:
                self.new_ids[state.item] = await self._changer.change_among_others(
                    state.item, self._request, self._widening.reasons, carry_limit, plan.item.fate
                )
            except DomainError as error:
                yield explain_refusal(state, error)
        await self._store.erase_traces()
        if self._folder_act is not None:
            others = [state for state in states if state.item not in self._plans]
            async with aclosing(self._folder_act.apply(others)) as steps:
                async for step in steps:
                    yield step
