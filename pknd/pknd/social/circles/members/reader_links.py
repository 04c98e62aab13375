"""Invitation links that add people to a circle with the reader role (SPEC, Roles, Links)."""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Record
from pkn_protocol.teams.changes import READER, ReaderLink
from pkn_protocol.teams.team import AnyCircle, LogCircle
from pknd.social.circles.teams.team_membership import invitation_to_link
from pknd.social.circles.teams.team_writer import TeamWriter
from pknd.storage.environment import Environment
from pknd.storage.store.social.invitations import SavedInvitation


def add_reader_link(
    db: sqlite3.Connection, env: Environment, team: LogCircle, saved: SavedInvitation
) -> list[Record]:
    """Write an invitation link for readers to a team's log, and return the records to send."""
    link = invitation_to_link(saved)
    return TeamWriter(db, env, team.id).finish(ReaderLink(link.key, link.until))


def is_reader_invitation(team: LogCircle | None, saved: SavedInvitation) -> bool:
    return team is not None and invitation_to_link(saved).key in team.reader_links


def role_from_link(circle: AnyCircle, key: bytes, guest: AuthorId) -> str | None:
    """Return READER if `guest` is new to the circle and `key` belongs to an invitation link for readers.

    Otherwise return None, meaning that the link sets no role. A link never changes an existing member's role.
    """
    is_for_readers = isinstance(circle, LogCircle) and key in circle.reader_links
    return READER if is_for_readers and guest not in circle.people else None
