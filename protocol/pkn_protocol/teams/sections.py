"""Rules for a section: a circle whose people must be members of a team (SPEC, Sections)."""

from __future__ import annotations

from collections.abc import Iterable

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.teams.changes import Add, Change, Remove
from pkn_protocol.teams.team import AnyCircle, Team

_ONE_COMMAND_MS = 60_000
"""Bound on the time between the changes of one command."""


def followed_team(circle: AnyCircle | None) -> str | None:
    """Return the audience of a section's team; None for any other circle."""
    return circle.follows if isinstance(circle, Team) else None


def due_people(section: AnyCircle, team: AnyCircle | None) -> frozenset[AuthorId]:
    """Find a section's people who are out of its team, or whom no member of the team stands behind."""
    if team is None:
        return frozenset()
    # Members refuse the team's seat of a removed admin's guest. A member's guest may just be new.
    return frozenset(
        one
        for one in section.people - team.people
        if one in team.former or team.people.isdisjoint(section.added_by(one))
    )


def removals_by(admin: AuthorId, section: AnyCircle, team: AnyCircle | None) -> frozenset[AuthorId]:
    """Find the people whom a person's machine removes from a section (rule 1)."""
    is_entitled = team is not None and admin in section.admins and admin in team.people
    return due_people(section, team) if is_entitled else frozenset()


def is_made_by_admin(section: AnyCircle, team: AnyCircle, person: AuthorId) -> bool:
    """Tell whether an admin of the team stands behind a person's seat. Anybody can write `follows`."""
    return section.owner in team.removers & team.people or not team.admins.isdisjoint(
        section.added_by(person)
    )


def picked_since(section: AnyCircle, admin: AuthorId, time: int) -> set[AuthorId]:
    """Find the people whom an admin added to a section after a time, in ms since 1970."""
    if not isinstance(section, Team) or section.follows is None:
        return set()
    seats = section.log.acts(Add)
    return {add.person for seat, add in seats if seat.author == admin and seat.time > time} & section.people


def repetitions(section: Team, removals: Iterable[tuple[Change, Remove]]) -> list[Cid]:
    """Find the removals in a section that the same commands wrote as some removals from its team."""
    return [
        change.id
        for cause, act in removals
        for change, _ in section.log.removals(act.person)
        if change.by == cause.by and 0 <= change.time - cause.time <= _ONE_COMMAND_MS
    ]
