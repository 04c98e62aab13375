"""The control API's commands for named circles."""

from __future__ import annotations

import sqlite3
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Protocol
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
    is_circle_name,
    member_name,
    named_circle,
    named_circles,
)
from pkn_protocol.teams.team import AnyCircle
from pknd.base.errors import DomainError
from pknd.social.circles import continuations
from pknd.social.circles.continuations import offer_called, offers
from pknd.social.circles.departures import write_departure
from pknd.social.circles.membership import Membership, find_own_circle, membership
from pknd.social.circles.older_members import seen_older
from pknd.social.circles.rosters import next_number, write_roster
from pknd.social.circles.team_membership import check_size, conflict, question, refuse, removal_rule
from pknd.social.circles.team_rosters import has_rosters, outdated
from pknd.social.circles.work_report import circle_work
from pknd.social.trust.audiences import circle_label, circles_called, find_circle, full_circle_name
from pknd.social.trust.member_names import RESERVED
from pknd.social.trust.references import find_person
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.places import notes_in_circle
from pknd.storage.store.social.circles import choose_circle, rosters
from pknd.storage.store.social.invitations import remove_invitation, saved_invitations
from pknd.storage.store.social.people import holder_of_petname
from pknd.storage.store.social.teams import known_circle, known_circles

_ROSTER_SECONDS = 5.0
"""Time that `join` waits for the new member list after an admin has agreed."""
_HANDOVER_SECONDS = 15
"""Time that a leaving admin waits for members to copy the items that only this machine has."""
_UNCONFIRMED = CircleRequest()
_NOT_TOLD = "no member is connected; they learn of it when this machine reaches one"


class People(CurrentView, Protocol):
    """The methods of the people service that circles call, declared here to avoid an import cycle."""

    online: Callable[[], frozenset[AuthorId]]

    async def circles_changed(self, grants: Sequence[Record]) -> None: ...
    async def release_circles(self, circles: Iterable[str]) -> None: ...


