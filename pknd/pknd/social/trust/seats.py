"""Changes of a circle that other people ask for: guests with a link, and members who leave or return."""

from __future__ import annotations

import json
import sqlite3
from hashlib import blake2b

from pkn_protocol.channel.messages import JoinState
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Record
from pkn_protocol.records.rosters import MOST_MEMBERS, NamedCircle, named_circles
from pknd.social.trust.named_circles import write_roster
from pknd.storage.environment import Environment
from pknd.storage.store.pause import last_rollback
from pknd.storage.store.records.removed_devices import removed_devices
from pknd.storage.store.social.circles import choices_of_circles, rosters
from pknd.storage.store.social.invitations import SavedInvitation

MOST_RETURNS = 5
"""Times that a person comes back to a circle by themselves. Each departure costs all members an epoch."""

Decision = tuple[JoinState, list[Record]]
"""The answer, and the grants that were written for it."""


def managed_circle(db: sqlite3.Connection, me: AuthorId, audience: str) -> NamedCircle | None:
    """Find a circle whose members the user may change."""
    circle = named_circles(one for one in rosters(db) if one.owner == me).get(audience)
    return circle if choices_of_circles(db).get(audience, True) else None


def link_basis(db: sqlite3.Connection, me: AuthorId, audience: str) -> bytes | None:
    """Digest the events that suspend a circle's links: removals of people and own devices, and restores."""
    circle, rollback = managed_circle(db, me, audience), last_rollback(db)
    if circle is None:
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
    """Tell whether a person who is no longer welcome may have the link."""
    return link.circle is not None and link.basis != link_basis(db, me, link.circle)


def admit_guest(
    db: sqlite3.Connection, env: Environment, link: SavedInvitation, guest: AuthorId, name: str
) -> Decision:
    """Add a guest who has proved a link, with the past."""
    circle = managed_circle(db, env.keys.author, link.circle or "")
    if circle is None:
        return JoinState.UNKNOWN, []
    if guest in circle.people and circle.last.members.get(guest, 0) <= circle.last.start:
        # The first answer may have been lost.
        return JoinState.ADMITTED, []
    if link.content.expires <= env.now():
        return JoinState.EXPIRED, []
    if is_suspended(db, env.keys.author, link):
        return JoinState.SUSPENDED, []
    return _add(db, env, circle, guest, circle.last.start, name)


def change_seat(
    db: sqlite3.Connection, env: Environment, audience: str, person: AuthorId, *, back: bool
) -> Decision:
    """Take a member off the roster at their wish, or put such a leaver `back`."""
    circle = managed_circle(db, env.keys.author, audience)
    if circle is None or person not in circle.members.union(circle.leavers):
        return JoinState.UNKNOWN, []
    if back == (person in circle.members):
        return JoinState.ADMITTED, []
    if not back:
        staying = {one: first for one, first in circle.last.members.items() if one != person}
        return JoinState.ADMITTED, write_roster(db, env, circle.name, staying, begin=True, quits=True)
    seats = {one.membership.joined.get(person) for one in rosters(db) if one.circle == audience} - {None}
    if len(seats) > MOST_RETURNS:
        return JoinState.UNKNOWN, []
    return _add(db, env, circle, person, circle.leavers[person])


def _add(
    db: sqlite3.Connection,
    env: Environment,
    circle: NamedCircle,
    person: AuthorId,
    first: int,
    name: str = "",
) -> Decision:
    members = {**circle.last.members, person: first}
    if len(members) > MOST_MEMBERS:
        return JoinState.FULL, []
    names = {person: name} if name and person not in circle.names else {}
    return JoinState.ADMITTED, write_roster(db, env, circle.name, members, begin=False, names=names)
