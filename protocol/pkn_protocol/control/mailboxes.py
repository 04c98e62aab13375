"""Shapes of a circle's mailbox: encrypted files on a shared drive, through which its members sync."""

from __future__ import annotations

from dataclasses import field

from pkn_protocol.control.routes import NOTHING, Route
from pkn_protocol.values import dataclass

GUEST_WAITS = "You get in when an admin's computer is next on."
GUEST_IS_LATE = "The link has expired meanwhile, so an admin has 30 days to decide on your request."
TEAMS_ONLY = "a mailbox carries only its own team's work, so this needs a connection"
ADMIN_COULD_HIDE = "An admin who can still delete files there can hide their removal."


@dataclass(frozen=True, slots=True)
class MailboxPlace:
    """The storage location of a mailbox, with its credentials.

    `address` is an absolute folder, `https://…` for WebDAV, `s3://BUCKET/…` or `s3+https://HOST/BUCKET/…`.
    For S3, `user` and `password` are the access key's id and its secret. No reply contains them.
    """

    address: str
    user: str = ""
    password: str = field(default="", repr=False)


@dataclass(frozen=True, slots=True)
class MailboxRequest:
    """A request to set the place or the hint of a circle's mailbox. Without `place` the place stays.

    An admin's `hint` tells members where the place is, in up to 200 bytes. A new place with a new hint moves
    the mailbox for all members. `yes` accepts a place that has no files of this team.
    """

    place: MailboxPlace | None = None
    hint: str | None = None
    yes: bool = False


@dataclass(frozen=True, slots=True)
class LateGuest:
    """A guest who waits to join, and whose link has expired, so that an admin must decide.

    The guest chose the `name`. `until` is in ms since 1970.
    """

    id: str
    name: str
    until: int


@dataclass(frozen=True, slots=True)
class GuestDecision:
    """An admin's decision on whether to admit a `LateGuest`, whose name or id is `guest`."""

    guest: str
    admit: bool


@dataclass(frozen=True, slots=True)
class Mailbox:
    """The state of a circle's mailbox on this computer.

    `hint` is null if the circle has no mailbox, and `address` is null if this computer has no place for it.
    Times are in ms since 1970. `last_round` is the time of the last sync with it, and `last_receipt` that of
    another person's last receipt. Until `waits_until` the daemon waits for more files, because one of them
    removes an admin. `pending_removals` are the removals of members that no other member has confirmed.
    `removal_vanished` says that such a removal has disappeared from the mailbox.
    """

    circle: str
    hint: str | None = None
    address: str | None = None
    off: bool = False
    """The user has turned it off on this computer, and is not asked for the place."""
    last_round: int | None = None
    last_receipt: int | None = None
    waits_until: int | None = None
    files: int = 0
    size: int = 0
    problem: str | None = None
    pending_removals: tuple[str, ...] = ()
    removal_vanished: bool = False
    moved: bool = False
    """The team no longer uses this computer's place, and `hint` describes the new one."""
    followed: tuple[str, ...] = ()
    """The other members who have used the place since the mailbox last moved."""
    not_followed: tuple[str, ...] = ()
    """The other members who have not used the place since the mailbox last moved."""
    unreadable: int = 0
    """The number of listed files that are damaged, or cannot be fetched."""
    held_back: tuple[str, ...] = ()
    """A sentence on each of the user's items that is too large for the mailbox, 20 at most."""
    guests: tuple[LateGuest, ...] = ()
    undecided: tuple[str, ...] = ()
    """The work and requests in the mailbox that wait for the user's decision.

    The reply to stopping or ending the mailbox lists them too.
    """
    unconfirmed: bool = False
    """An admin has changed the place or hint, and `address` may be wrong. Naming a place ends this."""
    left_behind: str | None = None
    """The place that this admin has left without a new hint. The members may still use it."""


MAILBOX = Route("GET /v1/circles/{circle}/mailbox", NOTHING, Mailbox, "Show a circle's mailbox")
USE_MAILBOX = Route(
    "PUT /v1/circles/{circle}/mailbox",
    MailboxRequest,
    Mailbox,
    "Name the mailbox's place; an unknown circle is restored from there",
)
STOP_MAILBOX = Route("DELETE /v1/circles/{circle}/mailbox", NOTHING, Mailbox, "Stop using it on this machine")
END_MAILBOX = Route("POST /v1/circles/{circle}/mailbox/end", NOTHING, Mailbox, "End it for all members")
DECIDE_GUEST = Route(
    "POST /v1/circles/{circle}/mailbox/guests", GuestDecision, Mailbox, "Answer a late request to join"
)
