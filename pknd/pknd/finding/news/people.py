"""News of people: those who now trust the user, and those who joined or left a circle."""

from __future__ import annotations

import sqlite3
from dataclasses import replace
from itertools import pairwise

from pkn_protocol.control.news import Joined, MemberChange, RefusedRemoval, RoleChange, Truster
from pkn_protocol.records.ids import AuthorId, did_key
from pkn_protocol.teams import changes as teams
from pkn_protocol.teams.disputes import removers_of, void_host
from pkn_protocol.teams.log import ChangeLog
from pkn_protocol.teams.team import Team
from pknd.social.circles.disputes import name_in_team
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.own_circles import TRUSTED
from pknd.social.trust.view import PeopleView
from pknd.storage.store.social.circle_members import Change, changes_after, noted_circles
from pknd.storage.store.social.disputes import Refusal, refusals
from pknd.storage.store.social.invitations import joined_after
from pknd.storage.store.social.teams import arrival_of

MAX_NEW_TRUSTERS = 10
"""Limit on the reported people who newly trust the user. Any peer can claim that, with any number of keys."""


def new_trusters(db: sqlite3.Connection, view: PeopleView, *, after: int) -> tuple[Truster, ...]:
    """List the people who began to trust the user after the time `after` (ms), the latest first."""
    rows = db.execute(
        "SELECT author, min(made) AS first FROM epoch WHERE author <> ? AND circle = ?"
        " AND author NOT IN (SELECT author FROM person WHERE trust <> 'none')"
        " GROUP BY author HAVING first > ? ORDER BY first DESC LIMIT ?",
        (view.me, TRUSTED, after, MAX_NEW_TRUSTERS),
    )
    return tuple(
        Truster(did_key(AuthorId(author)), view.names.get(AuthorId(author), ""), int(first))
        for author, first in rows
    )


def new_friends(db: sqlite3.Connection, view: PeopleView, *, after: int) -> tuple[Joined, ...]:
    """List the people who joined by an invitation later than `after` (ms), the latest first."""
    return tuple(
        Joined(
            did_key(saved.person),
            view.petname(saved.person) or saved.name or view.names.get(saved.person, ""),
            saved.joined,
            inviter=not saved.own,
        )
        for saved in joined_after(db, after)
        if saved.person is not None
        and saved.joined is not None
        and saved.person in view.trusted
        and saved.circle is None
    )


def member_changes(db: sqlite3.Connection, view: PeopleView, *, after: int) -> tuple[MemberChange, ...]:
    """List who joined or left the user's circles, as learned since the time `after` (ms)."""
    invited = [
        Change(one.circle, view.me, True, one.joined)
        for one in joined_after(db, after)
        if one.circle and one.joined
    ]
    return tuple(
        _member_change(view, one)
        for one in (*invited, *changes_after(db, after))
        if one.circle not in view.offered and one.person not in view.blocked
    )


def own_departure(view: PeopleView, circle: str) -> MemberChange:
    """Tell how the user came to be out of a circle."""
    return _member_change(view, Change(circle, view.me, False, 0))


def refused_removals(db: sqlite3.Connection, view: PeopleView, *, after: int) -> tuple[RefusedRemoval, ...]:
    """List the attempts to remove circle members that were refused because the remover was no longer admin.

    Only refusals since the time `after` (ms) are listed.
    """
    new = [one for one in refusals(db) if one.time > after and one.remover not in view.blocked]
    known = noted_circles(db, view.me) if new else {}
    return tuple(
        RefusedRemoval(
            audience_label(view, one.circle),
            did_key(one.remover),
            name_in_team(view, team, one.remover),
            tuple(sorted(name_in_team(view, team, person) for person in one.people)),
            one.time,
        )
        for one in new
        if one.circle in known and (team := view.teams.get(one.circle)) and not _counts_now(team, one)
    )


def role_changes(db: sqlite3.Connection, view: PeopleView, *, after: int) -> tuple[RoleChange, ...]:
    """List the circles in which an admin's change of the user's role arrived later than `after` (ms)."""
    found = []
    for team in (one for one in view.teams.values() if one.id in view.circles):
        if (seat := _last_role_change(team.log, view.me)) and (time := arrival_of(db, seat.id)) > after:
            admin = name_in_team(view, team, seat.author)
            found.append(RoleChange(audience_label(view, team.id), team.role_of(view.me), admin, time))
    return tuple(found)


def _last_role_change(log: ChangeLog, me: AuthorId) -> teams.Change | None:
    """Find the latest valid entry in a circle's membership log that sets the user's role, or return None.

    The entry that first added the user is skipped, because it is reported as joining the circle.
    """
    return next(
        (
            seat
            for (_, before), (seat, add) in reversed(list(pairwise(log.all_seats(me))))
            if log.cause(seat.id) is None
            and (add.admin or add.role or (before.admin and not any(one.admin for _, one in log.seats(me))))
        ),
        None,
    )


def _counts_now(team: Team, refusal: Refusal) -> bool:
    """Tell whether a removal of members, which this machine once refused, has since taken effect.

    That happens when a witness, who is a recent member other than the remover, delivers the same removal.
    """
    return all(
        one not in team.people and refusal.remover in removers_of(team.log, one) for one in refusal.people
    )


def _has_suspended_links(team: Team, time: int) -> bool:
    return not team.open_links(time) and any(until > time for until, _ in team.links.values())


def _member_change(view: PeopleView, change: Change) -> MemberChange:
    person, team = change.person, view.teams.get(change.circle)
    told = MemberChange(
        audience_label(view, change.circle),
        did_key(person),
        *view.name(person),
        change.present,
        change.time,
        own=person == view.me,
        trusted=person in view.trusted,
    )
    if told.claimed and team is not None and team.id not in view.circles and person in team.names:
        told = replace(told, name=team.names[person], claimed=False)
    if team is None or change.present:
        return told
    if team.follows and (outer := view.teams.get(team.follows)) and person in outer.former:
        team = outer  # A section's admin has only repeated what happened in the team.
    elif team.follows and person in view.former_members(team.follows):
        return told
    host = void_host(team.log, person)
    removers = removers_of(team.log, host or person)
    return replace(
        told,
        asked=not (removers or host) and bool(team.log.removals(person)),
        removed_by=tuple(sorted(name_in_team(view, team, one) for one in removers)),
        added_by=name_in_team(view, team, host) if host and removers else None,
        ends_links=not removers and view.me in team.admins and _has_suspended_links(team, change.time),
    )
