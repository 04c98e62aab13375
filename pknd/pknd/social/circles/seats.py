"""Changes of a circle that other people ask for: guests with a link, and members who leave or return."""

from __future__ import annotations

import json
import sqlite3
from hashlib import blake2b

from pkn_protocol.channel.messages import JoinState
from pkn_protocol.invitations.links import link_key
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Record
from pkn_protocol.records.rosters import MOST_MEMBERS, NamedCircle
from pkn_protocol.teams.changes import Add, Link, Remove
from pkn_protocol.teams.log import MOST_PEOPLE
from pkn_protocol.teams.team import AnyCircle, Team
from pknd.social.circles.rosters import write_roster
from pknd.social.circles.team_rosters import has_rosters, outdated
from pknd.social.circles.team_upkeep import is_recent, may_act, note_compared
from pknd.social.circles.team_writer import TeamWriter
from pknd.social.trust.view import is_in
from pknd.storage.environment import Environment
from pknd.storage.store.pause import last_rollback
from pknd.storage.store.records.removed_devices import removed_devices
from pknd.storage.store.settings import get_setting, put_setting
from pknd.storage.store.social.circles import choose_circle, rosters
from pknd.storage.store.social.invitations import SavedInvitation, saved_invitations
from pknd.storage.store.social.teams import (
    known_circle,
    team_of,
)

MOST_RETURNS = 5
"""Times that a person comes back to a roster by themselves. Each departure costs all members an epoch."""

Decision = tuple[JoinState, list[Record] | None]
"""The answer, and the records that were written for it; None if nothing has changed."""


def managed_circle(db: sqlite3.Connection, me: AuthorId, audience: str) -> AnyCircle | None:
    """Find a circle whose members the user may change."""
    circle = known_circle(db, audience)
    return circle if circle is not None and me in circle.admins and is_in(db, me, circle) else None


def team_writer(db: sqlite3.Connection, env: Environment, circle: AnyCircle) -> TeamWriter:
    """Begin to write changes. A circle that has a roster switches to them, with its open links."""
    writer = TeamWriter(db, env, circle.id)
    if isinstance(circle, NamedCircle):
        writer.take_over(circle, open_links(db, env.keys.author, circle, env.now()))
        note_compared(db, circle.id, env.now())
    return writer


def open_links(db: sqlite3.Connection, me: AuthorId, circle: AnyCircle, now: int) -> list[Link]:
    if isinstance(circle, Team):
        return [Link(key, circle.links[key][0]) for key in circle.open_links(now)]
    saved = [one for one in saved_invitations(db, own=True) if one.circle == circle.id]
    return [link_of(one) for one in saved if one.content.expires > now and not is_suspended(db, me, one)]


def link_of(saved: SavedInvitation) -> Link:
    return Link(link_key(saved.content.secret).public, saved.content.expires)


def end_link(db: sqlite3.Connection, env: Environment, saved: SavedInvitation) -> None:
    """End a link for the other admins too."""
    team = team_of(db, saved.circle or "")
    if team is not None and (key := link_of(saved).key) in team.open_links(
        0 if env.keys.author in team.admins else env.now()
    ):
        TeamWriter(db, env, team.id).write(Link(key, 0))


def link_basis(db: sqlite3.Connection, me: AuthorId, audience: str) -> bytes | None:
    """Digest the events that suspend a roster's links: removals of people and own devices, and restores."""
    circle, rollback = managed_circle(db, me, audience), last_rollback(db)
    if not isinstance(circle, NamedCircle):
        return None
    devices = sorted(device.hex() for author, device in removed_devices(db) if author == me)
    events = [
        circle.last.start,
        sorted(circle.removals),
        devices,
        None if rollback is None else rollback.time,
    ]
    return blake2b(json.dumps(events).encode(), digest_size=16).digest()


def is_suspended(db: sqlite3.Connection, me: AuthorId, link: SavedInvitation) -> bool:
    """Tell whether a person who is no longer welcome may have the link, or another admin has ended it."""
    if (team := team_of(db, link.circle or "")) is not None:
        return team.link_state(link_of(link).key, 0) is not JoinState.ADMITTED
    return link.circle is not None and link.basis != link_basis(db, me, link.circle)


def admit_guest(
    db: sqlite3.Connection, env: Environment, audience: str, key: bytes, guest: AuthorId, name: str
) -> Decision:
    """Add a guest who has proved the link with a public key, with the past."""
    me, now = env.keys.author, env.now()
    made_here = (one for one in saved_invitations(db, own=True) if one.circle == audience)
    saved = next((one for one in made_here if link_of(one).key == key), None)
    circle, team = managed_circle(db, me, audience), team_of(db, audience)
    if team is not None and key in team.links:
        state = team.link_state(key, now)
        is_new = saved is not None and is_recent(db, saved.made, now)
        if state is JoinState.ADMITTED and (circle is None or not (is_new or may_act(db, env, team))):
            state = JoinState.NOT_NOW
    elif circle is None or saved is None:
        return JoinState.UNKNOWN, None
    elif saved.content.expires <= now:
        state = JoinState.EXPIRED
    else:
        state = JoinState.SUSPENDED if is_suspended(db, me, saved) else JoinState.ADMITTED
    if circle is not None and circle.has_past(guest):
        # The first answer may have been lost.
        return JoinState.ADMITTED, None
    if circle is None or state is not JoinState.ADMITTED:
        return state, None
    return _add(db, env, circle, Add(guest, circle.names.get(guest) or name))


