"""One interface to a circle's members, whether one owner's roster or a team's change log lists them.

Facts that need no store, such as `people` and `admins`, are attributes of the circle itself.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from typing import ClassVar, Protocol

from pkn_protocol.channel.messages import JoinState
from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.records.circles import EpochKey
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Record
from pkn_protocol.teams.changes import Add, Link
from pkn_protocol.teams.team import AnyCircle, Team
from pknd.social.circles.roster_membership import RosterMembership
from pknd.social.circles.team_membership import Decision, TeamMembership
from pknd.social.trust.audiences import find_circle
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.social.invitations import SavedInvitation
from pknd.storage.store.social.teams import known_circle, team_of


class Membership(Protocol):
    """Operations on one circle. Commands return the records to send to peers, or raise DomainError."""

    removes_blocked: ClassVar[bool]
    """True if blocking a person also removes them from the circle."""

    def check_admin(self, view: PeopleView) -> None:
        """Raise DomainError unless the user may change the members."""

    def add(
        self,
        db: sqlite3.Connection,
        env: Environment,
        view: PeopleView,
        people: Sequence[AuthorId],
        how: CircleRequest,
    ) -> list[Record]:
        """Add people, give members access to earlier items, or rename one member."""

    def remove(
        self,
        db: sqlite3.Connection,
        env: Environment,
        view: PeopleView,
        people: Sequence[AuthorId],
        *,
        yes: bool,
    ) -> list[Record]:
        """Remove people and replace the key. `yes` skips the confirmation."""

    def clear(self, db: sqlite3.Connection, env: Environment, view: PeopleView) -> list[Record]:
        """Remove all other members, because the user deletes the circle."""

    def as_team(self, db: sqlite3.Connection, env: Environment) -> TeamMembership:
        """Convert a circle with one owner into a team with several admins. A team stays as it is."""

    def key(self, db: sqlite3.Connection) -> EpochKey | None:
        """Read the key that encrypts new records; None if a new key is needed."""

    def ensure_key(self, db: sqlite3.Connection, env: Environment) -> EpochKey | None:
        """Return the key that encrypts new records. A team creates it if it is missing."""

    def last_key(self, db: sqlite3.Connection) -> EpochKey | None:
        """Read the newest stored key, also after the user has left."""

    def granted_tags(self, person: AuthorId, agent: str | None) -> list[bytes]:
        """List the ids of the keys to send to a peer in `grant` records. `agent` is its pkn version."""

    def invitations(self, db: sqlite3.Connection, me: AuthorId, now: int) -> list[Link]:
        """List the invitations that still admit guests."""

    def add_invitation(
        self, db: sqlite3.Connection, env: Environment, saved: SavedInvitation
    ) -> bytes | None:
        """Register a new invitation. Return a hash for `is_suspended` to compare later, or None."""

    def end_invitation(self, db: sqlite3.Connection, env: Environment, saved: SavedInvitation) -> None:
        """Revoke an invitation for the other admins too."""

    def end_invitations(
        self, db: sqlite3.Connection, env: Environment, view: PeopleView
    ) -> list[Record] | None:
        """Revoke all invitations for the other admins too; None if the circle cannot have other admins."""

    def is_suspended(self, db: sqlite3.Connection, me: AuthorId, saved: SavedInvitation) -> bool:
        """Tell whether an invitation was revoked, or a removed person may have it."""

    def shared_invitation(
        self, db: sqlite3.Connection, env: Environment, key: bytes, saved: SavedInvitation | None
    ) -> JoinState | None:
        """Check whether an invitation in the team's log admits a guest; None if it is not there."""

    def admit(self, db: sqlite3.Connection, env: Environment, add: Add) -> Decision:
        """Add a guest who has a valid invitation, if there is room."""

    def change_seat(
        self, db: sqlite3.Connection, env: Environment, person: AuthorId, *, back: bool
    ) -> Decision:
        """Let a member leave or, with `back`, let a member who left return."""

    def check_leaving(
        self, db: sqlite3.Connection, view: PeopleView, reached: set[AuthorId], *, yes: bool
    ) -> None:
        """Raise DomainError unless the circle can go on without the user. `reached` members are connected."""

    def note_choice(self, db: sqlite3.Connection, me: AuthorId, *, is_in: bool) -> None:
        """Store the user's choice to join or leave."""

    def is_request_due(self, db: sqlite3.Connection, me: AuthorId, *, back: bool) -> bool:
        """Tell whether the user's wish to leave (with `back`, to return) must still go to an admin."""

    def is_offered(self, db: sqlite3.Connection, me: AuthorId) -> bool:
        """Tell whether to list the circle as one to join. One that the user deleted is not listed."""

    def approvers(self) -> frozenset[AuthorId]:
        """Return the people who answer requests to leave or return."""

    def approver_name(self, view: PeopleView) -> str:
        """Return the words for those people in a message: the owner's name, or "an admin"."""

    def version(self) -> object:
        """Return a value that changes whenever the member list does."""


def membership(circle: AnyCircle) -> Membership:
    """Choose the implementation for a circle."""
    return TeamMembership(circle) if isinstance(circle, Team) else RosterMembership(circle)


def stored_membership(db: sqlite3.Connection, audience: str | None) -> Membership | None:
    """Read a circle's membership from the store; None for an unknown circle."""
    circle = known_circle(db, audience) if audience else None
    return None if circle is None else membership(circle)


def writing_key(db: sqlite3.Connection, view: PeopleView, audience: str) -> EpochKey | None:
    """Read the key for a circle's new records; None if the user is not a member or it needs a new key."""
    circle = view.circles.get(audience)
    # The store may have changes that the view does not show yet.
    return None if circle is None else membership(team_of(db, audience) or circle).key(db)


def find_own_circle(view: PeopleView, typed: str) -> AnyCircle:
    """Find a circle by name, and raise DomainError unless the user may change its members."""
    circle = find_circle(view, typed)
    membership(circle).check_admin(view)
    return circle
