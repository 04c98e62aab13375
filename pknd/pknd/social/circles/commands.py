"""Base class of the `pkn circle` commands. It shows circles, and saves and sends out member changes."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Awaitable, Callable, Collection, Iterable, Sequence
from dataclasses import replace
from typing import Protocol

from pkn_protocol.channel.messages import JoinState, Seat
from pkn_protocol.control.circles import Circle, CircleRequest, Circles
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Record
from pkn_protocol.teams.team import AnyCircle
from pknd.base.errors import DomainError
from pknd.social.circles.arguments import any_circle, found_people
from pknd.social.circles.continuations import offers
from pknd.social.circles.legacy.abilities import Ability, lacking
from pknd.social.circles.membership import Membership, membership
from pknd.social.circles.section_checks import under_their_teams
from pknd.social.circles.shown import shown_circle, with_presence
from pknd.social.circles.work_report import circle_work
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.records.removed_devices import removed_at
from pknd.storage.store.settings import ROSTER_CORRECTED_AT
from pknd.storage.store.social.teams import known_circle


class PeopleCallbacks(CurrentView, Protocol):
    """The methods of the people service that circles call, declared here to avoid an import cycle."""

    online: Callable[[], frozenset[AuthorId]]

    async def circles_changed(self, grants: Sequence[Record]) -> None: ...
    async def release_circles(self, circles: Iterable[str]) -> None: ...


class CircleCommands:
    """The commands that show circles, and the steps that all other circle commands share."""

    def __init__(
        self,
        env: Environment,
        people: PeopleCallbacks,
        *,
        # Syncs a circle's member list with the connected members, and returns the members reached.
        compare: Callable[[str], Awaitable[set[AuthorId]]],
        tell_admins: Callable[[AnyCircle, Seat], Awaitable[JoinState]],  # Asks to leave or return.
        ask_for_copies: Callable[[], None],  # Asks members to copy the user's items.
        # Takes the records that former members left in a circle's mailbox.
        take_unread: Callable[[str, Sequence[AuthorId]], Awaitable[None]],
        # Names the computers of these people that refuse a change for its date.
        clock_warnings: Callable[[Collection[AuthorId]], list[str]] = lambda people: [],
    ) -> None:
        self._compare, self._tell_admins, self._ask_for_copies = compare, tell_admins, ask_for_copies
        self._take_unread, self._clock_warnings = take_unread, clock_warnings
        self._env = env
        self._people = people

    async def circles(self, *, counted: bool = True) -> Circles:
        """List the user's circles by name, then those the user could join. If `counted`, count items too."""
        view = self._people.view

        def work(db: sqlite3.Connection) -> Circles:
            known = [
                *view.circles.values(),
                *(one for one in view.offered.values() if membership(one).is_offered(db, view.me)),
            ]
            listed = {one.id for one in known}
            known += [one for one in offers(db, view.me, view.blocked) if one.id not in listed]
            known.sort(key=lambda one: (one.id not in view.circles, one.name.casefold(), one.owner))
            return Circles(
                tuple(shown_circle(db, view, one, counted=counted) for one in under_their_teams(known))
            )

        return await self._env.store.read(work)

    async def circle(self, ref: str, *, copies: bool = True) -> Circle:
        view = self._people.view
        online = self._people.online() | {view.me}
        found = await self._env.store.read(lambda db: any_circle(db, view, ref))

        def work(db: sqlite3.Connection) -> Circle:
            kept = (
                circle_work(db, view, found.id, now=self._env.now(), copies=copies)
                if found.id in view.circles
                else None
            )
            invitations = membership(found).invitations(db, view.me, self._env.now())
            shown = with_presence(db, shown_circle(db, view, found), online)
            return replace(shown, work=kept, links=len(invitations))

        return await self._env.store.read(work)

    async def named_people(self, request: CircleRequest, *, blocked: bool = False) -> list[AuthorId]:
        if not request.people:
            raise DomainError(ErrorCode.BAD_REQUEST, "no person is named")
        view = self._people.view
        return await self._env.store.read(lambda db: found_people(db, view, request.people, blocked=blocked))

    async def present(self, circle: AnyCircle) -> Circle:
        view = self._people.view
        known = view.circles.get(circle.id) or view.offered.get(circle.id) or circle
        return await self._env.store.read(lambda db: shown_circle(db, view, known))

    async def change_members(
        self, circle: AnyCircle, work: Callable[[sqlite3.Connection, Membership], list[Record] | None]
    ) -> set[AuthorId]:
        """Run a function that changes a circle's members. Return the members who were told of the change."""

        def change(db: sqlite3.Connection) -> list[Record] | None:
            records = work(db, membership(stored(db, circle)))
            if records and removed_at(db, self._env.keys.author, self._env.keys.device) is not None:
                raise DomainError(
                    ErrorCode.CONFLICT, "this computer was removed from your devices", "use another one"
                )
            return records

        await self._compare(circle.id)
        records = await self._env.store.write(change)
        return set() if records is None else await self.announce(circle.id, records)

    async def delays(self, circle: str) -> list[str]:
        """Warn of members who refuse a new roster for its date. A team's log has no dates that decide."""
        view = self._people.view
        if circle in view.teams:
            return []
        members, read = view.members(circle), self._env.store.read
        said = self._clock_warnings(members)
        # In a release that took the original of a corrected roster, that outranks this one.
        if (await read(ROSTER_CORRECTED_AT.of(circle).get) or 0) > self._env.now() and (
            old := await read(lambda db: lacking(db, members, Ability.CORRECTED_ROSTERS))
        ):
            said.append(
                f"the older pkn of {view.listed(old)} may ignore this change,"
                " since an earlier one had a wrong date; ask them to update pkn"
            )
        return said

    async def announce(self, circle: str, records: Sequence[Record]) -> set[AuthorId]:
        await self._people.circles_changed(records)
        await self._people.release_circles([circle])
        told = await self._compare(circle)
        # A removal or a demotion may have changed the sections too.
        await asyncio.gather(*(self._compare(one.id) for one in self._people.view.sections_of(circle)))
        return told


def stored(db: sqlite3.Connection, circle: AnyCircle) -> AnyCircle:
    return known_circle(db, circle.id) or circle
