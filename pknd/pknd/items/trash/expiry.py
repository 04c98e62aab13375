"""The end of an item's time in the user's own trash, which a background repair carries out."""

import sqlite3
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence

from pkn_protocol.control.status import LogLevel
from pkn_protocol.control.work import RetractRequest
from pkn_protocol.pages.state import ItemState, Trash
from pkn_protocol.records.ids import cid_text
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.items.deleting.retract import RetractionTarget
from pknd.items.reading.trash_days import end_of_days, is_spared, start_days
from pknd.items.service import Items
from pknd.items.trash.restoring import Restorer
from pknd.network.expiry import ExpiryClock
from pknd.storage.environment import Environment
from pknd.storage.store.records.items.audience_changes import successor_items
from pknd.storage.store.records.items.own_trash import notes_with_trashed_files, own_trash
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.sync.marks import match_times
from pknd.storage.store.settings import TRASH_CLOCK_TRIAL
from pknd.storage.store.social.people import devices_of


class TrashExpiry:
    """Repair that erases the items whose days are over. Those that are spared only leave their readers."""

    def __init__(
        self, env: Environment, items: Items, restorer: Restorer, is_clock_confirmed: Callable[[], bool]
    ) -> None:
        self._env = env
        self._retractor = items.retracting
        self._restorer = restorer
        self._clock = ExpiryClock(env, is_clock_confirmed, TRASH_CLOCK_TRIAL, _awaits_clock)
        self._passed_time: int | None = None
        """The clock's last reading. It gives a time that has stood its trial only once."""

    async def is_due(self) -> bool:
        store = self._env.store
        # Reading the trash is the costly part, so it is done once, and holds up no writer.
        states = await store.read(lambda db: list(_expiring(db)))
        self._passed_time = await self._clock.read(self._env.now()) if states else None
        if self._passed_time is not None:
            await store.write(lambda db: start_days(db, states, self._env.now()))
        return bool(await store.read(lambda db: self._find_due(db, states) or notes_with_trashed_files(db)))

    async def repair(self) -> None:
        store = self._env.store
        # An edit on another computer may have brought such a note back, or have written it.
        await self._restorer.restore_files_of(await store.read(notes_with_trashed_files))
        due = await store.read(
            lambda db: {state: is_spared(db, state) for state in self._find_due(db, _expiring(db))}
        )
        await _try_all(self._retractor.withdraw, [state for state in due if due[state]])
        await _try_all(self._erase, [state for state in due if not due[state]])

    async def _erase(self, states: Sequence[ItemState]) -> None:
        """Erase those of the items that are still in the trash as they were."""
        request = RetractRequest()

        def plan(db: sqlite3.Connection) -> list[RetractionTarget]:
            versions = (
                current_version(db, state.item) for state in states if state_of(db, state.item) == state
            )
            return self._retractor.plan_retractions(db, list(filter(None, versions)), request)

        targets = await self._env.store.read(plan)
        async for _ in self._retractor.retract_many(targets, request, is_single=True):
            pass

    def _find_due(self, db: sqlite3.Connection, expiring: Iterable[ItemState]) -> list[ItemState]:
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
            state
            for state in expiring
            if (end := end_of_days(db, state)) is not None
            and end <= time
            and (state.trash.is_barred or not successor_items(db, state.item))
        ]


async def _try_all(
    act: Callable[[Sequence[ItemState]], Awaitable[None]], states: Sequence[ItemState]
) -> None:
    """Act on items, so that one that fails does not hold up the rest."""
    if not states:
        return
    try:
        await act(states)
    except DomainError as error:
        if len(states) > 1:
            half = len(states) // 2
            await _try_all(act, states[:half])
            await _try_all(act, states[half:])
        else:
            log.event("trash.not_erased", LogLevel.WARNING, item=cid_text(states[0].item), code=error.code)


def _expiring(db: sqlite3.Connection) -> Iterator[ItemState]:
    """Yield the items for which something is left to do when their days are over."""
    return (state for state in own_trash(db) if state.trash.kind is Trash.HIDDEN or not is_spared(db, state))


def _awaits_clock(db: sqlite3.Connection, now: int) -> bool:
    return any((end_of_days(db, state) or 0) <= now for state in _expiring(db))
