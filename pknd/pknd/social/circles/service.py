"""The control API's commands for a circle's admins."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator, Sequence
from dataclasses import replace

from pkn_protocol.control.circles import Circle, CircleRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Record
from pkn_protocol.records.rosters import (
    MAX_MEMBERS,
    named_circle,
)
from pkn_protocol.teams.sections import followed_team
from pkn_protocol.teams.team import AnyCircle, readers_of
from pknd.base.errors import DomainError
from pknd.social.circles.arguments import checked_member_name, checked_name, found_people
from pknd.social.circles.commands import stored
from pknd.social.circles.departures import write_departure
from pknd.social.circles.legacy.abilities import Ability, lacking
from pknd.social.circles.legacy.team_rosters import has_rosters
from pknd.social.circles.membership import Membership, find_own_circle, membership
from pknd.social.circles.participation import Participation
from pknd.social.circles.rosters import next_number, write_roster
from pknd.social.circles.section_checks import check_newcomers, check_not_waiting, other_circles
from pknd.social.circles.section_commands import SectionCommands
from pknd.social.circles.sections import repeat_removal
from pknd.social.circles.shown import with_warnings
from pknd.social.circles.team_membership import check_size, conflict, question, refuse, removal_rule
from pknd.social.trust.view import PeopleView
from pknd.storage.store.social.circles import opt_into_circle, rostered_circles, set_circle_choice
from pknd.storage.store.social.invitations import remove_invitation, saved_invitations
from pknd.storage.store.social.mailboxes import saved_mailboxes
from pknd.storage.store.social.people import devices_of, holder_of_petname
from pknd.storage.store.social.teams import known_circle

_NOT_TOLD = "no member is connected; they learn of it when this computer reaches one"


class NamedCircles(SectionCommands, Participation):
    """The `pkn circle` commands."""

    async def new(self, name: str, request: CircleRequest) -> Circle:
        """Create a circle with the user as its owner."""
        if request.team is not None:
            return await self.new_section(name, request.team, request)
        view, name = self._people.view, checked_name(name)
        audience = named_circle(view.me, name)
        if name.casefold() in {one.name.casefold() for one in view.circles.values() if one.owner == view.me}:
            raise conflict(f"you already have a team {name!r}", "choose another name, or add people to it")
        people = await self._env.store.read(lambda db: found_people(db, view, request.people))
        check_size(len(people) + 1)

        def work(db: sqlite3.Connection) -> list[Record]:
            if holder_of_petname(db, name) is not None:
                raise conflict(f"you call a person {name!r}", "choose another name")
            earlier = known_circle(db, audience)
            if earlier is not None and earlier.has_changes:
                raise conflict(f"{name!r} is the name of a team that you founded", "choose another name")
            # One of this name may have been deleted: its earlier epochs are not for the new members.
            number = next_number(rostered_circles(db).get(audience))
            opt_into_circle(db, audience)
            members = dict.fromkeys(people if len(people) <= MAX_MEMBERS else (), number)
            return write_roster(db, self._env, name, members, begin=True, start=number)

        await self.announce(audience, await self._env.store.write(work))
        if len(people) > MAX_MEMBERS:
            await self.add(name, replace(request, past=True, name=None, yes=True))
        return await self.circle(name)

    async def admin(self, ref: str, request: CircleRequest) -> Circle:
        """Promote the members named in the request to admins of the circle `ref`."""
        env, view = self._env, self._people.view
        circle, people = find_own_circle(view, ref), await self.named_people(request)
        told = await self.change_members(
            circle, lambda db, members: members.as_team(db, env).promote(db, env, view, people)
        )
        shown, said = await self.circle(ref), ["admins are equal: each can add and remove anybody, you too"]
        if not all(map(circle.has_past, people)):
            said.append("an admin also reads what was in the team before they joined")
        if readers_of(circle).intersection(people):
            said.append("their withheld changes as a reader now count")
        if not told:
            said.append(_NOT_TOLD)
        if shown.links:
            said.append("earlier links find them only on the local network or through you; make a new link")
        return with_warnings(shown, *said)

    async def unlink(self, ref: str) -> Circle:
        """Revoke all invitations to a circle, including those of other admins."""
        view = self._people.view
        circle = find_own_circle(view, ref)

        def work(db: sqlite3.Connection, members: Membership) -> list[Record] | None:
            for saved in saved_invitations(db, own=True):
                if saved.circle == circle.id:
                    remove_invitation(db, saved.number)
            return members.end_invitations(db, self._env, view)

        told = await self.change_members(circle, work)
        await self._people.circles_changed(())
        said = []
        if unaware := self._people.view.circles.get(circle.id, circle).admins - told - {view.me}:
            said.append(f"{view.listed(unaware)} may still admit guests; repeat this when they are online")
        # Under a roster only the computer that made a link knows it, and nobody is told.
        if view.me not in told and len(await self._env.store.read(lambda db: devices_of(db, view.me))) > 1:
            said.append("your other computers may still admit guests; repeat this there")
        ended = "its links no longer work" + (" on this computer" if said else "")
        return with_warnings(await self.circle(ref), ended, *said)

    async def add(self, ref: str, request: CircleRequest) -> Circle:
        """Add people to a circle, or rename a member."""
        if request.name is not None:
            if len(request.people) != 1:
                raise DomainError(ErrorCode.BAD_REQUEST, "a name is for one person", "add one at a time")
            request = replace(request, name=checked_member_name(request.name))
        env, view = self._env, self._people.view
        circle, people = find_own_circle(view, ref), await self.named_people(request)
        is_rename = request.name is not None and people[0] in circle.people

        def work(db: sqlite3.Connection, members: Membership) -> list[Record]:
            # The member may have left, or been removed, since the view was read.
            if is_rename and people[0] not in stored(db, circle).people:
                refuse(view, people, f"not in {circle.name}")
            check_newcomers(db, view, circle, people)
            return members.add(db, env, view, people, request)

        await self.change_members(circle, work)
        names = self._people.view.listed(people)
        if request.past:
            said = [f"{names} can read what is in the team already"]
        elif is_rename:
            said = []
        else:
            said = [f"{names} can read what comes from now on; --past gives them what is there already, too"]
        readers = readers_of(self._people.view.circles.get(circle.id)).intersection(people) - circle.people
        if readers:
            said.append(f"{self._people.view.listed(readers)} can only read and comment, as before")
        if former := self._people.view.listed(circle.removers.intersection(people) - circle.people):
            said.append(f"as a former admin, {former} could still remove people with an altered pkn")
        return with_warnings(await self.circle(ref), *said, *await self.delays(circle.id))

    async def remove(self, ref: str, request: CircleRequest) -> Circle:
        """Remove people from a circle, so that they cannot read new items."""
        env, view = self._env, self._people.view
        circle = find_own_circle(view, ref)
        people = await self.named_people(request, blocked=not membership(circle).removes_blocked)
        said = [
            f"{view.listed(people)} {'is' if len(people) == 1 else 'are'} out of {circle.name};"
            " they get nothing new, and keep what they have",
            *_fate_of_work(view, circle, people, request),
        ]
        others = circle.people.difference(people, [view.me])
        said += (
            f"you still trust {name}, who goes on reading what you publish to trusted people"
            for name in sorted(view.name(one)[0] for one in view.trusted.intersection(people))
        )
        if await env.store.read(lambda db: membership(circle).invitations(db, view.me, env.now())):
            said.append(
                "the team's links no longer work, since they may have one; make a new link for newcomers"
            )
        is_alone = bool(others) and others.isdisjoint(self._people.online())
        if is_alone and request.strict and not request.yes and circle.people.issuperset(people):
            # For an admin, the same question has a further reason.
            guests = "; people whom they added lately may be out too" if circle.admins & set(people) else ""
            raise question(
                f"no member of {circle.name} is connected, so this computer may lack work of"
                f" {view.listed(people)}; {removal_rule(strict=True)}{guests}",
                "connect to a member first",
            )

        def work(db: sqlite3.Connection, members: Membership) -> list[Record]:
            records = members.remove(db, env, view, people, request)
            return records + repeat_removal(db, env, circle.id, people, strict=request.strict)

        await self.change_members(circle, work)
        said += other_circles(view, self._people.view, circle, people)
        if circle.id in view.teams and view.teams[circle.id].mailbox_hint:
            said.append("take away their access to the storage too, or they can delete the mailbox's files")
            said.append(
                "work of theirs that no member has read from the mailbox yet waits for an admin's yes"
            )
        if is_alone and not circle.people.isdisjoint(people):
            posted = {
                mailbox.circle
                for mailbox in await env.store.read(saved_mailboxes)
                if not (mailbox.problem or mailbox.left_at)
            }
            way = (
                " through the mailbox"
                if (followed_team(circle) or circle.id) in posted
                else ": keep this computer running"
            )
            said.append(
                f"no member is connected, so the removal still has to travel{way};"
                f" members write for {view.listed(people)} until they hear of it"
            )
        old = await env.store.read(lambda db: lacking(db, circle.people.difference(people), Ability.TEAM_LOG))
        if old and not (view.me == circle.owner and has_rosters(circle)):
            said.append(
                f"the older pkn of {self._people.view.listed(old)} learns of removals from the founder alone,"
                " and writes for them until then"
            )
        return with_warnings(await self.circle(ref), *said, *await self.delays(circle.id))

    async def accept(self, ref: str, request: CircleRequest) -> Circle:
        """Accept the hidden changes of the named former members or readers, so that all members see them."""
        env, view = self._env, self._people.view
        circle = find_own_circle(view, ref)
        people = await self.named_people(request)
        if circle.former.union(readers_of(circle)).issuperset(people):
            await self._take_unread(circle.id, people)

        def work(db: sqlite3.Connection) -> list[Record]:
            check_not_waiting(db, view, circle.id)
            key = membership(stored(db, circle)).ensure_key(db, env)
            if key is None:
                raise DomainError(
                    ErrorCode.BAD_REQUEST,
                    f"the key of {circle.name} is not on this computer yet",
                    "try again when another member is online",
                )
            others = [one for one in people if one not in circle.former | readers_of(circle)]
            refuse(view, others[:1], f"no reader or former member of {circle.name}")
            # Records that arrive after their author's removal stay hidden until an admin lists them.
            return [
                one
                for person in people
                for one in write_departure(db, env, circle.id, key, person, strict=True)
            ]

        await self.announce(circle.id, await env.store.write(work))
        return with_warnings(await self.circle(ref), "their changes up to now count for all members")

    async def delete(self, ref: str) -> Circle:
        """Remove all members of a circle, and stop listing it."""
        view = self._people.view
        circle, before = find_own_circle(view, ref), await self.circle(ref)
        await self.change_members(circle, lambda db, members: members.clear(db, self._env, view))
        await self._env.store.write(lambda db: set_circle_choice(db, circle.id, is_in=False))
        await self._people.circles_changed(())
        return with_warnings(before, "its members get nothing new, and keep what they have")


def _fate_of_work(
    view: PeopleView, circle: AnyCircle, people: Sequence[AuthorId], request: CircleRequest
) -> Iterator[str]:
    """Yield messages that tell the user which work of the removed people stays visible."""
    readers = readers_of(circle).intersection(people)
    if circle.people.intersection(people) - readers:
        yield removal_rule(request.strict)
    if readers:
        yield (
            f"{view.listed(readers)} could only read: their earlier pages stay,"
            " and the comments that have arrived here"
        )
        if any(readers & (one.people - readers_of(one)) for one in view.sections_of(circle.id)):
            yield f"in the sections, {removal_rule(request.strict)}"
    if request.strict and (gone := view.listed(set(people) - circle.people)):
        yield f"it is too late for a strict removal of {gone}, who left before; their earlier work stays"
    if not request.strict and (admins := view.listed(circle.admins.intersection(people))):
        yield f"erasures and changes of other people's notes by {admins} count only if this computer has them"
