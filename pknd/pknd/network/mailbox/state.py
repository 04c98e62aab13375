"""A mailbox's state for the front ends, and the services that it needs. Every daemon loads this module."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from pkn_protocol.control.mailboxes import LateGuest
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.teams.sections import followed_team
from pkn_protocol.teams.team import AnyCircle, Team
from pkn_protocol.values import value_class
from pknd.network.contents.fetcher import Fetcher
from pknd.network.contents.mirror import ContentMirror
from pknd.network.invitations.accepting import JoinService
from pknd.network.invitations.joining import Joiner
from pknd.network.peers.clocks import ClockMonitor
from pknd.network.retention import Retention
from pknd.network.sync.changes import ChangeExchange
from pknd.network.sync.service import Sync
from pknd.social.people.service import People
from pknd.social.trust.audiences import circle_label
from pknd.social.trust.view import PeopleView
from pknd.storage.config.settings import Config
from pknd.storage.environment import Environment


@value_class
class MailboxState:
    """The state of a team's mailbox, as the user is shown it.

    Times are in ms since 1970. `address` is None if this machine has no place for the mailbox.
    """

    circle: str | None
    name: str
    hint: str | None = None
    address: str | None = None
    last_round: int | None = None
    problem: str | None = None
    waits_until: int | None = None
    """The time until which rounds wait for other letters, because one letter removes an admin."""
    halted_by: tuple[AuthorId, ...] = ()
    """The members whose letters leave this device out, which stops it from posting."""
    files: int = 0
    bytes: int = 0
    last_receipt: int | None = None
    pending_removals: tuple[AuthorId, ...] = ()
    removal_vanished: bool = False
    moved: bool = False
    unconfirmed: bool = False
    left_behind: str | None = None
    """The address that this admin has left without a move, and that members may still use."""
    followed: tuple[AuthorId, ...] = ()
    """The other members who have followed the last move to the new place."""
    not_followed: tuple[AuthorId, ...] = ()
    unreadable: int = 0
    held_back: tuple[str, ...] = ()
    """Descriptions of the user's items that are too large for the mailbox."""
    guests: tuple[LateGuest, ...] = ()
    undecided: tuple[str, ...] = ()
    """Descriptions of the unread work and the join requests that wait for the user's decision."""


@value_class
class MailboxDependencies:
    env: Environment
    keys_folder: Path
    config: Callable[[], Config]
    people: People
    sync: Sync
    changes: ChangeExchange
    join_service: JoinService
    joiner: Joiner
    fetcher: Fetcher
    mirror: ContentMirror
    retention: Retention
    clocks: ClockMonitor


def state_from_log(view: PeopleView, circle: AnyCircle) -> MailboxState:
    """Describe a mailbox by the team's log alone. A section has that of its team."""
    team = view.circles.get(followed_team(circle) or circle.id, circle)
    return MailboxState(
        team.id, circle_label(view, team), team.mailbox_hint if isinstance(team, Team) else None
    )
