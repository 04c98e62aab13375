"""The user's own trash outside teams: moving a folder into it, restoring, and erasing what is due."""

import sqlite3
from collections import Counter
from collections.abc import AsyncGenerator, Callable, Sequence
from dataclasses import replace
from functools import partial

from pkn_protocol.amounts import count
from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.readers import Restored, RestoreRequest
from pkn_protocol.control.status import LogLevel
from pkn_protocol.control.work import Progress, RetractRequest
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.places import Placement
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.items.audience_changes.service import AudienceChanger
from pknd.items.audience_changes.wording import audience_with_members
from pknd.items.deleting.plans import has_own_trash
from pknd.items.deleting.retract import TRASH_DAYS, RetractionTarget
from pknd.items.publishing.attachments import AttachmentPlan, trashed_attachments
from pknd.items.reading.folders import Folders, TrashPlan
from pknd.items.references import find_with_state, resolve_trashed_title
from pknd.items.service import Items
from pknd.network.expiry import ExpiryClock
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.pause import last_rollback
from pknd.storage.store.records.items.audience_changes import successor_items
from pknd.storage.store.records.items.own_trash import notes_with_trashed_files, own_trash
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.sync.marks import match_times
from pknd.storage.store.settings import TRASH_CLOCK_TRIAL, TRASHED_SINCE
from pknd.storage.store.social.people import devices_of

_TRASH_MS = TRASH_DAYS * 24 * 3_600_000


