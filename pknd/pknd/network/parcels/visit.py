"""The loops that leave the user's parcels with one connected helper, and fetch those that wait for her."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress

from pkn_protocol.channel import messages as m
from pkn_protocol.records.ids import AuthorId
from pknd.base.tasks import Tasks, run_with_restarts
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed
from pknd.network.parcels.dependencies import ParcelDependencies
from pknd.network.parcels.link import HelperLink
from pknd.network.parcels.outbox import DECISION_TOPICS, Outbox
from pknd.network.parcels.unpacking import take_parcel
from pknd.storage.store.changes import Topic

_RELIST_SECONDS = 3600.0
"""Interval at which lost parcels are noticed, and refused or unconfirmed ones are tried again."""
_RETRY_SECONDS = 60.0
_DEBOUNCE_SECONDS = 0.2
_CATCH_UP_SECONDS = 10.0
_PAUSE_SECONDS_PER_RECORD = 0.0001
"""Pause after a round for each record and reader, so that rounds leave a large home time for others."""


class Visit:
    """The user's business with one helper: a loop that sends, and one that fetches."""

    def __init__(self, deps: ParcelDependencies, connection: Connection, tasks: Tasks) -> None:
        self.link = HelperLink(connection)
        self.outbox = Outbox(deps, self.link)
        self.is_served = False
        self._deps = deps
        self._store = deps.env.store
        self._tasks = tasks
        topics = (*DECISION_TOPICS, Topic.OWN_ITEMS, Topic.REMARKS, Topic.RECEIPTS, Topic.MARKS)
        self._round_due = self._store.changes.wakeup(*topics)
        self._fetch_due = self._store.changes.wakeup(Topic.PEOPLE, Topic.SETTINGS)
        self._round_lock = asyncio.Lock()
        self._is_list_stale = True
        self._is_caught_up = asyncio.Event()
        self._waiting: Sequence[m.WaitingParcel] = ()
        self._tried: set[m.WaitingParcel] = set()

    def begin(self) -> None:
        self._tasks.begin(run_with_restarts("leaving parcels", self._send))
        self._tasks.begin(run_with_restarts("fetching parcels", self._fetch))

    def on_notice(self) -> None:
        self._is_list_stale = True
        self._round_due.set()

    def on_peer_gone(self, person: AuthorId) -> None:
        """Leave what a reader has not fetched while she was connected."""
        if person in self.outbox.connected_readers:
            self._round_due.set()

    def begin_round(self) -> asyncio.Task[int | None]:
        return self._tasks.begin(self._try_round())

    async def _send(self) -> None:
        clock = self._deps.env.monotonic
        relist_at = clock() + _RELIST_SECONDS
        while True:
            began_at = clock()
            judged_count = await self._try_round()
            await self._pause((judged_count or 0) * _PAUSE_SECONDS_PER_RECORD)
            next_round_at = min(
                [relist_at, *(time for time in self.outbox.resume_times.values() if time > began_at)]
            )
            seconds = _RETRY_SECONDS if judged_count is None else next_round_at - clock()
            await self._round_due.wait(max(seconds, 0), debounce=_DEBOUNCE_SECONDS)
            if clock() >= relist_at:
                relist_at = clock() + _RELIST_SECONDS
                self._is_list_stale = True
                self._tried.clear()

    async def _pause(self, seconds: float) -> None:
        """Let time pass between two rounds. Withdrawals do not wait."""
        clock = self._deps.env.monotonic
        end = clock() + seconds
        decided = self._store.changes.wakeup(*DECISION_TOPICS)
        while clock() < end and await decided.wait(end - clock()):
            await self._try_round(is_leaving=False)

    async def _try_round(self, *, is_leaving: bool = True) -> int | None:
        """Run a round. If it fails, nobody knows what the helper has done, so the next one asks again."""
        judged_count = None
        try:
            with suppress(ConnectionClosed, TimeoutError):
                judged_count = await self._run_round(is_leaving=is_leaving)
        finally:
            self._is_list_stale |= judged_count is None
        return judged_count

    async def _run_round(self, *, is_leaving: bool) -> int:
        async with self._round_lock:
            if self.link.helper not in self._deps.people.view.known_people:
                return 0
            if self._is_list_stale:
                self._is_list_stale = False
                listing = await self.link.list_parcels()
                self.is_served = listing.serves
                # A long file must not hold up an answer.
                self._waiting = sorted(listing.waiting, key=lambda parcel: parcel.size)
                self._fetch_due.set()
                await self.outbox.read_listing(listing)
            await self.outbox.withdraw_outdated()
            if not self._is_caught_up.is_set():
                # The helper may know of a removed computer, or of a block on another computer of the user.
                await self._store.changes.wait_until(
                    self._has_helper_records, Topic.SYNC, seconds=_CATCH_UP_SECONDS
                )
                self._is_caught_up.set()
                await self.outbox.withdraw_outdated()
            return await self.outbox.leave_due() if self.is_served and is_leaving else 0

    def _has_helper_records(self) -> bool:
        return self._deps.sync.has_caught_up_with(self.link.connection)

    async def _fetch(self) -> None:
        """Take each waiting parcel once, and again when the user's trust has changed."""
        await self._is_caught_up.wait()
        rights = None
        while True:
            view = self._deps.people.view
            present_rights = (view.distances, view.colleagues, view.blocked, self._deps.config.config.hidden)
            if rights != present_rights:
                rights = present_rights
                self._tried.clear()
            waiting = self._waiting
            self._tried.intersection_update(waiting)
            for parcel in [parcel for parcel in waiting if parcel not in self._tried]:
                if (
                    self.link.helper not in self._deps.people.view.known_people
                    or waiting is not self._waiting
                ):
                    break
                self._tried.add(parcel)
                with suppress(ConnectionClosed, TimeoutError):
                    await take_parcel(self._deps, self.link, parcel)
            await self._fetch_due.wait()
