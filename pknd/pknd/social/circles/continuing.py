"""The user's acts for a circle whose admins have gone: continue it, come along, or decline."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Iterator
from typing import TypeVar

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Record
from pkn_protocol.teams.team import AnyCircle, Team
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.social.circles.continuations import (
    alternatives,
    continue_circle,
    follow,
    note_answered,
    offers,
    root_of,
)
from pknd.social.circles.people import People
from pknd.social.circles.team_rosters import outdated
from pknd.social.circles.teams import TeamActs
from pknd.social.trust.audiences import circles_called, find_circle, full_circle_name
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.social.teams import known_circle, known_circles

C = TypeVar("C", bound=AnyCircle)


@value_class
class Continuing:
    """Each act returns the circle and its warnings."""

    env: Environment
    people: People
    teams: TeamActs

    async def begin(self, ref: str, *, yes: bool) -> tuple[AnyCircle, list[str]]:
        """Continue a circle as its admin, also one that the user was removed from. Raises DomainError."""
        view, online = self.people.view, self.people.online()
        known = (
            view.circles
            if circles_called(view.circles, view, ref)
            else await self.env.store.read(known_circles)
        )
        found = find_circle(view, ref, known)
        await self.teams.compare(found.id)

        def work(db: sqlite3.Connection) -> tuple[AnyCircle, list[Record]]:
            old = known_circle(db, found.id) or found
            if view.me in old.admins:
                raise DomainError(
                    ErrorCode.CONFLICT, f"you are an admin of {old.name}", "it needs no other beginning"
                )
            if not yes and (doubts := "; ".join(self._doubts(db, old, online))):
                raise DomainError(
                    ErrorCode.UNCONFIRMED, doubts, Notice("talk to the members first", NextStep(Step.CONFIRM))
                )
            return old, continue_circle(db, self.env, old)

        old, records = await self.env.store.write(work)
        await self._changed(old.id, records)
        said = ["you are its admin; each member is asked to come along, and gets your new items only then"]
        if old.admins:
            said.append(f"earlier admins are out until you add them: {self._names(old.admins)}")
        return old, said

    async def come_along(self, ref: str) -> tuple[AnyCircle, list[str]] | None:
        """Follow the continuation that a name means, or go back to the original; None if it means neither."""
        view = self.people.view
        chosen = await self.env.store.read(lambda db: _chosen(db, view, ref))
        if chosen is None:
            return None
        await self.env.store.write(lambda db: follow(db, chosen.id, root_of(chosen)))
        await self._changed(chosen.id, [])
        said = [f"the admins of {chosen.name} are now: {self._names(chosen.admins) or 'none'}"]
        if (before := view.circles.get(chosen.id)) is not None:
            said.append(f"to go back, join {full_circle_name(view, before)}")
        return chosen, said

    async def decline(self, ref: str) -> Team | None:
        """Stop asking about the continuation with this full name; None if there is no such offer."""
        view = self.people.view
        found = await self.env.store.read(lambda db: offer_called(db, view, ref)) if "/" in ref else None
        if found is not None:
            await self.env.store.write(lambda db: note_answered(db, found))
        return found

    def _doubts(self, db: sqlite3.Connection, old: AnyCircle, online: frozenset[AuthorId]) -> Iterator[str]:
        view = self.people.view
        if others := {one.owner for one in offers(db, view.me, view.blocked) if one.id == old.id}:
            yield f"{self._names(others)} already continued {old.name}, and you could join that"
        if view.me in old.people and old.admins & online:
            yield f"an admin of {old.name} is online, so you would split it"
        if view.me in old.people and not old.has_past(view.me):
            yield "you cannot read its earliest items, so newcomers would not get them"
        if self.env.store.pause.is_on:
            yield "this machine is back at an earlier state, and may list people who were removed since"
        if behind := outdated(db, old.people - old.admins):
            yield f"{self._names(behind)} must update pkn to come along"

    async def _changed(self, circle: str, records: list[Record]) -> None:
        await self.people.circles_changed(records)
        await self.people.release_circles([circle])
        await self.teams.compare(circle)

    def _names(self, people: Iterable[AuthorId]) -> str:
        return ", ".join(sorted(self.people.view.name(one)[0] for one in people))


def offer_called(db: sqlite3.Connection, view: PeopleView, ref: str) -> Team | None:
    """Find the one offer that a name means."""
    found = _called(view, ref, offers(db, view.me, view.blocked))
    return found[-1] if len({one.owner for one in found}) == 1 else None


def _chosen(db: sqlite3.Connection, view: PeopleView, ref: str) -> AnyCircle | None:
    offer, meant = (
        offer_called(db, view, ref),
        circles_called({**view.offered, **view.circles}, view, ref, members=True),
    )
    if "/" in ref:
        return offer or (
            None if meant else next(reversed(_called(view, ref, alternatives(db, view.me))), None)
        )
    # Somebody whom an admin has added means that admin's circle, and may not have seen the offer.
    if any(one.admins and one.id in view.offered for one in meant):
        return None
    # The name alone gives no further person what the user writes.
    if offer is not None and all(one.id == offer.id and offer.people <= one.people for one in meant):
        return offer
    return None


def _called(view: PeopleView, ref: str, circles: Iterable[C]) -> list[C]:
    return [
        one for one in circles if circles_called({one.id: one}, view, " ".join(ref.split()), members=True)
    ]
