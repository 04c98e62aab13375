"""One team's mailbox on this machine: the schedule of its sync rounds, and their results."""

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
    REPOST_DELAY_MS,
    Catalogue,
    CatalogueEntry,
    FileStatus,
    is_within,
)
from pkn_protocol.mailbox.moving import (
    devices_since_update,
    is_place_abandoned,
    is_place_confirmed,
    members_who_followed,
)
from pkn_protocol.mailbox.receipts import has_lost_letter
from pkn_protocol.mailbox.writing import UNREAD_RETENTION_MS
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.model import Item
from pkn_protocol.teams.team import LogCircle
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.network.contents.carried_records import get_inner_record
from pknd.network.mailbox.entries import read_entries
from pknd.network.mailbox.large_files import fetch_parts
from pknd.network.mailbox.letters import LetterReader, OpenedLetter
from pknd.network.mailbox.local_state import carried_teams, read_change_stamp
from pknd.network.mailbox.membership import enter_named_team, find_team, join_or_knock
from pknd.network.mailbox.places.addresses import open_place, server_of
from pknd.network.mailbox.places.place import Place, PlaceError, PlaceFailure, denied_error
from pknd.network.mailbox.rounds import RoundRunner
from pknd.network.mailbox.state import MailboxDependencies, MailboxState, state_from_log
from pknd.network.mailbox.storage import MailboxStorage
from pknd.network.mailbox.stored_status import MailboxStatus, read_status, save_status
from pknd.social.circles.control.work_report import unread_mailbox_work
from pknd.social.circles.members.confirmations import unconfirmed_removals
from pknd.storage.keys.logins import Login, read_login, save_login
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.records.sync.deliveries import mark_in_mailbox, undelivered_ids
from pknd.storage.store.settings import UNREAD_WORK
from pknd.storage.store.social.mailboxes import SavedMailbox, save_mailbox
from pknd.storage.store.social.people import device_block

ROUND_INTERVAL_SECONDS = 60.0
FLUSH_TIMEOUT_SECONDS = 10.0
"""Longest time that `Mailbox.flush` waits for the sync round that it has started."""
_DEBOUNCE_SECONDS = 0.5
"""Delay between a local change and the next sync round.

Records that are written in quick succession then go into one pack (a file with a batch of records).
"""
_MAX_FAILED_LOGINS, _LOGIN_BACKOFF_MS = 2, 6 * HOUR_MS
"""The number of failed logins after which logins pause, and the length of that pause.

Companies typically lock an account after three to ten failed logins.
"""
MAX_LISTED = 20
"""Most guests or oversized items that are named in an alert or in a mailbox's state."""


