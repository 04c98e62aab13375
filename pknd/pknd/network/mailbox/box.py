"""One team's mailbox on this machine: when its rounds run, and how they went."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial

from pkn_protocol.amounts import count
from pkn_protocol.control.circle_work import Contribution
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.mailboxes import LateGuest
from pkn_protocol.control.status import LogLevel
from pkn_protocol.mailbox.catalogue import (
    HOUR_MS,
    REPOST_MS,
    Catalogue,
    CatalogueEntry,
    FileStatus,
    is_within,
)
from pkn_protocol.mailbox.moving import followers, is_confirmed, is_left, updated_devices
from pkn_protocol.mailbox.receipts import has_lost_letter
from pkn_protocol.mailbox.writing import UNREAD_MS
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.model import Item
from pkn_protocol.teams.team import Team
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.network.mailbox.entries import read_entries
from pknd.network.mailbox.large_files import fetch_parts, sealed_in
from pknd.network.mailbox.letters import LetterReader, Opened
from pknd.network.mailbox.local_state import carried_teams, read_stamp
from pknd.network.mailbox.places.addresses import open_place, server_of
from pknd.network.mailbox.places.place import Failure, Place, PlaceError, denied
from pknd.network.mailbox.rounds import Rounds
from pknd.network.mailbox.seats import find_team, knock, take_part
from pknd.network.mailbox.state import MailboxDependencies, MailboxState, unused_state
from pknd.network.mailbox.storage import Storage
from pknd.network.mailbox.stored_status import MailboxStatus, read_status, save_status
from pknd.social.circles.confirmations import pending_removals
from pknd.social.circles.work_report import unread_work
from pknd.storage.keys.logins import Login, keep_login, read_login
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.deliveries import note_posted, undelivered_ids
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.settings import UNREAD_WORK
from pknd.storage.store.social.mailboxes import SavedMailbox, save_mailbox
from pknd.storage.store.social.people import device_block

ROUND_SECONDS = 60.0
FLUSH_SECONDS = 10.0
"""A command waits so long for its round."""
_GATHER_SECONDS = 0.5
"""Records that are written in a row share a pack."""
_MAX_FAILED_LOGINS, _REFUSED_MS = 2, 6 * HOUR_MS
"""Failed logins before a pause, and its length. A company locks an account after three to ten."""
MAX_LISTED = 20


class Mailbox:
    """A mailbox whose `saved.number` is 0 is on trial, and leaves no note in the store."""

    def __init__(
        self,
        around: MailboxDependencies,
        saved: SavedMailbox,
        boxes: Collection[Mailbox],
        place: Place | None = None,
    ) -> None:
        self._around, self._env, self._place = around, around.env, place
        self.saved, self._boxes = saved, boxes
        self.found, self._stored = MailboxStatus(), MailboxStatus()
        self.server = server_of(saved.address)
        self.login: Login | None = None
        self._listing = asyncio.Lock()
        self.waits_until = 0
        self._last_round: int | None = None
        self._opened: tuple[Storage, Rounds] | None = None
        self._wake = self._env.store.changes.wakeup(Topic.ITEMS, Topic.REMARKS, Topic.REMOVALS, Topic.PEOPLE)
        self._is_retry_requested = asyncio.Event()
        self._next_round = asyncio.Event()
        self._lock = asyncio.Lock()
        self._planned: tuple[object, int] = (None, 0)
        """The store's stamp at the last round that found nothing to do, and its time."""

    @property
    def teams(self) -> list[Team]:
        return carried_teams(self._around.people.view, self.saved.circle)

    @property
    def team(self) -> Team | None:
        return self._around.people.view.teams.get(self.saved.circle or "")

    @property
    def is_reading(self) -> bool:
        return self._lock.locked() and not self.saved.problem

    @property
    def entries(self) -> Collection[CatalogueEntry]:
        return self._opened[0].entries if self._opened else ()

    @property
    def guests(self) -> dict[AuthorId, LateGuest]:
        found, blocked = self.found.guests, self._around.people.view.blocked
        return {person: one for person, one in found.items() if person not in blocked}

    @property
    def unreadable(self) -> list[CatalogueEntry]:
        return self._opened[0].unreadable() if self._opened else []

    @property
    def is_left(self) -> bool:
        """Whether the team has moved away from this place."""
        return bool(
            self.saved.left_at
            or (self.team and is_left(self.team, self.entries, self.saved.move, self._env.keys.device))
        )

    @property
    def is_unconfirmed(self) -> bool:
        """Whether an admin has updated the mailbox, and may use another place now."""
        return bool(self.team and not is_confirmed(self.team, self.entries, self.saved.confirmed))

    @property
    def is_left_alone(self) -> bool:
        """Whether this admin has named another place without a move, so that members may still be here."""
        saved, team = self.saved, self.team
        return bool(saved.is_replaced and team and team.mailbox_update and saved.move == team.mailbox_move)

    @property
    def _is_alias(self) -> bool:
        """Whether a replaced place shows a letter that this machine has written into the new one."""
        is_later = self.team is not None and self.team.mailbox_update != self.saved.confirmed
        return is_later and self._env.keys.device in self.updated_devices

    @property
    def updated_devices(self) -> set[DeviceId]:
        return updated_devices(self.team, self.entries) if self.team else set()

    @property
    def trouble(self) -> str | None:
        """The reason for which work may not travel through this place now."""
        if self.saved.left_at:
            return "has moved, and this computer needs its new place"
        if self.saved.problem:
            return f"does not work: {self.saved.problem}"
        if self.found.halted_by:
            return "does not count this computer as a member"
        if self.is_unconfirmed:
            return "may have moved, so its place on this computer needs confirming"
        if files := self.unreadable:
            return f"has {count(len(files), 'file')} that cannot be read, such as {files[0].name}"
        return None

    @property
    def _account(self) -> list[Mailbox]:
        """The places that send the same password to the same server. One on trial stands alone."""
        same = [one for one in self._boxes if (one.server, one.login) == (self.server, self.login)]
        return same if self in same else [self]

    @property
    def _is_locked_out(self) -> bool:
        saved, now = self.saved, self._env.now()
        doubted = [one.saved for one in self._account if not one.found.is_login_good]
        shared = doubted if saved in doubted else [saved]
        # The places take turns, since the server may refuse one folder only.
        trying = [one for one in shared if not one.left_at and one.failure in ("", Failure.LOGIN)]
        if any(one.refusals < saved.refusals for one in trying) and is_within(
            saved.refused_at, 2 * _REFUSED_MS, now
        ):
            return True
        waits = (saved.left_at and saved.refusals) or any(
            is_within(one.refused_at, _REFUSED_MS, now) for one in shared
        )
        return sum(one.refusals for one in shared) >= _MAX_FAILED_LOGINS and bool(waits)

    async def recall(self) -> None:
        """Read the stored findings and the login, before any mailbox has a round."""
        self._stored = await self._env.store.read(partial(read_status, mailbox=self.saved.number))
        self.found = replace(self._stored)
        with suppress(DomainError):  # The first round reports it.
            self.login = await asyncio.to_thread(read_login, self._around.keys_folder, self.saved.address)

    async def renew(self, login: Login) -> None:
        """Go on with a password that the server has just taken for another place."""
        async with self._lock:
            await asyncio.to_thread(keep_login, self._around.keys_folder, self.saved.address, login)
            if self._place:
                await self._place.close()
            self.login, self._place, self._opened = login, None, None
            await self._change(replace(self.saved, refusals=0))
        self.retry_now()

    async def unread_work(self) -> list[Contribution]:
        view, teams, number = self._around.people.view, self.teams, self.saved.number
        return await self._env.store.read(
            lambda db: [one for team in teams for one in unread_work(db, view, team.id, number)]
        )

    def held_back(self, circle: str) -> dict[Cid, str]:
        return self.found.held_back.get(circle, {})

    def carries(self, circle: str | None) -> bool:
        return any(one.id == circle for one in self.teams)

    def retry_now(self) -> None:
        self._is_retry_requested.set()
        self._wake.set()

    async def flush(self) -> None:
        self.retry_now()
        await _wait(self._next_round, FLUSH_SECONDS)

    async def run(self) -> None:
        """Run rounds until the mailbox has ended, or the guest is refused."""
        while True:
            this_round, self._next_round = self._next_round, asyncio.Event()
            self._is_retry_requested.clear()
            stamp = await self._stamp()
            try:
                async with self._lock:
                    if self.saved.left_at and self._env.now() - self.saved.left_at >= UNREAD_MS:
                        return
                    if not (await self._try_round(stamp) or await self._outlasts_end()):
                        return
                    if self.is_left_alone and (self.saved.failure == Failure.GONE or self._is_alias):
                        return  # The folder was renamed, or both paths lead to one place.
            finally:
                this_round.set()
            await self._rest(stamp)

    async def close(self) -> None:
        self._next_round.set()
        if self._place:
            await self._place.close()

    async def read_letters(self) -> None:
        """Try the place, and learn the team's members from it. Raises DomainError."""
        await (await self._open())[0].probe()
        await self._list()
        await self._read_letters()

    async def begin(self) -> None:
        """End the trial. A sync client may still be bringing the packs of those who came earlier."""
        self.saved = await self._env.store.write(lambda db: save_mailbox(db, self.saved))
        storage, rounds = await self._open()
        rounds.turn.wait(self._env.now(), REPOST_MS if any(one.cover for one in storage.entries) else 0)

    async def retire(self) -> None:
        """Go on reading a place that the team has left, while another one is in use."""
        await self._change(
            replace(self.saved, is_replaced=True, left_at=self.saved.left_at or self._env.now())
        )
        await self.unmark()
        self.retry_now()

    async def unmark(self) -> None:
        """Take back the marks "put into the mailbox"."""
        for circle in [one.id for one in self.teams]:
            if waiting := await self._env.store.read(partial(undelivered_ids, circle=circle)):
                await self._env.store.write(partial(note_posted, sealed=waiting, is_posted=False))

    async def fetch(self, held: StoredRecord) -> bool:
        """Fetch a large payload. The rounds report a failing storage, and peers may have it too."""
        try:
            if self._opened and not (self.saved.refusals or self._is_locked_out):
                return await fetch_parts(self._env, self._opened[0], held)
        except PlaceError as error:
            if error.kind is Failure.LOGIN:
                await self._count_refusal()
                await self._note_health(error)
        return False

    async def take_unread(self, circle: str, people: Collection[AuthorId]) -> None:
        await self.flush()
        async with self._lock:
            saved, store, unread = self.saved, self._env.store, UNREAD_WORK.of(self.saved.number)
            if not (self._is_locked_out or (saved.left_at and saved.problem)):
                await (await self._open())[1].take_unread(self._around.people.view.teams[circle], people)
            elif await store.read(unread.get):
                # The place may be lost for good. Otherwise its next round lists the work again.
                await store.write(unread.remove)
                message = f"some of that work cannot be fetched: {saved.problem}"
                raise PlaceError(Failure.UNREACHABLE, message, "mend that, or accept again for the rest")

    async def decide(self, guest: AuthorId, *, admits: bool) -> None:
        async with self._lock:
            await (await self._open())[1].decide(self.teams[0], guest, admits=admits)
        await self.flush()

    async def state(self) -> MailboxState:
        saved, view = self.saved, self._around.people.view
        if saved.left_at and self.team:
            return replace(unused_state(view, self.team), moved=True)
        pending = {person for _, some in await self._pending() for person in some.values()}
        state = replace(
            unused_state(view, self.team) if self.team else MailboxState(saved.circle, saved.name),
            address=saved.address,
            unconfirmed=self.is_unconfirmed,
            last_round=self._last_round,
            problem=DomainError(ErrorCode.UNREACHABLE, saved.problem, saved.advice).line()
            if saved.problem
            else None,
            waits_until=self.waits_until or None,
            pending_removals=tuple(sorted(pending)),
            removal_vanished=bool(saved.removal_vanished and pending),
            halted_by=tuple(sorted(self.found.halted_by)),
            last_receipt=self.found.last_receipt,
        )
        if self._opened is None:
            return state
        storage, _ = self._opened
        sizes = [one.size for one in storage.entries if not one.missing_since]
        if (team := self.team) and team.mailbox_move:
            others, there = team.people - {view.me}, followers(team, storage.entries)
            state = replace(state, followed=tuple(others & there), not_followed=tuple(others - there))
        return replace(
            state,
            files=len(sizes),
            bytes=sum(sizes),
            unreadable=len(storage.unreadable()),
            held_back=await self._env.store.read(self._name_held_back),
        )

    def _name_held_back(self, db: sqlite3.Connection) -> tuple[str, ...]:
        return tuple(
            f'"{held.record.body.title}" {reasons[cid]}'
            for team in self.teams
            if (reasons := self.held_back(team.id))
            for cid in sorted(undelivered_ids(db, team.id) & reasons.keys())[:MAX_LISTED]
            if (held := sealed_in(db, cid)) and isinstance(held.record.body, Item)
        )[:MAX_LISTED]

    async def _rest(self, stamp: object) -> None:
        """Wait a minute, or until the team has something new or work is due."""
        env = self._env
        due = None if self.saved.problem or not self._opened else self.waits_until or self._opened[1].again_at
        seconds = ROUND_SECONDS if due is None else min(ROUND_SECONDS, max(due - env.now(), 100) / 1000)
        until = env.monotonic() + seconds
        while not self._is_retry_requested.is_set() and await self._wake.wait(until - env.monotonic()):
            await _wait(self._is_retry_requested, _GATHER_SECONDS)
            if env.monotonic() >= until or await self._stamp() != stamp:
                return

    async def _outlasts_end(self) -> bool:
        """Go on reading an ended mailbox while work waits there. The admin who ended it may not see that."""
        waits = bool(await self.unread_work())
        if waits and not self.saved.is_replaced:
            await self.retire()
        return waits

    async def _try_round(self, stamp: object) -> bool:
        problem: DomainError | None
        try:
            storage, _ = await self._open()
            try:
                goes_on = await self._round(stamp)
            finally:
                await storage.save(self.saved.number)
            problem, self._last_round = storage.problem(), self._env.now()
        except DomainError as error:
            is_passing = not isinstance(error, PlaceError) or error.kind is Failure.UNREACHABLE
            problem, goes_on = error, is_passing or not (self.team and self.team.mailbox == "")
        except Exception as error:
            log.failure("mailbox.fault", error)
            problem, goes_on = (
                DomainError(ErrorCode.INTERNAL, "pkn has a fault", "report it with the log"),
                True,
            )
        if (found := replace(self.found)) != self._stored:
            await self._env.store.write(partial(save_status, mailbox=self.saved.number, found=found))
            self._stored = found
        await self._note_health(problem)
        await self._note_move()
        return goes_on

    async def _note_health(self, problem: DomainError | None) -> None:
        saved, now = self.saved, self._env.now()
        if problem is None:
            await self._change(replace(saved, failing_since=0, failure="", problem="", advice=""))
            return
        if not saved.problem:
            log.event("mailbox.failed", LogLevel.WARNING, error=problem.message)
        kind = problem.kind.value if isinstance(problem, PlaceError) else ""
        since = min(saved.failing_since or now, now)
        await self._change(
            replace(
                saved,
                failing_since=since,
                failure=kind,
                problem=problem.message,
                advice=str(problem.hint or ""),
            )
        )
        if kind == Failure.GONE and not saved.left_at:
            await self.unmark()

    async def _note_move(self) -> None:
        if not self.is_left:
            await self._change(replace(self.saved, move=self.team.mailbox_move if self.team else None))
            if self.is_unconfirmed:
                await self.unmark()
            elif self.team:
                await self._change(replace(self.saved, confirmed=self.team.mailbox_update))
        elif not self.saved.left_at:
            await self._change(replace(self.saved, left_at=self._env.now()))
            await self.unmark()

    async def _round(self, stamp: object) -> bool:
        (storage, rounds), began = await self._open(), self._env.now()
        planned, self._planned = self._planned, (None, 0)
        await self._list()
        # Only the age of files can make work then, and that needs no haste.
        if not storage.catalogue.changed and stamp == planned[0] and is_within(planned[1], HOUR_MS, began):
            self._planned = planned
            return True
        rounds.again_at = None
        await storage.check_own()
        await self._read_letters()
        if self.waits_until:
            return True
        if self.saved.invitation:
            if await knock(self._around, storage, self.saved):
                return True
            if self.saved.circle not in self._around.people.view.circles:
                return False
            await self._change(replace(self.saved, invitation=None))
        if self.team is None or self.team.mailbox is None:
            return True
        teams = self.teams
        await rounds.run(teams, self.saved, began=began, is_left=self.is_left)
        if not teams[0].mailbox:
            return False
        retries = any(one.failed and one.status is not FileStatus.RUINED for one in storage.entries)
        if not (rounds.again_at or storage.catalogue.changed or retries):
            self._planned = stamp, began
        return True

    async def _log_in(self, storage: Storage) -> list[CatalogueEntry]:
        """List the place, which alone judges a password: a server may refuse an upload in the same words."""
        async with self._account[0]._listing:
            if self._is_locked_out:
                raise denied(self.saved.address, is_login=True)
            try:
                lost = await storage.relist()
            except PlaceError as error:
                if error.kind is Failure.LOGIN:
                    await self._count_refusal()
                raise
            await self._change(replace(self.saved, refusals=0))
            for one in self._account:
                one.found.is_login_good = bool(one.saved.refusals)
        return lost

    async def _count_refusal(self) -> None:
        await self._change(replace(self.saved, refusals=self.saved.refusals + 1, refused_at=self._env.now()))

    async def _list(self) -> None:
        storage, _ = await self._open()
        lost = await self._log_in(storage)
        if lost or self.saved.removal_vanished:
            pending, device = await self._pending(), self._env.keys.device
            has_vanished = any(
                self.saved.removal_vanished
                or has_lost_letter(team.log, device, removal, lost, storage.entries)
                for team, removals in pending
                for removal in removals
            )
            await self._change(replace(self.saved, removal_vanished=has_vanished))

    async def _read_letters(self) -> None:
        storage, _ = await self._open()
        self.waits_until = await LetterReader(self._around, storage, self._find_team).read()
        if self.saved.name and self.saved.circle and not self.waits_until:
            await take_part(self._around, storage, self.saved.circle)
            if self.team:
                await self._change(replace(self.saved, name=""))
                # A continuation's letters give their records once it is followed.
                await self._read_letters()

    async def _find_team(self, letters: Sequence[Opened]) -> str | None:
        if self.saved.circle is None:
            view = self._around.people.view
            circle = find_team(self.saved, [*view.circles, *view.teams], letters, view.me)
            await self._change(replace(self.saved, circle=circle))
        return self.saved.circle

    async def _change(self, saved: SavedMailbox) -> None:
        before, self.saved = self.saved, saved
        if saved != before and saved.number:
            await self._env.store.write(lambda db: save_mailbox(db, saved))

    async def _pending(self) -> list[tuple[Team, dict[Cid, AuthorId]]]:
        me, teams = self._env.keys.author, self.teams
        return await self._env.store.read(lambda db: [(one, pending_removals(db, me, one)) for one in teams])

    async def _stamp(self) -> object:
        store, teams = self._env.store, self.teams
        return (
            store.changes.count(Topic.PEOPLE),
            store.pause.rollback,
            await store.read(lambda db: read_stamp(db, teams)),
        )

    async def _open(self) -> tuple[Storage, Rounds]:
        if self._opened is None:
            env, saved = self._env, self.saved
            if self._place is None:
                login = await asyncio.to_thread(read_login, self._around.keys_folder, saved.address)
                self._place = open_place(saved.address, login, env, self._around.config)
            entries = await env.store.read(lambda db: read_entries(db, saved.number))
            record = await env.store.read(lambda db: device_block(db, env.keys.device))
            storage = Storage(env, self._place, Catalogue(entries), record or b"")
            self._opened = storage, Rounds(self._around, storage, self.found)
        return self._opened


async def _wait(event: asyncio.Event, seconds: float) -> None:
    with suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            await event.wait()
