"""The mailboxes that this machine uses: naming a place, joining through one, and stopping."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path

from pkn_protocol.amounts import count
from pkn_protocol.control import invitations as shapes
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.mailboxes import GuestDecision
from pkn_protocol.control.status import Alert
from pkn_protocol.invitations.invitation import Kind
from pkn_protocol.invitations.text import write_invitation
from pkn_protocol.mailbox.files import FileKind as FileKind
from pkn_protocol.mailbox.moving import followers, has_notice, is_left
from pkn_protocol.records.model import Record
from pkn_protocol.teams import changes as acts
from pkn_protocol.teams.sections import followed_team
from pkn_protocol.teams.team import AnyCircle
from pknd.base.errors import DomainError
from pknd.base.tasks import Tasks, kept_up
from pknd.network.invitations.accepting import checked_invitation
from pknd.network.mailbox.alerts import mailbox_alerts
from pknd.network.mailbox.box import MAX_LISTED, ROUND_SECONDS, Mailbox
from pknd.network.mailbox.places.addresses import check_address, is_server, open_place
from pknd.network.mailbox.places.place import Failure, PlaceError
from pknd.network.mailbox.state import MailboxDependencies, MailboxState, unused_state
from pknd.social.circles.commands import stored
from pknd.social.circles.membership import find_own_circle, membership
from pknd.social.circles.team_membership import conflict, question
from pknd.social.circles.team_writer import TeamWriter
from pknd.social.trust.audiences import circles_called, find_circle
from pknd.storage.keys.logins import Login, keep_login, read_login
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.social.mailboxes import SavedMailbox, remove_mailbox


class MailboxService:
    """`Mailboxes` documents the commands."""

    def __init__(self, around: MailboxDependencies) -> None:
        self._around, self._env, self._people = around, around.env, around.people
        self.boxes: dict[Mailbox, asyncio.Task[None] | None] = {}
        self._tasks = Tasks()
        self._changing = asyncio.Lock()

    async def load(self, saved: Iterable[SavedMailbox]) -> None:
        for one in saved:
            box = Mailbox(self._around, one, self.boxes)
            await box.recall()
            self.boxes[box] = None

    def start(self) -> None:
        self._around.fetcher.from_mailbox = self._fetch
        for box, task in self.boxes.items():
            self.boxes[box] = task or self._tasks.begin(self._run(box))

    async def stop(self) -> None:
        await self._tasks.stop()
        for box in self.boxes:
            await box.close()

    @property
    def named(self) -> list[Mailbox]:
        """Each team's latest place. The others are only read."""
        return [one for one in self.boxes if not one.saved.is_replaced]

    def places_of(self, box: Mailbox) -> list[Mailbox]:
        return [one for one in self.boxes if one is box or _is_same_team(one.saved, box.saved)]

    def _members_place(self, box: Mailbox) -> str | None:
        """Find the place that this admin has left without a move, unless a member has followed to `box`."""
        if box.updated_devices - {self._env.keys.device} or not (box.team and len(box.team.people) > 1):
            return None
        left = (old.saved.address for old in self.places_of(box) if old.is_left_alone)
        return next((address for address in left if address != box.saved.address), None)

    async def state(self, box: Mailbox) -> MailboxState:
        guests = {guest.id: guest for one in self.places_of(box) for guest in one.guests.values()}
        shown = tuple(guests.values())[:MAX_LISTED]
        work = [one for place in self.places_of(box) for one in await place.unread_work()]
        undecided = [
            *dict.fromkeys(f"{one.name}'s work" + f' on "{one.title}"' * bool(one.title) for one in work),
            *(f"the request of “{one.name}” to join" for one in shown),
        ]
        if more := undecided[MAX_LISTED:]:
            undecided[MAX_LISTED:] = [count(len(more), "other")]
        return replace(
            await box.state(), guests=shown, undecided=tuple(undecided), left_behind=self._members_place(box)
        )

    async def decide(self, ref: str, decision: GuestDecision) -> None:
        circle = find_own_circle(self._people.view, ref)
        boxes = [one for one in self.boxes if one.saved.circle == circle.id]
        await asyncio.gather(*(one.flush() for one in boxes))
        found = [
            (box, person)
            for box in boxes
            for person, guest in box.guests.items()
            if decision.guest == guest.id or decision.guest.casefold() == guest.name.casefold()
        ]
        if (number := len({person for _, person in found})) != 1:
            raise conflict(
                f'{number or "no"} requests to join match "{decision.guest}"',
                "give the id that the mailbox shows",
            )
        for box, person in found:
            await box.decide(person, admits=decision.admit)
            if decision.admit and person not in self._people.view.members(circle.id):
                raise conflict(f"{circle.name} is full, or the link was withdrawn", "the guest was refused")

    def find(self, ref: str) -> Mailbox | None:
        if (circle := self._known_circle(ref)) is None:
            return next(
                (one for one in self.boxes if ref and one.saved.name.casefold() == ref.casefold()), None
            )
        return next(
            (one for one in self.named if one.saved.circle == (followed_team(circle) or circle.id)), None
        )

    def find_ended(self, ref: str) -> Mailbox | None:
        """Return a place that is still read for the work that waits there."""
        circle = self._known_circle(ref)
        return next((one for one in self.boxes if circle and one.saved.circle == circle.id), None)

    async def alerts(self) -> list[Alert]:
        return [
            alert
            for box in list(self.boxes)
            for alert in mailbox_alerts(
                box,
                replace(await box.state(), left_behind=self._members_place(box)),
                self._people.view,
                self._env.now(),
                has_work=bool(await box.unread_work()),
            )
        ]

    async def use(
        self, ref: str, address: str, login: Login | None, hint: str | None, *, yes: bool
    ) -> MailboxState:
        circle, me = self._known_circle(ref), self._env.keys.author
        _check_team(circle)
        if hint is not None:
            hint = _checked_hint(hint)
            find_own_circle(self._people.view, ref)
        saved = SavedMailbox(
            0, address, self._env.now(), circle.id if circle else None, " ".join(ref.split())
        )
        async with self._trial(saved, login, creates=circle is not None and me in circle.admins) as box:
            circle, said = (
                self._people.view.circles.get(box.saved.circle or ""),
                box.team and box.team.mailbox,
            )
            _check_team(circle)
            if circle is None and not box.waits_until:
                raise DomainError(
                    ErrorCode.NO_SUCH_CIRCLE,
                    f'you are in no team "{ref}", neither here nor in "{box.saved.address}"',
                    "check the name, and that the place has finished syncing; a newcomer needs an invitation",
                )
            if circle is not None and (said or me in circle.admins) and not yes:
                self._check_owner(box, circle)
            moves = bool(said) and self._judge_place(box, is_new_hint=hint not in (None, said), yes=yes)
            moves |= said == "" and not _has_team_files(box)
            if circle and said and hint in (None, said) and self._is_admins_new_place(box):
                # A later letter in the old place would confirm it to the members.
                for old in self.places_of(box):
                    await old.retire()
                await self._write_act(circle, said)
            elif circle is not None and ((not said and not box.waits_until) or hint not in (None, said)):
                if me not in circle.admins:
                    admins = self._people.view.listed(circle.admins, " or ") or "an admin"
                    raise conflict(f"{circle.name} has no mailbox", f"ask {admins} to set one up first")
                await self._write_act(circle, hint or _usual_hint(box.saved.address), moves=moves)
            if team := box.team:
                box.saved = replace(box.saved, move=team.mailbox_move, confirmed=team.mailbox_update)
        if self._members_place(box):
            await box.flush()  # Its new letter tells whether the old path leads to the same place.
        await asyncio.gather(*(one.flush() for one in self.places_of(box)))
        return await self.state(box)

    def _is_admins_new_place(self, box: Mailbox) -> bool:
        """Tell whether an admin leaves the team's place, and does not just follow a colleague."""
        team, keys = box.teams[0], self._env.keys
        if keys.author not in team.admins or box.waits_until:
            return False
        if (old := next((named for named in self.named if named.saved.circle == team.id), None)) is None:
            return team.mailbox_changes[-1].by == keys.device
        return old.saved.address != box.saved.address and not (old.is_left or old.is_unconfirmed)

    def _check_owner(self, box: Mailbox, circle: AnyCircle) -> None:
        """Ask before a place is taken that has letters of other teams only."""
        address, log = box.saved.address, box.team.log if box.team else ()
        covers = [one.cover for one in box.entries if one.kind is FileKind.LETTER and one.lock]
        is_known = any((one.saved.circle, one.saved.address) == (circle.id, address) for one in self.named)
        if covers and not is_known and not any(one and one.secret in log for one in covers):
            raise question(f'"{address}" has the mailbox of another team', f"name the place of {circle.name}")

    def _judge_place(self, box: Mailbox, *, is_new_hint: bool, yes: bool) -> bool:
        """Tell whether naming a place moves the mailbox. Raise DomainError if it may split the team."""
        team, address = box.teams[0], box.saved.address
        old = next((one for one in self.named if one.saved.circle == team.id), None)
        is_in_use = old is not None and not old.is_left
        if old and is_in_use and old.saved.address == address:
            return is_new_hint and self._members_place(box) is not None
        is_ours = _has_team_files(box)
        is_doubtful = is_left(team, box.entries, None)
        if is_new_hint:
            return is_in_use or is_doubtful or not is_ours
        if has_notice(team, box.entries) and not followers(team, box.entries):
            raise conflict(
                f'the mailbox of {team.name} has moved away from "{address}"',
                f"name its new place: {team.mailbox}",
            )
        if (is_doubtful or (old and not is_ours)) and not yes:
            raise question(
                f'"{address}" may not be the place where the members of {team.name} look now',
                "let it finish syncing; an admin moves the mailbox by giving a new hint too",
            )
        return False

    async def join(self, request: shapes.JoinRequest, address: str, login: Login | None) -> shapes.Joining:
        link = checked_invitation(request.invitation)
        if link.kind is not Kind.CIRCLE:
            raise DomainError(
                ErrorCode.BAD_REQUEST, "this invitation is not for a team", "leave out the mailbox"
            )
        saved = SavedMailbox(0, address, self._env.now(), invitation=write_invitation(link))
        async with self._trial(saved, login, creates=False) as box:
            joining = await self._around.joins.join(request, knocks=True)
        await box.flush()
        return await self._around.joins.renewed(joining)

    async def off(self, ref: str) -> MailboxState:
        async with self._changing:
            circle = self._known_circle(ref)
            if (box := self.find(ref) or self.find_ended(ref)) is None:
                return unused_state(self._people.view, find_circle(self._people.view, ref))
            _check_team(circle)
            undecided = (await self.state(box)).undecided
            for one in self.places_of(box):
                await self._remove(one)
        state = unused_state(self._people.view, box.team) if box.team else MailboxState(None, ref)
        return replace(state, undecided=undecided)

    async def end(self, ref: str) -> MailboxState:
        circle = find_own_circle(self._people.view, ref)
        _check_team(circle)
        if not unused_state(self._people.view, circle).hint:
            raise conflict(f"{circle.name} has no mailbox", "nothing was changed")
        box = self.find(ref)
        undecided = (await self.state(box)).undecided if box else ()
        await self._write_act(circle, "")
        if box:
            await box.flush()
        return replace(unused_state(self._people.view, circle), undecided=undecided)

    @asynccontextmanager
    async def _trial(
        self, saved: SavedMailbox, login: Login | None, *, creates: bool
    ) -> AsyncIterator[Mailbox]:
        """Read the letters in a place. It replaces the team's present one only if the block succeeds."""
        keys = self._around.keys_folder
        address, inside = await asyncio.to_thread(check_address, saved.address, self._env.home)
        login = login or inside or await asyncio.to_thread(read_login, keys, address)
        async with self._changing:
            place = open_place(address, login, self._env, self._around.config)
            box = Mailbox(self._around, replace(saved, address=address), self.boxes, place)
            box.login = login
            try:
                # A member who mistypes the place must not begin a second mailbox there.
                if not creates and all(one.saved.address != address for one in self.boxes):
                    await place.list()
                await place.create()
                await box.read_letters()
                yield box
                outdated = {one.login for one in self.places_of(box)} - {login}
                for old in self.places_of(box):
                    await (
                        old.retire() if old.is_left and old.saved.address != address else self._remove(old)
                    )
                await asyncio.to_thread(keep_login, keys, address, login)
                await box.begin()
            except BaseException:
                await box.close()
                raise
            self.boxes[box] = None
            self.start()
            for one in list(self.boxes):
                is_same_user = (
                    login and one.login and (one.server, one.login.user) == (box.server, login.user)
                )
                is_stale = one.login in outdated or one.saved.failure == Failure.LOGIN
                if login and is_same_user and is_stale and await self._takes(one.saved.address, login):
                    await one.renew(login)

    async def _takes(self, address: str, login: Login) -> bool:
        """Try a login before it replaces another, since a server may have a password for each folder."""
        place = open_place(address, login, self._env, self._around.config)
        try:
            await place.list()
        except PlaceError:
            return False
        finally:
            await place.close()
        return True

    async def _run(self, box: Mailbox) -> None:
        await kept_up("mailbox", box.run, pause=ROUND_SECONDS)
        await self._remove(box)

    async def _remove(self, box: Mailbox) -> None:
        """Forget a place. Its files stay for the other members."""
        if box not in self.boxes:
            return
        if (task := self.boxes.pop(box)) and task is not asyncio.current_task():
            task.cancel()
            await asyncio.wait([task])
        await box.close()
        if not box.saved.is_replaced:
            await box.unmark()
        await self._env.store.write(lambda db: remove_mailbox(db, box.saved.number))
        if all(one.saved.address != box.saved.address for one in self.boxes):
            await asyncio.to_thread(keep_login, self._around.keys_folder, box.saved.address, None)
        if not self.boxes:
            self._around.fetcher.from_mailbox = None

    async def _fetch(self, held: StoredRecord) -> bool:
        for box in list(reversed(self.boxes)):
            if box.carries(held.record.audience) and await box.fetch(held):
                return True
        return False

    async def _write_act(self, circle: AnyCircle, hint: str, *, moves: bool = False) -> None:
        move = [acts.SetMailbox(hint, moves=True)] if moves else []

        def work(db: sqlite3.Connection) -> list[Record]:
            membership(stored(db, circle)).as_team(db, self._env)
            return TeamWriter(db, self._env, circle.id).finish(*move, acts.SetMailbox(hint))

        await self._people.circles_changed(await self._env.store.write(work))

    def _known_circle(self, ref: str) -> AnyCircle | None:
        view = self._people.view
        for known in (view.circles, view.offered, view.teams):
            if circles_called(known, view, " ".join(ref.split())):
                return find_circle(view, ref, known)
        return None


def _has_team_files(box: Mailbox) -> bool:
    return any(entry.cover and box.team and entry.cover.secret in box.team.log for entry in box.entries)


def _is_same_team(old: SavedMailbox, new: SavedMailbox) -> bool:
    return bool(
        (old.circle and old.circle == new.circle) or (old.invitation and old.invitation == new.invitation)
    )


def _check_team(circle: AnyCircle | None) -> None:
    if circle is not None and followed_team(circle):
        raise conflict(f"{circle.name} is a section, and uses the mailbox of its team", "name the team")


def _checked_hint(hint: str) -> str:
    hint = " ".join(hint.split())
    if not hint.isprintable() or not 0 < len(hint.encode()) <= acts.HINT_BYTES:
        message = f"a hint is one line of at most {acts.HINT_BYTES} bytes"
        raise DomainError(ErrorCode.BAD_VALUE, message, "say briefly where the members find the place")
    return hint


def _usual_hint(address: str) -> str:
    """Describe a place for the members. A folder has another path on each of their machines."""
    hint = address if is_server(address) else f'the shared folder "{Path(address).name or address}"'
    return hint.encode(errors="replace")[: acts.HINT_BYTES].decode(errors="ignore")