class Mailbox:
    """A team's mailbox at one place (a folder or a server), with the loop that syncs it in rounds.

    A mailbox is a set of encrypted files through which the members exchange records. While `saved.number` is
    0, the mailbox is on trial: its place is still being tested, and is not saved in the store yet.
    """

    def __init__(
        self,
        deps: MailboxDependencies,
        saved: SavedMailbox,
        boxes: Collection[Mailbox],
        place: Place | None = None,
    ) -> None:
        self._deps = deps
        self._env = deps.env
        self._place = place
        self.saved = saved
        self._boxes = boxes
        self.status = MailboxStatus()
        self._saved_status = MailboxStatus()
        self.server = server_of(saved.address)
        self.login: Login | None = None
        self._listing_lock = asyncio.Lock()
        self.waits_until = 0
        """The time until which reading the team's membership files must wait, in ms since 1970, or 0."""
        self._last_round_at: int | None = None
        self._storage_and_rounds: tuple[MailboxStorage, RoundRunner] | None = None
        self._wakeup = self._env.store.changes.wakeup(
            Topic.ITEMS, Topic.REMARKS, Topic.REMOVALS, Topic.PEOPLE
        )
        self._is_retry_requested = asyncio.Event()
        self._next_round_event = asyncio.Event()
        self._lock = asyncio.Lock()
        self._last_idle_round: tuple[object, int] = (None, 0)
        """The change stamp and the time of the last sync round that found nothing to do.

        The change stamp is a small value that changes whenever the team's stored data changes.
        """

    @property
    def teams(self) -> list[LogCircle]:
        """The mailbox's team, followed by its sections (restricted parts of the team)."""
        return carried_teams(self._deps.people.view, self.saved.circle)

    @property
    def team(self) -> LogCircle | None:
        return self._deps.people.view.teams.get(self.saved.circle or "")

    @property
    def is_reading(self) -> bool:
        return self._lock.locked() and not self.saved.problem

    @property
    def entries(self) -> Collection[CatalogueEntry]:
        return self._storage_and_rounds[0].entries if self._storage_and_rounds else ()

    @property
    def guests(self) -> dict[AuthorId, LateGuest]:
        guests = self.status.guests
        blocked = self._deps.people.view.blocked
        return {person: guest for person, guest in guests.items() if person not in blocked}

    @property
    def unreadable_files(self) -> list[CatalogueEntry]:
        return self._storage_and_rounds[0].unreadable_files() if self._storage_and_rounds else []

    @property
    def is_former_place(self) -> bool:
        """Whether the team has moved its mailbox away from this folder or server."""
        return bool(
            self.saved.left_at
            or (
                self.team
                and is_place_abandoned(self.team, self.entries, self.saved.move, self._env.keys.device)
            )
        )

    @property
    def is_unconfirmed(self) -> bool:
        """Whether it is uncertain that the team still uses this folder or server for its mailbox.

        That is the case after an admin has changed the mailbox's setting, until a newer file by that admin
        appears here.
        """
        return bool(self.team and not is_place_confirmed(self.team, self.entries, self.saved.confirmed))

    @property
    def is_left_without_move(self) -> bool:
        """Whether this machine has switched to another place, although the team has recorded no move.

        Other members may then still be using this old folder or server.
        """
        saved = self.saved
        team = self.team
        return bool(
            saved.is_replaced and team and team.mailbox_update and saved.move == team.last_mailbox_move
        )

    @property
    def _was_renamed(self) -> bool:
        """Whether this replaced place is gone, and nobody needs a notice here if it comes back.

        A drive that is not mounted seems gone too, but then the new place has no letters of colleagues.
        """
        others = (box for box in self._boxes if box is not self and box.saved.circle == self.saved.circle)
        writers = {entry.cover.author for box in others for entry in box.entries if entry.cover}
        colleagues = set(self.team.people if self.team else ()) - {self._env.keys.author}
        return self.saved.failure == PlaceFailure.GONE and not (colleagues and colleagues.isdisjoint(writers))

    @property
    def _is_new_place_alias(self) -> bool:
        """Whether this replaced place is really the new place, reached by another path.

        The sign is a letter (membership file) here that this machine wrote after it switched to the new
        place.
        """
        has_later_mailbox_update = self.team is not None and self.team.mailbox_update != self.saved.confirmed
        return has_later_mailbox_update and self._env.keys.device in self.updated_devices

    @property
    def updated_devices(self) -> set[DeviceId]:
        """The devices that have used this place since an admin last changed the mailbox's setting."""
        return devices_since_update(self.team, self.entries) if self.team else set()

    @property
    def trouble(self) -> str | None:
        """A phrase that says why records may not be getting through this mailbox now, or None."""
        if self.saved.left_at:
            return "has moved, and this computer needs its new place"
        if self.saved.problem:
            return f"does not work: {self.saved.problem}"
        if self.status.halted_by:
            return "does not count this computer as a member"
        if self.is_unconfirmed:
            return "may have moved, so its place on this computer needs confirming"
        if files := self.unreadable_files:
            return f"has {count(len(files), 'file')} that cannot be read, such as {files[0].name}"
        return None

    @property
    def _same_account_boxes(self) -> list[Mailbox]:
        """The mailboxes that use the same login at the same server, including this one.

        For a mailbox that is not among the machine's mailboxes yet (one on trial), the list has only that
        mailbox.
        """
        same_account = [box for box in self._boxes if (box.server, box.login) == (self.server, self.login)]
        return same_account if self in same_account else [self]

    @property
    def _is_locked_out(self) -> bool:
        """Whether logins must pause after failures, so that the server does not lock the account."""
        saved_mailbox = self.saved
        now = self._env.now()
        unproven_logins = [box.saved for box in self._same_account_boxes if not box.status.is_login_good]
        counted_mailboxes = unproven_logins if saved_mailbox in unproven_logins else [saved_mailbox]
        # The places take turns, since the server may refuse one folder only.
        active = [
            other
            for other in counted_mailboxes
            if not other.left_at and other.failure in ("", PlaceFailure.LOGIN)
        ]
        if any(other.refusals < saved_mailbox.refusals for other in active) and is_within(
            saved_mailbox.refused_at, 2 * _LOGIN_BACKOFF_MS, now
        ):
            return True
        must_wait = (saved_mailbox.left_at and saved_mailbox.refusals) or any(
            is_within(other.refused_at, _LOGIN_BACKOFF_MS, now) for other in counted_mailboxes
        )
        return sum(other.refusals for other in counted_mailboxes) >= _MAX_FAILED_LOGINS and bool(must_wait)

    async def load(self) -> None:
        """Read the stored status and the login. This must happen before any mailbox runs a round."""
        self._saved_status = await self._env.store.read(partial(read_status, mailbox=self.saved.number))
        self.status = replace(self._saved_status)
        with suppress(DomainError):  # The first round reports it.
            self.login = await asyncio.to_thread(read_login, self._deps.keys_folder, self.saved.address)

    async def replace_login(self, login: Login) -> None:
        """Switch to a new login, which the same server has just accepted for another mailbox."""
        async with self._lock:
            await asyncio.to_thread(save_login, self._deps.keys_folder, self.saved.address, login)
            if self._place:
                await self._place.close()
            self.login = login
            self._place = None
            self._storage_and_rounds = None
            await self._update_saved_mailbox(replace(self.saved, refusals=0))
        self.retry_now()

    async def unread_work(self) -> list[Contribution]:
        """List the work that former members left in this place, and that no admin has accepted yet."""
        view = self._deps.people.view
        teams = self.teams
        number = self.saved.number
        return await self._env.store.read(
            lambda db: [
                contribution
                for team in teams
                for contribution in unread_mailbox_work(db, view, team.id, number)
            ]
        )

    def oversized_records(self, circle: str) -> dict[Cid, str]:
        """Return the user's records that are too large for the mailbox, each with the reason."""
        return self.status.held_back.get(circle, {})

    def carries(self, circle: str | None) -> bool:
        """Tell whether this mailbox serves a circle, as its team, a section, or named members."""
        view = self._deps.people.view
        members = view.members(self.saved.circle or "")
        if member := only_member(circle or ""):
            return member in members
        if reader_set := view.reader_set(circle):
            return not members.isdisjoint(reader_set.readers)
        return any(team.id == circle for team in self.teams)

    def retry_now(self) -> None:
        self._is_retry_requested.set()
        self._wakeup.set()

    async def flush(self) -> None:
        """Start a round now, and wait a limited time for its end."""
        self.retry_now()
        await _wait_for_event(self._next_round_event, FLUSH_TIMEOUT_SECONDS)

    async def run(self) -> None:
        """Run sync rounds until the team ends the mailbox, or the user's request to join it is refused."""
        while True:
            this_round = self._next_round_event
            self._next_round_event = asyncio.Event()
            self._is_retry_requested.clear()
            change_stamp = await self._read_change_stamp()
            try:
                async with self._lock:
                    if self.saved.left_at and self._env.now() - self.saved.left_at >= UNREAD_RETENTION_MS:
                        return
                    if not (await self._try_round(change_stamp) or await self._retain_if_work_unread()):
                        return
                    if self.is_left_without_move and (self._was_renamed or self._is_new_place_alias):
                        return
            finally:
                this_round.set()
            await self._wait_for_next_round(change_stamp)

    async def close(self) -> None:
        self._next_round_event.set()
        if self._place:
            await self._place.close()

    async def probe_and_read_letters(self) -> None:
        """Test the storage, and learn the team's members from the letters (membership files) there.

        Raise DomainError on failure.
        """
        await (await self._open())[0].probe()
        await self._refresh_listing()
        await self._read_letters()

    async def end_trial(self) -> None:
        """Save a newly tested mailbox in the store, so that it is no longer on trial.

        If the storage already has files by members, this machine waits a while before it posts records. A
        cloud sync client may still be downloading the members' packs (batches of records).
        """
        self.saved = await self._env.store.write(lambda db: save_mailbox(db, self.saved))
        storage, rounds = await self._open()
        rounds.turn.start(
            self._env.now(), REPOST_DELAY_MS if any(entry.cover for entry in storage.entries) else 0
        )

    async def retire(self) -> None:
        """Mark this folder or server as replaced by another one.

        The old storage is still read for a time, while the new one is in use.
        """
        await self._update_saved_mailbox(
            replace(self.saved, is_replaced=True, left_at=self.saved.left_at or self._env.now())
        )
        await self.clear_posted_marks()
        self.retry_now()

    async def clear_posted_marks(self) -> None:
        """Clear the mark "put into the mailbox" from the undelivered records that this mailbox has."""
        if in_parcels := self.status.posted_in_parcels:
            await self._env.store.write(partial(mark_in_mailbox, sealed_ids=in_parcels, is_posted=False))
        for circle in [team.id for team in self.teams]:
            if undelivered := await self._env.store.read(partial(undelivered_ids, circle=circle)):
                await self._env.store.write(partial(mark_in_mailbox, sealed_ids=undelivered, is_posted=False))

    async def fetch_payload(self, stored: StoredRecord) -> bool:
        """Fetch a large payload, and return whether that worked.

        A storage failure is not raised, since the rounds report it and peers may have the payload too.
        """
        try:
            if self._storage_and_rounds and not (self.saved.refusals or self._is_locked_out):
                return await fetch_parts(self._env, self._storage_and_rounds[0], stored)
        except PlaceError as error:
            if error.kind is PlaceFailure.LOGIN:
                await self._count_failed_login()
                await self._record_health(error)
        return False

    async def accept_unread_work(self, circle: str, people: Collection[AuthorId]) -> None:
        await self.flush()
        async with self._lock:
            saved = self.saved
            store = self._env.store
            unread_work_setting = UNREAD_WORK.of(self.saved.number)
            if not (self._is_locked_out or (saved.left_at and saved.problem)):
                await (await self._open())[1].accept_unread_work(self._deps.people.view.teams[circle], people)
            elif await store.read(unread_work_setting.get):
                # The place may be lost for good. Otherwise its next round lists the work again.
                await store.write(unread_work_setting.remove)
                message = f"some of that work cannot be fetched: {saved.problem}"
                raise PlaceError(PlaceFailure.UNREACHABLE, message, "mend that, or accept again for the rest")

    async def decide_on_guest(self, guest: AuthorId, *, admits: bool) -> None:
        async with self._lock:
            await (await self._open())[1].decide_on_guest(self.teams[0], guest, admits=admits)
        await self.flush()

    async def state(self) -> MailboxState:
        saved = self.saved
        view = self._deps.people.view
        if saved.left_at and self.team:
            return replace(state_from_log(view, self.team), moved=True)
        pending = {person for _, removals in await self._pending_removals() for person in removals.values()}
        state = replace(
            state_from_log(view, self.team) if self.team else MailboxState(saved.circle, saved.name),
            address=saved.address,
            unconfirmed=self.is_unconfirmed,
            last_round=self._last_round_at,
            problem=DomainError(ErrorCode.UNREACHABLE, saved.problem, saved.advice).line()
            if saved.problem
            else None,
            waits_until=self.waits_until or None,
            pending_removals=tuple(sorted(pending)),
            removal_vanished=bool(saved.removal_vanished and pending),
            halted_by=tuple(sorted(self.status.halted_by)),
            last_receipt=self.status.last_receipt,
        )
        if self._storage_and_rounds is None:
            return state
        storage, _ = self._storage_and_rounds
        sizes = [entry.size for entry in storage.entries if not entry.missing_since]
        if (team := self.team) and team.last_mailbox_move:
            others = team.people - {view.me}
            followed = members_who_followed(team, storage.entries)
            state = replace(state, followed=tuple(others & followed), not_followed=tuple(others - followed))
        return replace(
            state,
            files=len(sizes),
            bytes=sum(sizes),
            unreadable=len(storage.unreadable_files()),
            held_back=await self._env.store.read(self._describe_oversized_items),
        )

    def _describe_oversized_items(self, db: sqlite3.Connection) -> tuple[str, ...]:
        return tuple(
            f'"{stored.record.body.title}" {reasons[cid]}'
            for team in self.teams
            if (reasons := self.oversized_records(team.id))
            for cid in sorted(undelivered_ids(db, team.id) & reasons.keys())[:MAX_LISTED]
            if (stored := get_inner_record(db, cid)) and isinstance(stored.record.body, Item)
        )[:MAX_LISTED]

    async def _wait_for_next_round(self, stamp: object) -> None:
        """Wait a minute, or until the team has something new or work is due."""
        env = self._env
        due_at = (
            None
            if self.saved.problem or not self._storage_and_rounds
            else self.waits_until or self._storage_and_rounds[1].next_work_at
        )
        seconds = (
            ROUND_INTERVAL_SECONDS
            if due_at is None
            else min(ROUND_INTERVAL_SECONDS, max(due_at - env.now(), 100) / 1000)
        )
        deadline = env.monotonic() + seconds
        while not self._is_retry_requested.is_set() and await self._wakeup.wait(deadline - env.monotonic()):
            await _wait_for_event(self._is_retry_requested, _DEBOUNCE_SECONDS)
            if env.monotonic() >= deadline or await self._read_change_stamp() != stamp:
                return

    async def _retain_if_work_unread(self) -> bool:
        """Keep reading a mailbox that an admin has ended, if it holds unread work. Return whether it does.

        Unread work is records that former members left there and that no admin has accepted yet. The admin
        who ended the mailbox may not have seen those records.
        """
        has_unread_work = bool(await self.unread_work())
        if has_unread_work and not self.saved.is_replaced:
            await self.retire()
        return has_unread_work

    async def _try_round(self, stamp: object) -> bool:
        """Run a round, and record its outcome. Return whether further rounds are needed."""
        problem: DomainError | None
        try:
            storage, _ = await self._open()
            try:
                keeps_running = await self._run_round(stamp)
            finally:
                await storage.save_catalogue(self.saved.number)
            problem, self._last_round_at = storage.find_problem(), self._env.now()
        except DomainError as error:
            is_transient = not isinstance(error, PlaceError) or error.kind is PlaceFailure.UNREACHABLE
            problem = error
            keeps_running = is_transient or not (self.team and self.team.mailbox_hint == "")
        except Exception as error:
            log.failure("mailbox.fault", error)
            problem = DomainError(ErrorCode.INTERNAL, "pkn has a fault", "report it with the log")
            keeps_running = True
        if (status := replace(self.status)) != self._saved_status:
            await self._env.store.write(partial(save_status, mailbox=self.saved.number, status=status))
            self._saved_status = status
        await self._record_health(problem)
        await self._track_mailbox_move()
        return keeps_running

    async def _record_health(self, problem: DomainError | None) -> None:
        saved = self.saved
        now = self._env.now()
        if problem is None:
            await self._update_saved_mailbox(
                replace(saved, failing_since=0, failure="", problem="", advice="")
            )
            return
        if not saved.problem:
            log.event("mailbox.failed", LogLevel.WARNING, error=problem.message)
        kind = problem.kind.value if isinstance(problem, PlaceError) else ""
        since = min(saved.failing_since or now, now)
        await self._update_saved_mailbox(
            replace(
                saved,
                failing_since=since,
                failure=kind,
                problem=problem.message,
                advice=str(problem.hint or ""),
            )
        )
        if kind == PlaceFailure.GONE and not saved.left_at:
            await self.clear_posted_marks()

    async def _track_mailbox_move(self) -> None:
        if not self.is_former_place:
            await self._update_saved_mailbox(
                replace(self.saved, move=self.team.last_mailbox_move if self.team else None)
            )
            if self.is_unconfirmed:
                await self.clear_posted_marks()
            elif self.team:
                await self._update_saved_mailbox(replace(self.saved, confirmed=self.team.mailbox_update))
        elif not self.saved.left_at:
            await self._update_saved_mailbox(replace(self.saved, left_at=self._env.now()))
            await self.clear_posted_marks()

    async def _run_round(self, stamp: object) -> bool:
        (storage, rounds), started_at = await self._open(), self._env.now()
        last_idle_round = self._last_idle_round
        self._last_idle_round = (None, 0)
        await self._refresh_listing()
        # Only the age of files can make work then, and that needs no haste.
        if (
            not storage.catalogue.changed
            and stamp == last_idle_round[0]
            and is_within(last_idle_round[1], HOUR_MS, started_at)
        ):
            self._last_idle_round = last_idle_round
            return True
        rounds.next_work_at = None
        await storage.check_own_files()
        await self._read_letters()
        if self.waits_until:
            return True
        if self.saved.invitation:
            if await join_or_knock(self._deps, storage, self.saved):
                return True
            if self.saved.circle not in self._deps.people.view.circles:
                return False
            await self._update_saved_mailbox(replace(self.saved, invitation=None))
        if self.team is None or self.team.mailbox_hint is None:
            return True
        teams = self.teams
        await rounds.run(teams, self.saved, began=started_at, is_former_place=self.is_former_place)
        if not teams[0].mailbox_hint:
            return False
        has_retries = any(entry.failed and entry.status is not FileStatus.RUINED for entry in storage.entries)
        if not (rounds.next_work_at or storage.catalogue.changed or has_retries):
            self._last_idle_round = stamp, started_at
        return True

    async def _log_in_and_list(self, storage: MailboxStorage) -> list[CatalogueEntry]:
        """List the files in the storage, and return the catalogue entries of the files that have vanished.

        If the server refuses the login, the failure is counted. Only a listing is taken as a test of the
        password, because a server may refuse an upload with the same reply as a wrong password.
        """
        async with self._same_account_boxes[0]._listing_lock:
            if self._is_locked_out:
                raise denied_error(self.saved.address, is_login=True)
            try:
                vanished_entries = await storage.refresh_listing()
            except PlaceError as error:
                if error.kind is PlaceFailure.LOGIN:
                    await self._count_failed_login()
                raise
            await self._update_saved_mailbox(replace(self.saved, refusals=0))
            for box in self._same_account_boxes:
                box.status.is_login_good = bool(box.saved.refusals)
        return vanished_entries

    async def _count_failed_login(self) -> None:
        await self._update_saved_mailbox(
            replace(self.saved, refusals=self.saved.refusals + 1, refused_at=self._env.now())
        )

    async def _refresh_listing(self) -> None:
        storage, _ = await self._open()
        vanished_entries = await self._log_in_and_list(storage)
        if vanished_entries or self.saved.removal_vanished:
            pending_removals = await self._pending_removals()
            device = self._env.keys.device
            has_removal_vanished = any(
                self.saved.removal_vanished
                or has_lost_letter(team.log, device, removal, vanished_entries, storage.entries)
                for team, removals in pending_removals
                for removal in removals
            )
            await self._update_saved_mailbox(replace(self.saved, removal_vanished=has_removal_vanished))

    async def _read_letters(self) -> None:
        storage, _ = await self._open()
        self.waits_until = await LetterReader(self._deps, storage, self._find_team).read()
        if self.saved.name and self.saved.circle and not self.waits_until:
            await enter_named_team(self._deps, storage, self.saved.circle)
            if self.team:
                await self._update_saved_mailbox(replace(self.saved, name=""))
                # A continuation's letters give their records once it is followed.
                await self._read_letters()

    async def _find_team(self, letters: Sequence[OpenedLetter]) -> str | None:
        if self.saved.circle is None:
            view = self._deps.people.view
            circle = await asyncio.to_thread(
                find_team, self.saved, [*view.circles, *view.teams], letters, view.me
            )
            await self._update_saved_mailbox(replace(self.saved, circle=circle))
        return self.saved.circle

    async def _update_saved_mailbox(self, saved: SavedMailbox) -> None:
        before = self.saved
        self.saved = saved
        if saved != before and saved.number:
            await self._env.store.write(lambda db: save_mailbox(db, saved))

    async def _pending_removals(self) -> list[tuple[LogCircle, dict[Cid, AuthorId]]]:
        me = self._env.keys.author
        teams = self.teams
        return await self._env.store.read(
            lambda db: [(team, unconfirmed_removals(db, me, team)) for team in teams]
        )

    async def _read_change_stamp(self) -> object:
        store = self._env.store
        teams = self.teams
        return (
            store.changes.count(Topic.PEOPLE),
            store.pause.rollback,
            await store.read(lambda db: read_change_stamp(db, self._env.keys.author, teams)),
        )

    async def _open(self) -> tuple[MailboxStorage, RoundRunner]:
        if self._storage_and_rounds is None:
            env = self._env
            saved = self.saved
            if self._place is None:
                login = await asyncio.to_thread(read_login, self._deps.keys_folder, saved.address)
                self._place = open_place(saved.address, login, env, self._deps.routes)
            entries = await env.store.read(lambda db: read_entries(db, saved.number))
            record = await env.store.read(lambda db: device_block(db, env.keys.device))
            storage = MailboxStorage(env, self._place, Catalogue(entries), record or b"")
            self._storage_and_rounds = storage, RoundRunner(self._deps, storage, self.status)
        return self._storage_and_rounds


async def _wait_for_event(event: asyncio.Event, seconds: float) -> None:
    with suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            await event.wait()