class NamedCircles:
    """The `pkn circle` commands."""

    def __init__(
        self,
        env: Environment,
        people: People,
        *,
        # Syncs a circle's member list with the connected members, and returns the members reached.
        compare: Callable[[str], Awaitable[set[AuthorId]]],
        tell_admins: Callable[[AnyCircle, Seat], Awaitable[JoinState]],  # Asks to leave or return.
        ask_for_copies: Callable[[], None],  # Asks members to copy the user's items.
    ) -> None:
        self._compare, self._tell_admins, self._ask_for_copies = compare, tell_admins, ask_for_copies
        self._env = env
        self._people = people

    async def circles(self) -> Circles:
        """List the user's circles by name, then the circles that the user could join."""
        view = self._people.view

        def work(db: sqlite3.Connection) -> Circles:
            known = [
                *view.circles.values(),
                *(one for one in view.offered.values() if membership(one).is_offered(db, view.me)),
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
            invitations = membership(found).invitations(db, view.me, self._env.now())
            return replace(shown_circle(db, view, found), work=kept, links=len(invitations))

        return await self._env.store.read(work)

    async def new(self, name: str, request: CircleRequest) -> Circle:
        """Create a circle with the user as its owner."""
        view, name = self._people.view, _checked_name(name)
        audience = named_circle(view.me, name)
        if name.casefold() in {one.name.casefold() for one in view.circles.values() if one.owner == view.me}:
            raise conflict(f"you already have a circle {name!r}", "choose another name, or add people to it")
        people = await self._env.store.read(lambda db: _found(db, view, request.people))
        check_size(len(people) + 1)

        def work(db: sqlite3.Connection) -> list[Record]:
            if holder_of_petname(db, name) is not None:
                raise conflict(f"you call a person {name!r}", "choose another name")
            earlier = known_circle(db, audience)
            if earlier is not None and earlier.has_changes:
                raise conflict(f"{name!r} is the name of a team that you founded", "choose another name")
            # One of this name may have been deleted: its earlier epochs are not for the new members.
            number = next_number(named_circles(rosters(db)).get(audience))
            choose_circle(db, audience, is_in=True)
            members = dict.fromkeys(people if len(people) <= MOST_MEMBERS else (), number)
            return write_roster(db, self._env, name, members, begin=True, start=number)

        await self._announce(audience, await self._env.store.write(work))
        if len(people) > MOST_MEMBERS:
            await self.add(name, replace(request, past=True, name=None, yes=True))
        return await self.circle(name)

    async def admin(self, ref: str, request: CircleRequest) -> Circle:
        """Promote the members named in the request to admins of the circle `ref`."""
        env, view = self._env, self._people.view
        circle, people = find_own_circle(view, ref), await self._named(request)
        told = await self._change_members(
            circle, lambda db, members: members.as_team(db, env).promote(db, env, view, people)
        )
        shown, said = await self.circle(ref), ["admins are equal: each can add and remove anybody, you too"]
        if not all(map(circle.has_past, people)):
            said.append("an admin also reads what was in the circle before they joined")
        if not told:
            said.append(_NOT_TOLD)
        if shown.links:
            said.append("earlier links find them only on the local network or through you; make a new link")
        return _with_warnings(shown, *said)

    async def continue_(self, ref: str, request: CircleRequest) -> Circle:
        """Make the user the admin of a circle whose admins are gone. A former member may do this too."""
        env, view, online = self._env, self._people.view, self._people.online()
        is_member = circles_called(view.circles, view, ref)
        found = find_circle(view, ref, view.circles if is_member else await env.store.read(known_circles))
        await self._compare(found.id)

        def work(db: sqlite3.Connection) -> tuple[AnyCircle, list[Record]]:
            old = _stored(db, found)
            if view.me in old.admins:
                raise conflict(f"you are an admin of {old.name}", "it needs no other beginning")
            if not request.yes and (
                doubts := "; ".join(continuations.doubts(db, env, self._people.view, old, online))
            ):
                raise question(doubts, "talk to the members first")
            return old, continuations.continue_circle(db, env, old)

        old, records = await env.store.write(work)
        await self._announce(old.id, records)
        said = ["you are its admin; each member is asked to come along, and gets your new items only then"]
        if old.admins:
            said.append(f"earlier admins are out until you add them: {self._people.view.listed(old.admins)}")
        return _with_warnings(await self._present(old), *said)

    async def unlink(self, ref: str) -> Circle:
        """Revoke all invitations to a circle, including those of other admins."""
        view = self._people.view
        circle = find_own_circle(view, ref)

        def work(db: sqlite3.Connection, members: Membership) -> list[Record] | None:
            for saved in saved_invitations(db, own=True):
                if saved.circle == circle.id:
                    remove_invitation(db, saved.number)
            return members.end_invitations(db, self._env, view)

        await self._change_members(circle, work)
        await self._people.circles_changed(())
        return _with_warnings(await self.circle(ref), "its links no longer work")

    async def add(self, ref: str, request: CircleRequest) -> Circle:
        """Add people to a circle, or rename a member."""
        if request.name is not None:
            if len(request.people) != 1:
                raise DomainError(ErrorCode.BAD_REQUEST, "a name is for one person", "add one at a time")
            request = replace(request, name=_checked_member_name(request.name))
        env, view = self._env, self._people.view
        circle, people = find_own_circle(view, ref), await self._named(request)
        is_rename = request.name is not None and people[0] in circle.people

        def work(db: sqlite3.Connection, members: Membership) -> list[Record]:
            # The member may have left, or been removed, since the view was read.
            if is_rename and people[0] not in _stored(db, circle).people:
                refuse(view, people, f"not in {circle.name}")
            return members.add(db, env, view, people, request)

        await self._change_members(circle, work)
        if request.past:
            said = ["they can read what is in the circle already"]
        elif is_rename:
            said = []
        else:
            said = ["they read what comes from now on; --past gives them what is there already, too"]
        if former := self._people.view.listed(circle.removers.intersection(people) - circle.people):
            said.append(f"as a former admin, {former} could still remove people with an altered pkn")
        return _with_warnings(await self.circle(ref), *said)

    async def remove(self, ref: str, request: CircleRequest) -> Circle:
        """Remove people from a circle, so that they cannot read new items."""
        env, view = self._env, self._people.view
        circle = find_own_circle(view, ref)
        people = await self._named(request, blocked=not membership(circle).removes_blocked)
        said = [
            "they get nothing new, and keep what they have",
            *_fate_of_work(view, circle, people, request),
        ]
        others = circle.people.difference(people, [view.me])
        said += (
            f"you still trust {name}, who goes on reading what you publish to trusted people"
            for name in sorted(view.name(one)[0] for one in view.trusted.intersection(people))
        )
        if await env.store.read(lambda db: membership(circle).invitations(db, view.me, env.now())):
            said.append(
                "the circle's links no longer work, since they may have one; make a new link for newcomers"
            )
        is_alone = bool(others) and others.isdisjoint(self._people.online())
        if is_alone and request.strict and not request.yes and circle.people.issuperset(people):
            # For an admin, the same question has a further reason.
            guests = "; people whom they added lately may be out too" if circle.admins & set(people) else ""
            raise question(
                f"no member of {circle.name} is connected, so this machine may lack work of"
                f" {view.listed(people)}; {removal_rule(strict=True)}{guests}",
                "connect to a member first",
            )
        await self._change_members(circle, lambda db, members: members.remove(db, env, view, people, request))
        if is_alone:
            said.append(_NOT_TOLD)
        old = await env.store.read(lambda db: outdated(db, circle.people.difference(people)))
        if old and not (view.me == circle.owner and has_rosters(circle)):
            said.append(
                f"the older pkn of {self._people.view.listed(old)} learns of removals from the founder alone,"
                " and writes for them until then"
            )
        return _with_warnings(await self.circle(ref), *said)

    async def accept(self, ref: str, request: CircleRequest) -> Circle:
        """Show the records of former members that were hidden because they arrived too late."""
        env, view = self._env, self._people.view
        circle = find_own_circle(view, ref)

        def work(db: sqlite3.Connection) -> list[Record]:
            people = _found(db, view, request.people)
            key = membership(_stored(db, circle)).ensure_key(db, env)
            if not people or key is None:
                raise DomainError(ErrorCode.BAD_REQUEST, "no person is named")
            others = [one for one in people if one not in circle.former]
            refuse(view, others[:1], f"no former member of {circle.name}")
            # Records that arrive after their author's removal stay hidden until an admin lists them.
            return [
                one
                for person in people
                for one in write_departure(db, env, circle.id, key, person, strict=True)
            ]

        await self._announce(circle.id, await env.store.write(work))
        return _with_warnings(await self.circle(ref), "their changes up to now count for all members")

    async def delete(self, ref: str) -> Circle:
        """Remove all members of a circle, and stop listing it."""
        view = self._people.view
        circle, before = find_own_circle(view, ref), await self.circle(ref)
        await self._change_members(circle, lambda db, members: members.clear(db, self._env, view))
        await self._env.store.write(lambda db: choose_circle(db, circle.id, is_in=False))
        await self._people.circles_changed(())
        return _with_warnings(before, "its members get nothing new, and keep what they have")

    async def leave(self, ref: str, request: CircleRequest = _UNCONFIRMED) -> Circle:
        """Leave a circle, or decline a member's offer to become the circle's new admin."""
        store, view = self._env.store, self._people.view
        if "/" in ref and (offer := await store.read(lambda db: offer_called(db, view, ref))):
            await store.write(lambda db: continuations.note_answered(db, offer))
            said = f"you are no longer asked to follow {self._people.view.listed([offer.owner])}"
            return _with_warnings(await self._present(offer), said)
        circle = find_circle(view, ref)
        await self._hand_over(circle, yes=request.yes)
        await store.write(lambda db: membership(circle).note_choice(db, view.me, is_in=False))
        # The new view ends the connections to the members.
        state = await self._tell_admins(circle, Seat(circle.id))
        if is_refused := state is JoinState.UNKNOWN and view.me in circle.admins:
            await store.write(lambda db: choose_circle(db, circle.id, is_in=True))
        await self._people.circles_changed(())
        if is_refused:
            raise conflict(
                f"no other admin takes over {circle.name}: they have not joined it, or are leaving too",
                "name another admin first",
            )
        notes = ["what you wrote until now stays in the circle"]
        if state is JoinState.NOT_NOW:
            notes.append("no admin is connected; you leave its list when this machine reaches one")
        return _with_warnings(await self._present(circle), *notes)

    async def join(self, ref: str) -> Circle:
        """Join or rejoin a circle, or accept a member's offer to become the circle's new admin."""
        store, view = self._env.store, self._people.view
        if chosen := await store.read(lambda db: continuations.continuation_to_join(db, view, ref)):
            await store.write(lambda db: continuations.follow(db, chosen.id, chosen.root))
            await self._announce(chosen.id, [])
            admins = self._people.view.listed(chosen.admins) or "none"
            said = [f"the admins of {chosen.name} are now: {admins}"]
            if (before := view.circles.get(chosen.id)) is not None:
                said.append(f"to go back, join {full_circle_name(view, before)}")
            return _with_warnings(await self._present(chosen), *said)
        known = view.offered if circles_called(view.offered, view, ref) else view.circles
        circle = find_circle(view, ref, known)
        await store.write(lambda db: membership(circle).note_choice(db, view.me, is_in=True))
        await self._people.circles_changed(())
        joined = await self._present(circle)
        if view.me in circle.admins:
            return joined
        # Also if the roster here lists the user: the one that does not may be on its way.
        state = await self._tell_admins(circle, Seat(circle.id, back=True))
        if joined.joined or state is JoinState.ADMITTED:
            await store.changes.until(
                lambda: circle.id in self._people.view.circles, Topic.PEOPLE, seconds=_ROSTER_SECONDS
            )
            return await self._present(circle)
        admin = membership(circle).approver_name(view)
        if state is JoinState.NOT_NOW:
            return _with_warnings(joined, f"you are back as soon as this machine reaches {admin}")
        raise conflict(f"you cannot come back to {circle.name} by yourself", f"ask {admin} to add you")

    async def _hand_over(self, circle: AnyCircle, *, yes: bool) -> None:
        """Check that the user may leave a circle. If the user is an admin, wait for copies of their items."""
        store, reached, view = self._env.store, await self._compare(circle.id), self._people.view
        circle = await store.read(lambda db: _stored(db, circle))
        await store.read(lambda db: membership(circle).check_leaving(db, view, reached, yes=yes))

        def is_copied(db: sqlite3.Connection) -> bool:
            work = circle_work(db, self._people.view, circle.id, now=self._env.now())
            return all(one.author != did_key(view.me) for one in work.single)

        if view.me not in circle.admins or await store.read(is_copied):
            return
        # A member does not announce its copy, so it is asked again each second.
        for _ in range(_HANDOVER_SECONDS):
            self._ask_for_copies()
            if await store.changes.until(lambda: store.read(is_copied), Topic.COMMITS, seconds=1, gather=0.1):
                return
        if not yes:
            raise question(
                f"some of your items in {circle.name} are on this machine only",
                "wait until the circle lists none",
            )

    async def _named(self, request: CircleRequest, *, blocked: bool = False) -> list[AuthorId]:
        if not request.people:
            raise DomainError(ErrorCode.BAD_REQUEST, "no person is named")
        view = self._people.view
        return await self._env.store.read(lambda db: _found(db, view, request.people, blocked=blocked))

    async def _present(self, circle: AnyCircle) -> Circle:
        view = self._people.view
        known = view.circles.get(circle.id) or view.offered.get(circle.id) or circle
        return await self._env.store.read(lambda db: shown_circle(db, view, known))

    async def _change_members(
        self, circle: AnyCircle, work: Callable[[sqlite3.Connection, Membership], list[Record] | None]
    ) -> set[AuthorId]:
        """Run a function that changes a circle's members. Return the members who were told of the change."""
        await self._compare(circle.id)
        records = await self._env.store.write(lambda db: work(db, membership(_stored(db, circle))))
        return set() if records is None else await self._announce(circle.id, records)

    async def _announce(self, circle: str, records: Sequence[Record]) -> set[AuthorId]:
        await self._people.circles_changed(records)
        await self._people.release_circles([circle])
        return await self._compare(circle)


def _stored(db: sqlite3.Connection, circle: AnyCircle) -> AnyCircle:
    return known_circle(db, circle.id) or circle


def _fate_of_work(
    view: PeopleView, circle: AnyCircle, people: Sequence[AuthorId], request: CircleRequest
) -> Iterator[str]:
    """Say what a removal means for the work of the removed people."""
    if not circle.people.isdisjoint(people):
        yield removal_rule(request.strict)
    if request.strict and (gone := view.listed(set(people) - circle.people)):
        yield f"it is too late for a strict removal of {gone}, who left before; their earlier work stays"
    if not request.strict and (admins := view.listed(circle.admins.intersection(people))):
        yield f"erasures and changes of other people's notes by {admins} count only if this machine has them"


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


def _found(
    db: sqlite3.Connection, view: PeopleView, refs: Sequence[str], *, blocked: bool = False
) -> list[AuthorId]:
    """Find the people that the user named in a circle command."""
    found = list(dict.fromkeys(find_person(db, view, ref) for ref in refs))
    for person in found:
        if person == view.me:
            raise conflict(
                "you cannot add or remove yourself", "name other people, or leave or delete the circle"
            )
        if view.trust(person) is Trust.BLOCKED and not blocked:
            raise conflict(
                f"{view.name(person)[0]} is blocked",
                NextStep(Step.UNBLOCK_PERSON, {"person": did_key(person)}),
            )
    return found


def _any_circle(db: sqlite3.Connection, view: PeopleView, ref: str) -> AnyCircle:
    """Find a circle by name: first among those that the user is in, then among those the user could join."""
    try:
        return find_circle(view, ref)
    except DomainError as error:
        if error.code != ErrorCode.NO_SUCH_CIRCLE:
            raise
        if not circles_called(view.offered, view, ref) and (offer := offer_called(db, view, ref)):
            return offer
        return find_circle(view, ref, view.offered)


def shown_circle(db: sqlite3.Connection, view: PeopleView, circle: AnyCircle) -> Circle:
    """Build the control API's description of a circle."""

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
        older=tuple(map(member, sorted(seen_older(db, view, circle.people)))),
    )


def _with_warnings(circle: Circle, *texts: str) -> Circle:
    return replace(circle, warnings=texts)