def change_seat(
    db: sqlite3.Connection, env: Environment, audience: str, person: AuthorId, *, back: bool
) -> Decision:
    """Take a member out at their wish, or put such a leaver `back`."""
    circle = managed_circle(db, env.keys.author, audience)
    if circle is None or person == env.keys.author or person not in circle.people.union(circle.leavers):
        return JoinState.UNKNOWN, None
    if back == (person in circle.people):
        return JoinState.ADMITTED, None
    if isinstance(circle, Team) and not may_act(db, env, circle):
        return JoinState.NOT_NOW, None
    if back:
        return _readmit(db, env, circle, person)
    if isinstance(circle, Team):
        return JoinState.ADMITTED, TeamWriter(db, env, audience).finish(Remove(person, quit=True))
    staying = {one: first for one, first in circle.last.members.items() if one != person}
    return JoinState.ADMITTED, write_roster(db, env, circle.name, staying, begin=True, quits=True)


def note_leaving(db: sqlite3.Connection, me: AuthorId, circle: AnyCircle) -> None:
    """Note that the user gives up the seats that they have now. A later one is an offer to come back."""
    choose_circle(db, circle.id, is_in=False)
    if isinstance(circle, Team):
        _give_up_seats(db, me, circle)


def note_joining(db: sqlite3.Connection, me: AuthorId, circle: AnyCircle) -> None:
    """Note that the user wants to be in a circle, and whether they know that they are out."""
    choose_circle(db, circle.id, is_in=True)
    if isinstance(circle, Team) and me not in circle.people:
        _give_up_seats(db, me, circle)


def is_returning(db: sqlite3.Connection, me: AuthorId, circle: AnyCircle) -> bool:
    """Tell whether a user who chose to be in has yet to ask an admin. A restored choice may be too old."""
    seats = circle.log.all_seats(me) if isinstance(circle, Team) else []
    return me not in circle.people and all(seat.id.hex() in _given_up(db, circle) for seat, _ in seats)


def is_leaving(db: sqlite3.Connection, me: AuthorId, circle: AnyCircle) -> bool:
    """Tell whether a user who chose to be out has yet to tell an admin."""
    if not isinstance(circle, Team):
        return me in circle.members
    given_up = _given_up(db, circle)
    return any(seat.id.hex() in given_up or not circle.log.removals(me) for seat, _ in circle.log.seats(me))


def _give_up_seats(db: sqlite3.Connection, me: AuthorId, team: Team) -> None:
    put_setting(
        db, f"leaving:{team.id}", " ".join(one.id.hex() for one, _ in team.log.all_seats(me)).encode()
    )


def _given_up(db: sqlite3.Connection, circle: AnyCircle) -> list[str]:
    return (get_setting(db, f"leaving:{circle.id}") or b"").decode().split()


def _readmit(db: sqlite3.Connection, env: Environment, circle: AnyCircle, person: AuthorId) -> Decision:
    if isinstance(circle, Team):
        return _add(db, env, circle, Add(person, past=circle.leavers[person]))
    stays = len(
        {one.membership.joined.get(person) for one in rosters(db) if one.circle == circle.id} - {None}
    )
    add = Add(person, past=circle.leavers[person] <= circle.last.start, first=circle.leavers[person])
    return (JoinState.UNKNOWN, None) if stays > MOST_RETURNS else _add(db, env, circle, add)


def _add(db: sqlite3.Connection, env: Environment, circle: AnyCircle, add: Add) -> Decision:
    people = circle.people | {add.person}
    fits_roster = len(people) - 1 <= MOST_MEMBERS
    if isinstance(circle, NamedCircle) and fits_roster:
        members = {**circle.last.members, add.person: add.first or circle.last.start}
        names = {add.person: add.name} if add.name else {}
        return JoinState.ADMITTED, write_roster(db, env, circle.name, members, begin=False, names=names)
    # Only the user decides to leave earlier programs behind.
    if len(people) > MOST_PEOPLE or (has_rosters(circle) and not fits_roster and outdated(db, people)):
        return JoinState.FULL, None
    if isinstance(circle, NamedCircle) and env.store.pause.is_on:
        return JoinState.NOT_NOW, None
    return JoinState.ADMITTED, team_writer(db, env, circle).finish(add)
