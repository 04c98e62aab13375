"""Named circles as the control API has them: making one, and who is in it."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from unicodedata import normalize

from pkn_protocol.channel.messages import JoinState, Seat
from pkn_protocol.control.circles import Circle, CircleMember, CircleRequest, Circles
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
from pknd.base.errors import DomainError
from pknd.base.wakeup import Wakeup
from pknd.social.people.circle_work import circle_work
from pknd.social.people.references import find_person
from pknd.social.people.service import People
from pknd.social.trust.audiences import circle_label, circles_called, find_circle, find_own_circle
from pknd.social.trust.departures import write_departure, writing_key
from pknd.social.trust.member_names import RESERVED
from pknd.social.trust.named_circles import next_number, write_roster
from pknd.social.trust.seats import is_suspended
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.social.circles import choose_circle, items_in, rosters
from pknd.storage.store.social.invitations import saved_invitations
from pknd.storage.store.social.people import holder_of_petname

_ROSTER_SECONDS = 5.0
"""The user waits so long for the roster of an owner who has let them come back."""


class NamedCircles:
    """The circles that the user made, or was added to."""

    def __init__(self, env: Environment, people: People) -> None:
        self.tell_owner: Callable[[AuthorId, Seat], Awaitable[JoinState]]
        """Set by the network."""
        self._refreshed = Wakeup()
        people.refreshed.add(self._refreshed.set)
        self._env = env
        self._people = people

    async def circles(self) -> Circles:
        """All circles: those that the user is in, by name, then those that they have left or not joined."""
        view = self._people.view

        def work(db: sqlite3.Connection) -> Circles:
            known = [*view.circles.values(), *(one for one in view.offered.values() if one.owner != view.me)]
            known.sort(key=lambda one: (one.id not in view.circles, one.name.casefold(), one.owner))
            return Circles(tuple(shown_circle(db, view, one) for one in known))

        return await self._env.store.read(work)

    async def circle(self, ref: str) -> Circle:
        view = self._people.view
        found = _any_circle(view, ref)

        def work(db: sqlite3.Connection) -> Circle:
            kept = circle_work(db, view, found.id, now=self._env.now()) if found.id in view.circles else None
            return replace(shown_circle(db, view, found), work=kept)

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

        def work(db: sqlite3.Connection) -> list[Record]:
            if holder_of_petname(db, name) is not None:
                raise DomainError(ErrorCode.CONFLICT, f"you call a person {name!r}", "choose another name")
            people = _found(db, view, request.people)
            _check_number(len(people))
            # One of this name may have been deleted: its earlier epochs are not for the new members.
            number = next_number(named_circles(rosters(db)).get(named_circle(view.me, name)))
            choose_circle(db, named_circle(view.me, name), is_in=True)
            return write_roster(db, self._env, name, dict.fromkeys(people, number), begin=True, start=number)

        await self._change(work)
        return await self.circle(name)

    async def add(self, ref: str, request: CircleRequest) -> Circle:
        """Add people to an own circle. They read what comes from now on, and with `past` what is there."""
        if request.name is not None and len(request.people) != 1:
            raise DomainError(ErrorCode.BAD_REQUEST, "a name is for one person", "add one at a time")
        name = None if request.name is None else _checked_member_name(request.name)
        if name is not None and not request.past and await self._is_member(ref, request.people[0]):
            return await self._change_members(
                ref, request.people, lambda circle, _: circle.last.members, begin=False, name=name
            )

        def members(circle: NamedCircle, people: Sequence[AuthorId]) -> Mapping[AuthorId, int]:
            for person in people:
                gains_past = request.past and circle.last.members.get(person, 0) > circle.last.start
                if person in circle.people and not gains_past:
                    raise self._conflict(f"{self._called(person)} is already in {circle.name}")
            _check_number(len(circle.members.union(people)))
            first = circle.last.start if request.past else next_number(circle)
            return {**circle.last.members, **dict.fromkeys(people, first)}

        found = await self._change_members(ref, request.people, members, begin=not request.past, name=name)
        said = (
            "they can read what is in the circle already"
            if request.past
            else "they read what comes from now on; --past gives them what is there already, too"
        )
        return _with_warning(found, said)

    async def remove(self, ref: str, request: CircleRequest) -> Circle:
        """Take people out of an own circle: they get nothing new."""

        def members(circle: NamedCircle, people: Sequence[AuthorId]) -> Mapping[AuthorId, int]:
            for person in people:
                if person not in circle.members.union(circle.leavers):
                    raise self._conflict(f"{self._called(person)} is not in {circle.name}")
            return {one: first for one, first in circle.last.members.items() if one not in people}

        view = self._people.view
        audience = find_own_circle(view, ref).id
        warnings = await self._env.store.read(
            lambda db: list(self._after_removal(db, audience, _found(db, view, request.people)))
        )
        found = await self._change_members(ref, request.people, members, begin=True)
        return replace(found, warnings=tuple(warnings))

    def _after_removal(
        self, db: sqlite3.Connection, audience: str, people: Sequence[AuthorId]
    ) -> Iterator[str]:
        """Tell the consequences of a removal that is about to happen."""
        view = self._people.view
        yield "they get nothing new, and keep what they have"
        for name in sorted(map(self._called, view.trusted.intersection(people))):
            yield f"you still trust {name}, who goes on reading what you publish to trusted people"
        links = [one for one in saved_invitations(db, own=True) if one.circle == audience]
        if any(one.content.expires > self._env.now() and not is_suspended(db, view.me, one) for one in links):
            yield "the circle's links no longer work, since they may have one; make a new link for newcomers"

    async def _is_member(self, ref: str, person: str) -> bool:
        view = self._people.view
        return (
            await self._env.store.read(lambda db: find_person(db, view, person))
            in find_circle(view, ref).members
        )

    async def accept(self, ref: str, request: CircleRequest) -> Circle:
        """Let the withheld records of former members count, as far as they are here."""
        view, circle = self._people.view, find_own_circle(self._people.view, ref)

        def work(db: sqlite3.Connection) -> list[Record]:
            people, key = _found(db, view, request.people), writing_key(db, view, circle.id)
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
            return write_roster(db, self._env, circle.name, {}, begin=True)

        before = await self.circle(ref)
        await self._change(work)
        return _with_warning(before, "its members get nothing new, and keep what they have")

    async def leave(self, ref: str) -> Circle:
        """Leave somebody else's circle: nothing of it comes any more."""
        circle = find_circle(self._people.view, ref)
        if circle.owner == self._people.view.me:
            raise DomainError(
                ErrorCode.CONFLICT, f"{circle.name} is your own circle", "delete it, or remove people from it"
            )
        await self._env.store.write(lambda db: choose_circle(db, circle.id, is_in=False))
        # The new view ends the connections to the members.
        await self.tell_owner(circle.owner, Seat(circle.id))
        await self._people.circles_changed(())
        return await self._present(circle)

    async def join(self, ref: str) -> Circle:
        """Be in a circle again, or in one of somebody whom the user does not trust."""
        view = self._people.view
        known = view.offered if circles_called(view.offered, view, ref) else view.circles
        circle = find_circle(view, ref, known)
        await self._env.store.write(lambda db: choose_circle(db, circle.id, is_in=True))
        await self._people.circles_changed(())
        joined = await self._present(circle)
        if circle.owner == view.me:
            return joined
        # Also if the roster here lists the user: the one that does not may be on its way.
        state, owner = (
            await self.tell_owner(circle.owner, Seat(circle.id, back=True)),
            view.name(circle.owner)[0],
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

    async def _present(self, circle: NamedCircle) -> Circle:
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
            if not people:
                raise DomainError(ErrorCode.BAD_REQUEST, "no person is named")
            present = named_circles(rosters(db))[circle.id]
            after, names = members(present, people), None if name is None else {people[0]: name}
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


def _check_number(people: int) -> None:
    if people > MOST_MEMBERS:
        raise DomainError(
            ErrorCode.TOO_MANY,
            f"a circle has at most {MOST_MEMBERS} people beside its owner",
            "make a second one",
        )


def _found(db: sqlite3.Connection, view: PeopleView, refs: Sequence[str]) -> list[AuthorId]:
    """The people whom references name, each once.

    Raises:
        DomainError: one is unknown, blocked or the user.
    """
    found = list(dict.fromkeys(find_person(db, view, ref) for ref in refs))
    for person in found:
        if person == view.me:
            raise DomainError(
                ErrorCode.CONFLICT,
                "you cannot add or remove yourself",
                "name other people, or delete the circle",
            )
        if view.trust(person) is Trust.BLOCKED:
            raise DomainError(
                ErrorCode.CONFLICT,
                f"{view.name(person)[0]} is blocked",
                NextStep(Step.UNBLOCK_PERSON, {"person": did_key(person)}),
            )
    return found


def _any_circle(view: PeopleView, ref: str) -> NamedCircle:
    """A circle that the user is in, or else one that they could join."""
    try:
        return find_circle(view, ref)
    except DomainError as error:
        if error.code != ErrorCode.NO_SUCH_CIRCLE or not view.offered:
            raise
        return find_circle(view, ref, view.offered)


def shown_circle(db: sqlite3.Connection, view: PeopleView, circle: NamedCircle) -> Circle:
    """Describe a circle for the control API."""

    def member(person: AuthorId, *, past: bool = True) -> CircleMember:
        name, claimed = view.name(person)
        return CircleMember(did_key(person), name, claimed, past)

    members = [member(one, past=since <= circle.last.start) for one, since in circle.last.members.items()]
    return Circle(
        name=circle_label(view, circle),
        owner=member(circle.owner),
        mine=circle.owner == view.me,
        joined=circle.id in view.circles,
        members=tuple(sorted(members, key=lambda one: (one.name.casefold(), one.id))),
        items=items_in(db, circle.epochs),
        leavers=tuple(map(member, sorted(circle.leavers))),
    )


def _with_warning(circle: Circle, text: str) -> Circle:
    return replace(circle, warnings=(text,))
