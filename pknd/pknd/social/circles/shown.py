"""The control API's description of a circle."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable
from dataclasses import replace

from pkn_protocol.control.circles import Circle, CircleMember, Continuation
from pkn_protocol.records.ids import AuthorId, did_key, parse_did_key
from pkn_protocol.teams.sections import followed_team
from pkn_protocol.teams.team import AnyCircle, readers_of
from pknd.social.circles.continuations import offers
from pknd.social.circles.legacy.abilities import Ability, lacking
from pknd.social.circles.returns import returning
from pknd.social.circles.section_checks import waiting_words
from pknd.social.trust.audiences import audience_label, circle_label, full_circle_name
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.places import count_in_circle
from pknd.storage.store.social.peers import last_heard_times


def shown_circle(
    db: sqlite3.Connection, view: PeopleView, circle: AnyCircle, *, counted: bool = True
) -> Circle:
    """Build the control API's description of a circle."""

    def member(person: AuthorId) -> CircleMember:
        name, claimed = view.name(person)
        past = circle.has_past(person) or person not in circle.people
        return CircleMember(
            did_key(person), name, claimed, past, person in circle.admins, reader=person in readers_of(circle)
        )

    def by_name(people: Iterable[AuthorId]) -> tuple[CircleMember, ...]:
        return tuple(sorted(map(member, people), key=lambda one: (one.name.casefold(), one.id)))

    team = view.teams.get(circle.id)
    outer, due = followed_team(circle), view.due.get(circle.id, frozenset())
    items, pages, files = count_in_circle(db, circle.id) if counted else (0, 0, 0)
    return Circle(
        name=circle_label(view, circle),
        owner=member(circle.owner),
        mine=circle.owner == view.me,
        joined=circle.id in view.circles,
        members=by_name(circle.members),
        reader=view.me in readers_of(circle),
        items=items,
        pages=pages,
        files=files,
        returning=tuple(map(member, returning(db, view, circle))),
        admin=view.me in circle.admins and circle.id in view.circles,
        continuations=tuple(
            Continuation(full_circle_name(view, one), member(one.owner))
            for one in offers(db, view.me, view.blocked)
            if one.id == circle.id
        ),
        owner_left=circle.owner not in circle.people,
        voided=by_name(team.voided) if team else (),
        outdated=by_name(lacking(db, team.people, Ability.TEAM_LOG)) if team else (),
        team=None if outer is None else audience_label(view, outer),
        sections=tuple(sorted(circle_label(view, one) for one in view.sections_of(circle.id))),
        mailbox=(team.mailbox_hint or None) if team else None,
        searches=view.asked_teams.get(outer or circle.id, False),
        due=by_name(due),
        waiting=waiting_words(view, circle, due) if due else None,
        older=by_name(lacking(db, circle.people, Ability.ROLES)),
    )


def with_presence(db: sqlite3.Connection, circle: Circle, online: frozenset[AuthorId]) -> Circle:
    """Add who is online, and when each of the others was last heard."""
    heard = last_heard_times(db)

    def present(member: CircleMember) -> CircleMember:
        person = parse_did_key(member.id)
        return (
            replace(member, online=True)
            if person in online
            else replace(member, last_heard=heard.get(person))
        )

    return replace(circle, owner=present(circle.owner), members=tuple(map(present, circle.members)))


def with_warnings(circle: Circle, *texts: str) -> Circle:
    return replace(circle, warnings=texts)