class OwnTrash:
    """Service for the user's own trash. It passes a team's items on to the services of a team's trash."""

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        items: Items,
        folders: Folders,
        changer: AudienceChanger,
        is_clock_confirmed: Callable[[], bool],
    ) -> None:
        self._env = env
        self._people = people
        self._items = items
        self._folders = folders
        self._changer = changer
        self._clock = ExpiryClock(env, is_clock_confirmed, TRASH_CLOCK_TRIAL, _awaits_clock)
        self._passed_time: int | None = None
        """The clock's last reading. It gives a time that has stood its trial only once."""

    async def restore(self, ref: str, request: RestoreRequest) -> Restored:
        """Bring an item back from any trash, by its reference or title."""
        _, state = await self._env.store.read(lambda db: find_with_state(db, resolve_trashed_title(db, ref)))
        if not state.is_trashed:
            raise DomainError(ErrorCode.CONFLICT, f"{state.text_merge.title!r} is not in the trash")
        if state.is_withdrawn:
            audience = PRIVATE if request.private else state.audience or PUBLIC
            return await self._changer.restore(state.item, audience, request)
        if request.private and state.audience != PRIVATE:
            problem = f"{state.text_merge.title!r} has kept its readers in the trash"
            raise DomainError(ErrorCode.CONFLICT, problem, "restore it, and then change them")
        if request.dry_run:
            return Restored()
        published = await self._items.edit(cid_text(state.item), EditRequest(restore=True))
        await self._restore_attachments([state.item] if state.is_in_own_trash else [])
        return Restored((), published)

    async def _restore_attachments(self, items: Sequence[Cid]) -> None:
        """Restore those files of private items that had readers, for the user alone."""
        for file in await self._env.store.read(partial(trashed_attachments, items=items)):
            if file.is_withdrawn:
                await self._changer.restore(file.item, PRIVATE, RestoreRequest())

    def trash_folder(self, plan: TrashPlan) -> AsyncGenerator[Progress | UnmovedItem]:
        """Move a folder's items into the trash that each has. Yield progress, and each item that stays."""
        return self.trash_items(self._folders.draft_trashing(plan))

    async def trash_items(
        self,
        placements: dict[Cid, Placement],
        spare: Callable[[sqlite3.Connection, AttachmentPlan], AttachmentPlan] | None = None,
    ) -> AsyncGenerator[Progress | UnmovedItem]:
        """Move items into the trash that each has. `spare` is as in `Retractor.retract_many`."""
        request = RetractRequest(trash=True)

        def plan_own_items(db: sqlite3.Connection) -> list[RetractionTarget]:
            versions = filter(None, (current_version(db, item) for item in placements))
            own_versions = [version for version in versions if has_own_trash(db, version)]
            return [
                replace(target, trash=replace(placements[target.item], trash=None, is_restorable=True))
                for target in self._items.retracting.plan_retractions(db, own_versions, request)
            ]

        targets = await self._env.store.read(plan_own_items)
        async for step in self._items.retracting.retract_many(targets, request, is_single=True, spare=spare):
            if isinstance(step, Progress):
                yield step
        for target in targets:
            del placements[target.item]
        async for outcome in self._folders.write_placements(placements):
            yield outcome

    async def describe_readers(self, items: Sequence[Cid]) -> tuple[str, ...]:
        """Say who would get to read these items again."""
        states = await self._find_withdrawn(items)
        counts = Counter(state.audience or PUBLIC for state in states)
        view = self._people.view
        return tuple(
            f"{count(number, 'item')} will be for {audience_with_members(view, audience)}"
            for audience, number in sorted(counts.items())
        )

    async def _find_withdrawn(self, items: Sequence[Cid]) -> list[ItemState]:
        """Select the items whose readers have lost them."""
        states = await self._env.store.read(lambda db: [state_of(db, item) for item in items])
        return [state for state in states if state.is_withdrawn]

    async def restore_folder(
        self, items: Sequence[Cid], request: RestoreRequest
    ) -> AsyncGenerator[Progress | UnmovedItem]:
        """Restore the items of a trashed folder. Yield progress, and each item that stays in the trash."""
        withdrawn = await self._find_withdrawn(items)
        others = sorted(set(items).difference(state.item for state in withdrawn))
        attachments = await self._env.store.read(partial(trashed_attachments, items=others))
        private_files = (file.item for file in attachments if not file.is_withdrawn)
        async for step in self._folders.restore([*others, *private_files]):
            yield step
        await self._restore_attachments(others)
        for number, state in enumerate(withdrawn, len(others)):
            yield Progress(number, len(items))
            try:
                await self.restore(cid_text(state.item), request)
            except DomainError as error:
                yield UnmovedItem(cid_text(state.item), state.text_merge.title, error.message)

    async def is_due(self) -> bool:
        store = self._env.store
        self._passed_time = await self._clock.read(self._env.now()) if await store.read(own_trash) else None
        if self._passed_time is not None:
            await store.write(partial(_start_days, now=self._env.now()))
        return bool(await store.read(lambda db: self._find_due(db) or notes_with_trashed_files(db)))

    async def repair(self) -> None:
        """Erase the items whose time in the trash is over, except files that a note shows again."""
        await self._restore_shown_files()
        if items := await self._env.store.read(self._find_due):
            await self._erase(items)

    async def _restore_shown_files(self) -> None:
        """Restore the files of notes that an edit on another computer has brought back, or has written."""
        store = self._env.store
        files = await store.read(lambda db: trashed_attachments(db, notes_with_trashed_files(db)))
        for file in files:
            try:
                if (await store.read(partial(state_of, item=file.item))).is_trashed:
                    await self.restore(cid_text(file.item), RestoreRequest(private=True))
            except DomainError as error:
                log.event("trash.not_restored", LogLevel.WARNING, item=cid_text(file.item), code=error.code)

    async def _erase(self, items: Sequence[Cid]) -> None:
        """Erase those of the items that are still in the trash. One that fails does not hold up the rest."""
        request = RetractRequest()

        def plan(db: sqlite3.Connection) -> list[RetractionTarget]:
            versions = (current_version(db, item) for item in items if state_of(db, item).is_in_own_trash)
            return self._items.retracting.plan_retractions(db, list(filter(None, versions)), request)

        try:
            targets = await self._env.store.read(plan)
            async for _ in self._items.retracting.retract_many(targets, request, is_single=True):
                pass
        except DomainError as error:
            if len(items) > 1:
                half = len(items) // 2
                await self._erase(items[:half])
                await self._erase(items[half:])
            else:
                log.event("trash.not_erased", LogLevel.WARNING, item=cid_text(items[0]), code=error.code)

    def _find_due(self, db: sqlite3.Connection) -> list[Cid]:
        """List the items whose days were over when each of the user's computers was last in step.

        A computer that has been silent since may have restored them.
        """
        if self._passed_time is None:
            return []
        keys = self._env.keys
        in_step = match_times(db)
        others = (device for device in devices_of(db, keys.author) if device != keys.device)
        time = min([self._passed_time, *(in_step.get(device, 0) for device in others)])
        return [
            state.item
            for state in own_trash(db)
            if (end := _end_of(db, state)) is not None and end <= time and not successor_items(db, state.item)
        ]


def _start_days(db: sqlite3.Connection, now: int) -> None:
    """Begin to count the days of new items. The date of a deletion may come from a clock that was behind."""
    keys = {_key_of(db, state) for state in own_trash(db)}
    counted_keys = TRASHED_SINCE.members(db).keys()
    for key in counted_keys - keys:
        TRASHED_SINCE.of(key).remove(db)
    for key in keys - counted_keys:
        TRASHED_SINCE.of(key).put(db, now)


def _key_of(db: sqlite3.Connection, state: ItemState) -> str:
    """Name an item's stay in the trash. It begins anew in a backup, which may be restored for its sake."""
    rollback = last_rollback(db)
    return f"{state.trash.id.hex()}:{rollback.time if rollback else 0}"


def _end_of(db: sqlite3.Connection, state: ItemState) -> int | None:
    since = TRASHED_SINCE.of(_key_of(db, state)).get(db)
    return None if since is None else since + _TRASH_MS


def _awaits_clock(db: sqlite3.Connection, now: int) -> bool:
    return any((_end_of(db, state) or 0) <= now for state in own_trash(db))
