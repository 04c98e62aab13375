"""An admin's answers to invited guests, and to members who ask to leave or return."""

from __future__ import annotations

import sqlite3

from pkn_protocol.channel.messages import JoinState
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.teams.changes import Add
from pkn_protocol.teams.team import AnyCircle
from pknd.social.circles.membership import membership, stored_membership
from pknd.social.circles.team_membership import Decision, invitation_act
from pknd.social.trust.view import is_in
from pknd.storage.environment import Environment
from pknd.storage.store.social.invitations import SavedInvitation, saved_invitations
from pknd.storage.store.social.teams import known_circle


def managed_circle(db: sqlite3.Connection, me: AuthorId, audience: str) -> AnyCircle | None:
    """Find a circle whose members the user may change."""
    circle = known_circle(db, audience)
    return circle if circle is not None and _is_admin(db, me, circle) else None


def _is_admin(db: sqlite3.Connection, me: AuthorId, circle: AnyCircle) -> bool:
    return me in circle.admins and is_in(db, me, circle)


def is_suspended(db: sqlite3.Connection, me: AuthorId, saved: SavedInvitation) -> bool:
    """Tell whether an invitation is blocked, by revocation or by the removal of a member."""
    members = stored_membership(db, saved.circle)
    return saved.basis is not None if members is None else members.is_suspended(db, me, saved)


def admit_guest(
    db: sqlite3.Connection, env: Environment, audience: str, key: bytes, guest: AuthorId, name: str
) -> Decision:
    """Add an invited guest to a circle if the invitation is valid. The guest may read earlier items."""
    me, circle = env.keys.author, known_circle(db, audience)
    if circle is None:
        return JoinState.UNKNOWN, None
    made_here = (one for one in saved_invitations(db, own=True) if one.circle == audience)
    saved = next((one for one in made_here if invitation_act(one).key == key), None)
    members, is_admin = membership(circle), _is_admin(db, me, circle)
    state = members.shared_invitation(db, env, key, saved)
    if state is None:
        if not is_admin or saved is None:
            return JoinState.UNKNOWN, None
        if saved.content.expires <= env.now():
            state = JoinState.EXPIRED
        else:
            state = JoinState.SUSPENDED if members.is_suspended(db, me, saved) else JoinState.ADMITTED
    if not is_admin:
        return JoinState.NOT_NOW if state is JoinState.ADMITTED else state, None
    if circle.has_past(guest):
        # The first answer may have been lost.
        return JoinState.ADMITTED, None
    if state is not JoinState.ADMITTED:
        return state, None
    return members.admit(db, env, Add(guest, circle.names.get(guest) or name))


def change_seat(
    db: sqlite3.Connection, env: Environment, audience: str, person: AuthorId, *, back: bool
) -> Decision:
    """Answer a member's request to leave or, with `back`, to return."""
    circle = managed_circle(db, env.keys.author, audience)
    if circle is None or person == env.keys.author or person not in circle.people.union(circle.leavers):
        return JoinState.UNKNOWN, None
    if back == (person in circle.people):
        return JoinState.ADMITTED, None
    return membership(circle).change_seat(db, env, person, back=back)
