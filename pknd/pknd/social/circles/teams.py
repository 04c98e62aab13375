"""The user's acts in circles with several admins, with the checks and questions before them."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Awaitable, Callable, Collection, Iterable, Sequence
from contextlib import suppress

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.records.ids import AuthorId, did_key
from pkn_protocol.records.model import Record
from pkn_protocol.records.rosters import MOST_MEMBERS, NamedCircle
from pkn_protocol.teams.changes import Act, Add, Link, Remove
from pkn_protocol.teams.log import MOST_PEOPLE
from pkn_protocol.teams.team import AnyCircle, Team
from pknd.base.errors import DomainError
from pknd.social.circles.people import People
from pknd.social.circles.seats import team_writer
from pknd.social.circles.team_rosters import has_rosters, outdated
from pknd.social.circles.team_upkeep import compared_at, is_recent
from pknd.social.circles.work_report import circle_work
from pknd.storage.environment import Environment
from pknd.storage.store.social.teams import known_circle

_JUST_COMPARED_MS = 10 * 60_000
_HANDOVER_SECONDS = 15.0
"""An admin who leaves waits so long for members to copy what only this machine has."""
_LOOK_SECONDS = 0.3


class TeamActs:
    """Each act returns its warnings, or raises DomainError and changes nothing."""

    def __init__(self, env: Environment, people: People) -> None:
        self.compare: Callable[[str], Awaitable[set[AuthorId]]]
        """Exchanges a circle's changes with the connected members, and names them. Set by the network."""
        self.ask_for_copies: Callable[[], None]
        self._env = env
        self._people = people

    async def promote(self, circle: AnyCircle, people: Sequence[AuthorId]) -> list[str]:
        """Make members admins. They get the past, since they must list what leavers wrote."""

        def acts(db: sqlite3.Connection, team: Team) -> Iterable[Act]:
            self._refuse(set(people) - team.people, f"not in {team.name}", "add them first")
            self._refuse(team.admins.intersection(people), f"already an admin of {team.name}")
            self._refuse(
                outdated(db, people), "using a pkn that is too old for an admin", "ask them to update it"
            )
            return [Add(one, admin=True) for one in people]

        told = await self._change(circle, acts, yes=False)
        said = ["admins are equal: each can add and remove anybody, you too"]
        if not all(map(circle.has_past, people)):
            said.append("an admin also reads what was in the circle before they joined")
        if not told:
            said.append("no member is connected; they learn of it when this machine reaches one")
        return said

    async def add(
        self, circle: AnyCircle, people: Sequence[AuthorId], request: CircleRequest, name: str | None
    ) -> list[str]:
        """Add people, give members the past, or rename one."""
        claimed = self._people.view.names

        def acts(db: sqlite3.Connection, team: Team) -> Iterable[Act]:
            if name is None:
                idle = [
                    one for one in team.people.intersection(people) if team.has_past(one) or not request.past
                ]
                self._refuse(idle, f"already in {team.name}")
            if not team.people.issuperset(people):
                check_size(len(team.people.union(people)))
            for one in people:
                yield Add(
                    one,
                    name or team.names.get(one) or claimed.get(one, ""),
                    past=request.past or team.has_past(one),
                )

        await self._change(circle, acts, yes=request.yes)
        if former := circle.removers.intersection(people) - circle.people:
            return [f"as a former admin, {self._names(former)} could still remove people with an altered pkn"]
        return []

    async def remove(self, circle: Team, people: Sequence[AuthorId], *, yes: bool) -> list[str]:
        me = self._env.keys.author

        def acts(db: sqlite3.Connection, team: Team) -> Iterable[Act]:
            self._refuse(
                set(people).difference(team.people, team.leavers, team.voided), f"not in {team.name}"
            )
            admins, others = team.admins.intersection(people), team.people.difference(people, [me])
            if (
                admins
                and others
                and not (yes or is_recent(db, compared_at(db, team.id), self._env.now(), _JUST_COMPARED_MS))
            ):
                raise _question(
                    f"no member of {team.name} is connected,"
                    f" so people whom {self._names(admins)} added lately would be out too",
                    "connect to a member first",
                )
            return map(Remove, people)

        await self._change(circle, acts, yes=yes)
        old = await self._env.store.read(lambda db: outdated(db, circle.people.difference(people)))
        if old and not (me == circle.owner and has_rosters(circle)):
            return [
                f"the older pkn of {self._names(old)} learns of removals from the founder alone,"
                " and writes for them until then"
            ]
        return []

    async def empty(self, circle: Team) -> None:
        """Remove everybody else, and end the links."""
        me = self._env.keys.author

        def acts(db: sqlite3.Connection, team: Team) -> Iterable[Act]:
            self._refuse(
                team.admins - {me}, f"in charge of {team.name} too", "leave the circle, or remove them first"
            )
            return [*self._link_ends(db, team), *map(Remove, sorted(team.people - {me}))]

        await self._change(circle, acts, yes=True)

    async def end_links(self, circle: Team) -> None:
        await self._change(circle, self._link_ends, yes=False)

    async def hand_over(self, circle: Team, *, yes: bool) -> None:
        """Make sure that the circle goes on without the user, before they leave."""
        me, reached = self._env.keys.author, await self.compare(circle.id)
        team = self._people.view.teams[circle.id]
        if team.admins == {me}:
            raise DomainError(
                ErrorCode.CONFLICT,
                f"you are the last admin of {team.name}",
                "name another admin first, or delete the circle",
            )
        if me == team.owner and has_rosters(team) and not yes:
            await self._env.store.read(lambda db: self._ask_for_outdated(db, team))
        if me not in team.admins:
            return
        if not reached & team.admins:
            raise DomainError(
                ErrorCode.CONFLICT,
                f"no other admin of {team.name} is connected to take over",
                f"try again when one is online, or ask one to remove you: {self._names(team.admins - {me})}",
            )
        with suppress(TimeoutError):
            async with asyncio.timeout(_HANDOVER_SECONDS):
                while await self._has_only_copy(team):
                    self.ask_for_copies()
                    await asyncio.sleep(_LOOK_SECONDS)
        if not yes and await self._has_only_copy(team):
            raise _question(
                f"some of your items in {team.name} are on this machine only",
                "wait until the circle lists none",
            )

    async def _has_only_copy(self, team: Team) -> bool:
        view = self._people.view
        work = await self._env.store.read(lambda db: circle_work(db, view, team.id, now=self._env.now()))
        return any(one.author == did_key(view.me) for one in work.single)

    def _link_ends(self, db: sqlite3.Connection, team: Team) -> list[Act]:
        # Expired ones too: the clock of this machine may be ahead.
        return [Link(key, 0) for key in team.open_links(0)]

    async def _change(
        self, circle: AnyCircle, acts: Callable[[sqlite3.Connection, Team], Iterable[Act]], *, yes: bool
    ) -> set[AuthorId]:
        """Compare, write, and return the members who have got the changes."""

        def work(db: sqlite3.Connection) -> list[Record]:
            before = known_circle(db, circle.id) or circle
            if isinstance(before, NamedCircle):
                self._check_switch(db)
            writer = team_writer(db, self._env, before)
            writer.write(*acts(db, writer.team))
            if has_rosters(before) and not has_rosters(writer.team) and not yes:
                self._ask_for_outdated(db, writer.team)
            return writer.finish()

        await self.compare(circle.id)
        await self._people.circles_changed(await self._env.store.write(work))
        await self._people.release_circles([circle.id])
        return await self.compare(circle.id)

    def _check_switch(self, db: sqlite3.Connection) -> None:
        needs = f"a second admin, or more than {MOST_MEMBERS} members,"
        if self._env.store.pause.is_on:
            raise DomainError(
                ErrorCode.CONFLICT,
                f"{needs} must wait while sharing is paused",
                "review this machine's state first",
            )
        if outdated(db, [self._env.keys.author]):
            raise DomainError(
                ErrorCode.CONFLICT,
                f"{needs} needs a newer pkn on another machine of yours",
                "update and connect it, or remove that device",
            )

    def _ask_for_outdated(self, db: sqlite3.Connection, team: Team) -> None:
        if old := outdated(db, team.members):
            raise _question(
                f"{self._names(old)} would get nothing new of {team.name} until they update pkn",
                "ask them to update first",
            )

    def _refuse(self, people: Collection[AuthorId], fact: str, hint: str = "nothing was changed") -> None:
        if people:
            raise DomainError(ErrorCode.CONFLICT, f"{self._names([min(people)])} is {fact}", hint)

    def _names(self, people: Iterable[AuthorId]) -> str:
        return ", ".join(sorted(self._people.view.name(one)[0] for one in people))


def check_size(people: int) -> None:
    if people > MOST_PEOPLE:
        raise DomainError(
            ErrorCode.TOO_MANY, f"a circle has at most {MOST_PEOPLE} people", "make a second one"
        )


def _question(consequence: str, otherwise: str) -> DomainError:
    return DomainError(ErrorCode.UNCONFIRMED, consequence, Notice(otherwise, NextStep(Step.CONFIRM)))
