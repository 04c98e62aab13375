"""An admin's answers to invited guests, and to members who ask to leave."""

from __future__ import annotations

import sqlite3

from pkn_protocol.channel.messages import JoinState
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.teams.changes import Add
from pkn_protocol.teams.sections import followed_team
from pkn_protocol.teams.team import AnyCircle, Team
from pknd.social.circles.membership import membership, stored_membership
from pknd.social.circles.reader_links import role_by_link
from pknd.social.circles.returns import has_asked, needs_admin, note_request
from pknd.social.circles.team_membership import Decision, invitation_act
from pknd.social.trust.member_names import unused_name
from pknd.social.trust.view import is_in
from pknd.storage.environment import Environment
from pknd.storage.store.settings import OFFERED_TEAM
from pknd.storage.store.social.invitations import SavedInvitation, mark_joined, saved_invitations
from pknd.storage.store.social.teams import known_circle


def managed_circle(db: sqlite3.Connection, me: AuthorId, audience: str) -> AnyCircle | None:
    """Find a circle whose members the user may change."""
    circle = known_circle(db, audience)
    return circle if circle is not None and _is_admin(db, me, circle) else None


def _is_admin(db: sqlite3.Connection, me: AuthorId, circle: AnyCircle) -> bool:
    return me in circle.admins and is_in(db, me, circle)


def is_suspended(db: sqlite3.Connection, me: AuthorId, saved: SavedInvitation) -> bool:
    """Tell whether an invitation stopped working, because it was revoked or a member was removed."""
    members = stored_membership(db, saved.circle)
    return saved.basis is not None if members is None else members.is_suspended(db, me, saved)


def admit_guest(
    db: sqlite3.Connection,
    env: Environment,
    audience: str,
    key: bytes,
    guest: AuthorId,
    name: str,
    *,
    is_excused: bool = False,
) -> Decision:
    """Add an invited guest to a circle if the invitation is valid. The guest may read earlier items.

    `is_excused` lets an invitation count that has merely expired.
    """
    me, circle = env.keys.author, known_circle(db, audience)
    # Release 0.3 can make a link into a section.
    if circle is None or followed_team(circle):
        return JoinState.UNKNOWN, None
    made_here = [link for link in saved_invitations(db, own=True) if link.circle == audience]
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
    if circle.has_past(guest) or (guest in circle.people and _is_back(db, circle, guest)):
        # The first answer may have been lost. The admin who brought a person back chose what they read.
        return JoinState.ADMITTED, None
    if state is not JoinState.ADMITTED and not (is_excused and state is JoinState.EXPIRED):
        return state, None
    if needs_admin(circle, guest):
        note_request(db, circle, guest)
        return JoinState.NOT_NOW, None
    is_offer = saved in made_here[:1] and OFFERED_TEAM.of(audience).exists(db)
    if is_offer and not mark_joined(db, made_here[0].number, guest, name, env.now()):
        return JoinState.USED, None
    name = circle.names.get(guest) or unused_name(circle, name)
    return members.admit(db, env, Add(guest, name, role=role_by_link(circle, key, guest)))


def _is_back(db: sqlite3.Connection, circle: AnyCircle, member: AuthorId) -> bool:
    return has_asked(db, circle, member) or (isinstance(circle, Team) and bool(circle.log.removals(member)))


def let_leave(db: sqlite3.Connection, env: Environment, audience: str, person: AuthorId) -> Decision:
    """Answer a member's request to leave."""
    circle = managed_circle(db, env.keys.author, audience)
    if circle is None or person == env.keys.author or person not in circle.people | circle.former:
        return JoinState.UNKNOWN, None
    if person not in circle.people:
        return JoinState.ADMITTED, None
    return membership(circle).let_leave(db, env, person)
