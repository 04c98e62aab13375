"""Named circles as the control API has them: making one, and who is in it."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from unicodedata import normalize

from pkn_protocol.channel.messages import JoinState, Seat
from pkn_protocol.control.circles import Circle, CircleMember, CircleRequest, Circles, Continuation
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import Trust
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.records.ids import AuthorId, did_key
from pkn_protocol.records.model import Record
from pkn_protocol.records.rosters import (
    CIRCLE_NAME_BYTES,
    MEMBER_NAME_BYTES,
    MOST_MEMBERS,
    NamedCircle,
    is_circle_name,
    member_name,
    named_circle,
    named_circles,
)
from pkn_protocol.teams.team import AnyCircle, Team
from pknd.base.errors import DomainError
from pknd.social.circles.continuations import offers
from pknd.social.circles.continuing import Continuing, offer_called
from pknd.social.circles.departures import write_departure, writing_key
from pknd.social.circles.people import People
from pknd.social.circles.rosters import next_number, write_roster
from pknd.social.circles.seats import is_leaving, note_joining, note_leaving, open_links
from pknd.social.circles.team_rosters import outdated
from pknd.social.circles.team_writer import TeamWriter
from pknd.social.circles.teams import TeamActs, check_size
from pknd.social.circles.work_report import circle_work
from pknd.social.trust.audiences import (
    circle_label,
    circles_called,
    find_circle,
    find_own_circle,
    full_circle_name,
)
from pknd.social.trust.member_names import RESERVED
from pknd.social.trust.references import find_person
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.places import notes_in_circle
from pknd.storage.store.social.circles import choices_of_circles, choose_circle, rosters
from pknd.storage.store.social.invitations import remove_invitation, saved_invitations
from pknd.storage.store.social.people import holder_of_petname
from pknd.storage.store.social.teams import (
    known_circle,
    roster_circles,
)

_ROSTER_SECONDS = 5.0
"""The user waits so long for the roster of an owner who has let them come back."""
_UNCONFIRMED = CircleRequest()


class NamedCircles:
    """The circles that the user made, or was added to."""

    def __init__(self, env: Environment, people: People) -> None:
        self.teams = TeamActs(env, people)
        self._continuing = Continuing(env, people, self.teams)
        self.tell_admin: Callable[[AnyCircle, Seat], Awaitable[JoinState]]
        """Set by the network."""
        self._refreshed = env.store.changes.wakeup(Topic.PEOPLE)
        self._env = env
        self._people = people

    async def circles(self) -> Circles:
        """All circles: those that the user is in, by name, then those that they have left or not joined."""
        view = self._people.view

        def work(db: sqlite3.Connection) -> Circles:
            known = [
                *view.circles.values(),
                *(one for one in view.offered.values() if _is_offered(db, view, one)),
            ]
            listed = {one.id for one in known}
            known += [one for one in offers(db, view.me, view.blocked) if one.id not in listed]
            known.sort(key=lambda one: (one.id not in view.circles, one.name.casefold(), one.owner))
            return Circles(tuple(shown_circle(db, view, one) for one in known))

        return await self._env.store.read(work)

    async def circle(self, ref: str) -> Circle:
        view = self._people.view
        found = await self._env.store.read(lambda db: _any_circle(db, view, ref))

        def work(db: sqlite3.Connection) -> Circle:
            kept = circle_work(db, view, found.id, now=self._env.now()) if found.id in view.circles else None
            links = len(open_links(db, view.me, found, self._env.now()))
            return replace(shown_circle(db, view, found), work=kept, links=links)

        return await self._env.store.read(work)

    async def new(self, name: str, request: CircleRequest) -> Circle:
        """Make a circle of these people and the user."""
        view, name = self._people.view, _checked_name(name)
        if any(
            one.owner == view.me and one.name.casefold() == name.casefold() for one in view.circles.values()
        ):
            raise DomainError(
                ErrorCode.CONFLICT,
                f"you already have a circle {name!r}",
                "choose another name, or add people to it",
            )

        people = await self._env.store.read(lambda db: _found(db, view, request.people))
        check_size(len(people) + 1)

        def work(db: sqlite3.Connection) -> list[Record]:
            if holder_of_petname(db, name) is not None:
                raise DomainError(ErrorCode.CONFLICT, f"you call a person {name!r}", "choose another name")
            earlier = known_circle(db, named_circle(view.me, name))
            if isinstance(earlier, Team) or (earlier is not None and earlier.has_changes):
                raise DomainError(
                    ErrorCode.CONFLICT,
                    f"{name!r} is the name of a team that you founded",
                    "choose another name",
                )
            # One of this name may have been deleted: its earlier epochs are not for the new members.
            number = next_number(named_circles(rosters(db)).get(named_circle(view.me, name)))
            choose_circle(db, named_circle(view.me, name), is_in=True)
            return write_roster(
                db,
                self._env,
                name,
                dict.fromkeys(people if len(people) <= MOST_MEMBERS else (), number),
                begin=True,
                start=number,
            )

        await self._change(work)
        if len(people) > MOST_MEMBERS:
            await self.add(name, replace(request, past=True, name=None, yes=True))
        return await self.circle(name)

    async def admin(self, ref: str, request: CircleRequest) -> Circle:
        """Make members admins."""
        circle = find_own_circle(self._people.view, ref)
        warnings = await self.teams.promote(circle, await self._named(request))
        shown = await self.circle(ref)
        if shown.links:
            warnings.append(
                "earlier links find them only on the local network or through you; make a new link"
            )
        return replace(shown, warnings=tuple(warnings))

    async def continue_(self, ref: str, request: CircleRequest) -> Circle:
        """Continue a circle whose admins have gone, as its admin."""
        circle, warnings = await self._continuing.begin(ref, yes=request.yes)
        return replace(await self._present(circle), warnings=tuple(warnings))

    async def unlink(self, ref: str) -> Circle:
        """End all links into a circle, those of other admins too."""
        circle = find_own_circle(self._people.view, ref)
        if isinstance(circle, Team):
            await self.teams.end_links(circle)

        def work(db: sqlite3.Connection) -> list[Record]:
            for saved in saved_invitations(db, own=True):
                if saved.circle == circle.id:
                    remove_invitation(db, saved.number)
            return []

        await self._change(work)
        return _with_warning(await self.circle(ref), "its links no longer work")

    async def add(self, ref: str, request: CircleRequest) -> Circle:
        """Add people to an own circle. They read what comes from now on, and with `past` what is there."""
        if request.name is not None and len(request.people) != 1:
            raise DomainError(ErrorCode.BAD_REQUEST, "a name is for one person", "add one at a time")
        name = None if request.name is None else _checked_member_name(request.name)
        known, named = find_own_circle(self._people.view, ref), await self._named(request)
        renames = name is not None and not request.past and named[0] in known.people
        said = (
            "they can read what is in the circle already"
            if request.past
            else "they read what comes from now on; --past gives them what is there already, too"
        )
        if isinstance(known, Team) or len(known.members.union(named)) > MOST_MEMBERS:
            warnings = await self.teams.add(known, named, request, name)
            return replace(await self.circle(ref), warnings=() if renames else (said, *warnings))
        if renames:
            return await self._change_members(
                ref, request.people, lambda circle, _: circle.last.members, begin=False, name=name
            )

        def members(circle: NamedCircle, people: Sequence[AuthorId]) -> Mapping[AuthorId, int]:
            for person in people:
                gains_past = request.past and circle.last.members.get(person, 0) > circle.last.start
                if person in circle.people and not gains_past:
                    raise self._conflict(f"{self._called(person)} is already in {circle.name}")
            first = circle.last.start if request.past else next_number(circle)
            return {**circle.last.members, **dict.fromkeys(people, first)}

        found = await self._change_members(ref, request.people, members, begin=not request.past, name=name)
        return _with_warning(found, said)

    async def remove(self, ref: str, request: CircleRequest) -> Circle:
        """Take people out of an own circle: they get nothing new."""

        def members(circle: NamedCircle, people: Sequence[AuthorId]) -> Mapping[AuthorId, int]:
            for person in people:
                if person not in circle.members.union(circle.leavers):
                    raise self._conflict(f"{self._called(person)} is not in {circle.name}")
            return {one: first for one, first in circle.last.members.items() if one not in people}

        known = find_own_circle(self._people.view, ref)
        named = await self._named(request, blocked=isinstance(known, Team))
        warnings = await self._env.store.read(lambda db: list(self._after_removal(db, known, named)))
        if isinstance(known, Team):
            warnings += await self.teams.remove(known, named, yes=request.yes)
            return replace(await self.circle(ref), warnings=tuple(warnings))
        found = await self._change_members(ref, request.people, members, begin=True)
        return replace(found, warnings=tuple(warnings))

    def _after_removal(
        self, db: sqlite3.Connection, circle: AnyCircle, people: Sequence[AuthorId]
    ) -> Iterator[str]:
        """Tell the consequences of a removal that is about to happen."""
        view = self._people.view
        yield "they get nothing new, and keep what they have"
        for name in sorted(map(self._called, view.trusted.intersection(people))):
            yield f"you still trust {name}, who goes on reading what you publish to trusted people"
        if open_links(db, view.me, circle, self._env.now()):
            yield "the circle's links no longer work, since they may have one; make a new link for newcomers"

    async def _named(self, request: CircleRequest, *, blocked: bool = False) -> list[AuthorId]:
        if not request.people:
            raise DomainError(ErrorCode.BAD_REQUEST, "no person is named")
        view = self._people.view
        return await self._env.store.read(lambda db: _found(db, view, request.people, blocked=blocked))

    async def accept(self, ref: str, request: CircleRequest) -> Circle:
        """Let the withheld records of former members count, as far as they are here."""
        view, circle = self._people.view, find_own_circle(self._people.view, ref)

        def work(db: sqlite3.Connection) -> list[Record]:
            people = _found(db, view, request.people)
            key = (
                TeamWriter(db, self._env, circle.id).key()
                if isinstance(circle, Team)
                else writing_key(db, view, circle.id)
            )
            if not people or key is None:
                raise DomainError(ErrorCode.BAD_REQUEST, "no person is named")
            for person in people:
                if person not in view.former_members(circle.id):
                    raise self._conflict(f"{self._called(person)} is no former member of {circle.name}")
            return [
                one for person in people for one in write_departure(db, self._env, circle.id, key, person)
            ]

        await self._change(work)
        return _with_warning(await self.circle(ref), "their changes up to now count for all members")

    async def delete(self, ref: str) -> Circle:
        """Remove everybody from an own circle, and the circle from the list."""
        circle = find_own_circle(self._people.view, ref)

        def work(db: sqlite3.Connection) -> list[Record]:
            choose_circle(db, circle.id, is_in=False)
            return (
                [] if isinstance(circle, Team) else write_roster(db, self._env, circle.name, {}, begin=True)
            )

        before = await self.circle(ref)
        if isinstance(circle, Team):
            await self.teams.empty(circle)
        await self._change(work)
        return _with_warning(before, "its members get nothing new, and keep what they have")

    async def leave(self, ref: str, request: CircleRequest = _UNCONFIRMED) -> Circle:
        """Leave a circle: nothing of it comes any more."""
        if (offer := await self._continuing.decline(ref)) is not None:
            return _with_warning(
                await self._present(offer), f"you are no longer asked to follow {self._called(offer.owner)}"
            )
        circle = find_circle(self._people.view, ref)
        me = self._people.view.me
        if isinstance(circle, Team):
            await self.teams.hand_over(circle, yes=request.yes)
        elif circle.owner == me:
            raise DomainError(
                ErrorCode.CONFLICT,
                f"{circle.name} is your own circle",
                "delete it, or name another admin first",
            )
        await self._env.store.write(lambda db: note_leaving(db, me, circle))
        # The new view ends the connections to the members.
        is_refused = (
            await self.tell_admin(circle, Seat(circle.id)) is JoinState.UNKNOWN and me in circle.admins
        )
        if is_refused:
            await self._env.store.write(lambda db: choose_circle(db, circle.id, is_in=True))
        await self._people.circles_changed(())
        if is_refused:
            raise DomainError(
                ErrorCode.CONFLICT,
                f"no other admin takes over {circle.name}: they have not joined it, or are leaving too",
                "name another admin first",
            )
        return await self._present(circle)

    async def join(self, ref: str) -> Circle:
        """Be in a circle again, or in one of somebody whom the user does not trust."""
        if (followed := await self._continuing.come_along(ref)) is not None:
            return replace(await self._present(followed[0]), warnings=tuple(followed[1]))
        view = self._people.view
        known = view.offered if circles_called(view.offered, view, ref) else view.circles
        circle = find_circle(view, ref, known)
        await self._env.store.write(lambda db: note_joining(db, view.me, circle))
        await self._people.circles_changed(())
        joined = await self._present(circle)
        if view.me in circle.admins:
            return joined
        # Also if the roster here lists the user: the one that does not may be on its way.
        state, owner = (
            await self.tell_admin(circle, Seat(circle.id, back=True)),
            "an admin" if isinstance(circle, Team) else view.name(circle.owner)[0],
        )
        if joined.joined or state is JoinState.ADMITTED:
            with suppress(TimeoutError):
                async with asyncio.timeout(_ROSTER_SECONDS):
                    while circle.id not in self._people.view.circles:
                        await self._refreshed.wait()
            return await self._present(circle)
        if state is JoinState.NOT_NOW:
            return _with_warning(joined, f"you are back as soon as this machine reaches {owner}")
        raise DomainError(
            ErrorCode.CONFLICT,
            f"you cannot come back to {circle.name} by yourself",
            f"ask {owner} to add you",
        )

    async def _present(self, circle: AnyCircle) -> Circle:
        view = self._people.view
        known = view.circles.get(circle.id) or view.offered.get(circle.id) or circle
        return await self._env.store.read(lambda db: shown_circle(db, view, known))

    async def _change_members(
        self,
        ref: str,
        refs: Sequence[str],
        members: Callable[[NamedCircle, Sequence[AuthorId]], Mapping[AuthorId, int]],
        *,
        begin: bool,
        name: str | None = None,
    ) -> Circle:
        view, circle = self._people.view, find_own_circle(self._people.view, ref)

        def work(db: sqlite3.Connection) -> list[Record]:
            people = _found(db, view, refs)
            present = roster_circles(db, view.me).get(circle.id)
            if present is None or len(after := members(present, people)) > MOST_MEMBERS:
                raise DomainError(ErrorCode.CONFLICT, f"{circle.name} has just changed", "try again")
            names = None if name is None else {people[0]: name}
            barred = set(people) - after.keys()
            return write_roster(db, self._env, circle.name, after, begin=begin, names=names, barred=barred)

        await self._change(work)
        return await self.circle(ref)

    async def _change(self, work: Callable[[sqlite3.Connection], list[Record]]) -> None:
        grants = await self._env.store.write(work)
        await self._people.circles_changed(grants)
        await self._people.release_keys(grants)

    def _called(self, person: AuthorId) -> str:
        return self._people.view.name(person)[0]

    @staticmethod
    def _conflict(message: str) -> DomainError:
        return DomainError(ErrorCode.CONFLICT, message, "nothing was changed")


def _checked_name(typed: str) -> str:
    name = normalize("NFC", " ".join(typed.split()))
    if not is_circle_name(name) or name.startswith("-"):
        raise DomainError(
            ErrorCode.BAD_REQUEST,
            f"{typed[:80]!r} cannot be the name of a circle",
            f"choose a short name without a slash; it has at most {CIRCLE_NAME_BYTES} bytes",
        )
    if name.casefold() in RESERVED or name.startswith(("did:", "z6Mk")):
        raise DomainError(ErrorCode.BAD_REQUEST, f"{name!r} means something else", "choose another name")
    return name


def _checked_member_name(typed: str) -> str:
    name = normalize("NFC", " ".join(typed.split()))
    if not name or name != member_name(name) or name.casefold() in RESERVED:
        raise DomainError(
            ErrorCode.BAD_REQUEST,
            f"{typed[:80]!r} cannot be a name in a circle",
            f"choose a name without a slash, of at most {MEMBER_NAME_BYTES} bytes",
        )
    return name


def _is_offered(db: sqlite3.Connection, view: PeopleView, circle: AnyCircle) -> bool:
    """Tell a circle that the user can join from one that they deleted, or left as an admin."""
    if isinstance(circle, Team):
        has_left = choices_of_circles(db).get(circle.id) is False and is_leaving(db, view.me, circle)
        return view.me in circle.people.union(circle.leavers) and not (has_left and view.me in circle.admins)
    return circle.owner != view.me


def _found(
    db: sqlite3.Connection, view: PeopleView, refs: Sequence[str], *, blocked: bool = False
) -> list[AuthorId]:
    """The people whom references name, each once. `blocked` ones count only if that is set.

    Raises:
        DomainError: one is unknown, blocked or the user.
    """
    found = list(dict.fromkeys(find_person(db, view, ref) for ref in refs))
    for person in found:
        if person == view.me:
            raise DomainError(
                ErrorCode.CONFLICT,
                "you cannot add or remove yourself",
                "name other people, or leave or delete the circle",
            )
        if view.trust(person) is Trust.BLOCKED and not blocked:
            raise DomainError(
                ErrorCode.CONFLICT,
                f"{view.name(person)[0]} is blocked",
                NextStep(Step.UNBLOCK_PERSON, {"person": did_key(person)}),
            )
    return found


def _any_circle(db: sqlite3.Connection, view: PeopleView, ref: str) -> AnyCircle:
    """A circle that the user is in, or else one that they could join."""
    try:
        return find_circle(view, ref)
    except DomainError as error:
        if error.code != ErrorCode.NO_SUCH_CIRCLE:
            raise
        if not circles_called(view.offered, view, ref) and (offer := offer_called(db, view, ref)):
            return offer
        return find_circle(view, ref, view.offered)


def shown_circle(db: sqlite3.Connection, view: PeopleView, circle: AnyCircle) -> Circle:
    """Describe a circle for the control API."""

    def member(person: AuthorId) -> CircleMember:
        name, claimed = view.name(person)
        past = circle.has_past(person) or person not in circle.people
        return CircleMember(did_key(person), name, claimed, past, person in circle.admins)

    members, team = map(member, circle.members), view.teams.get(circle.id)
    return Circle(
        name=circle_label(view, circle),
        owner=member(circle.owner),
        mine=circle.owner == view.me,
        joined=circle.id in view.circles,
        members=tuple(sorted(members, key=lambda one: (one.name.casefold(), one.id))),
        items=notes_in_circle(db, circle.id),
        leavers=tuple(map(member, sorted(circle.leavers))),
        admin=view.me in circle.admins and circle.id in view.circles,
        continuations=tuple(
            Continuation(full_circle_name(view, one), member(one.owner))
            for one in offers(db, view.me, view.blocked)
            if one.id == circle.id
        ),
        owner_left=circle.owner not in circle.people,
        voided=tuple(map(member, sorted(team.voided))) if team else (),
        outdated=tuple(map(member, sorted(outdated(db, team.people)))) if team else (),
    )


def _with_warning(circle: Circle, text: str) -> Circle:
    return replace(circle, warnings=(text,))
