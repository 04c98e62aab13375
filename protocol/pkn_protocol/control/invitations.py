"""Shapes of `/v1/invitations` and `/v1/joins`."""

from __future__ import annotations

from enum import StrEnum

from pkn_protocol.control.circles import Circle
from pkn_protocol.control.mailboxes import MailboxPlace
from pkn_protocol.control.people import Person
from pkn_protocol.control.routes import NOTHING, Route
from pkn_protocol.control.status import BrowserAddress
from pkn_protocol.values import dataclass


class InvitationState(StrEnum):
    OPEN = "open"
    USED = "used"
    EXPIRED = "expired"


@dataclass(frozen=True, slots=True)
class InviteRequest:
    """`minutes` until it expires (null: a week); `petname` for the guest (null: the name that they claim);
    `addresses` besides those of the machine, as HOST[:PORT]. With `circle` it is a link into that circle."""

    minutes: int | None = None
    petname: str | None = None
    addresses: tuple[str, ...] = ()
    circle: str | None = None
    reader: bool = False
    """The link admits readers."""


@dataclass(frozen=True, slots=True)
class Invitation:
    """An invitation made here. `invitation` is the text for the guest, at most 150 characters.

    Times are in ms since the epoch. `kind` is `person`, or `device` for a machine of one's own.
    `local`: only programs on this machine reach the addresses. `person` is the did:key of the guest who used
    it, `name` their claimed name. `introducers` are the addresses of friends who pass the guest on.
    `open_port` is a sentence about the port that the router has opened.

    A link has the kind `circle`, and names it. It is `suspended`, with the state `expired`, after a removal
    or a restore.
    """

    number: int
    invitation: str
    kind: str
    made: int
    expires: int
    state: InvitationState
    addresses: tuple[str, ...]
    local: bool
    petname: str | None = None
    person: str | None = None
    name: str | None = None
    used: int | None = None
    introducers: tuple[str, ...] = ()
    open_port: str | None = None
    circle: str | None = None
    suspended: bool = False
    reader: bool = False
    """The link admits readers."""
    mailbox: bool = False
    """Guests are asked for the place of the circle's mailbox."""


@dataclass(frozen=True, slots=True)
class Invitations:
    """The oldest first."""

    invitations: tuple[Invitation, ...]


@dataclass(frozen=True, slots=True)
class JoinRequest:
    """`invitation` may stand in a longer text; `petname` for the inviter (null: the name that they claim)."""

    invitation: str
    petname: str | None = None
    yes: bool = False
    """The answer to the error `unconfirmed`, for a link that gives a known circle other admins."""
    mailbox: MailboxPlace | None = None


@dataclass(frozen=True, slots=True)
class OfferRequest:
    """`invitation` is the text of an invitation file. The browser shows it, and only its user joins."""

    invitation: str


@dataclass(frozen=True, slots=True)
class Unreached:
    """Address at which the inviter was not reached, and why."""

    address: str
    problem: str


class JoinState(StrEnum):
    TRYING = "trying"
    JOINED = "joined"
    ENDED = "ended"


@dataclass(frozen=True, slots=True)
class Joining:
    """An invitation of somebody else. The daemon goes on `trying` until it reaches the inviter or the
    invitation expires.

    `problems` are those of the last try, `ended` says why there will be no other. `person` is the inviter,
    once joined; a link gives the `circle` instead. Times are in ms since the epoch.
    """

    number: int
    kind: str
    state: JoinState
    since: int
    expires: int
    addresses: tuple[str, ...]
    problems: tuple[Unreached, ...] = ()
    petname: str | None = None
    ended: str | None = None
    person: Person | None = None
    circle: Circle | None = None
    mailbox: bool = False
    """The link says that its circle has a mailbox."""
    knocking: bool = False
    """The daemon waits for an admin's answer in the mailbox."""
    late: bool = False
    """The link has expired during that wait, so an admin decides."""


@dataclass(frozen=True, slots=True)
class Joins:
    """The oldest first; those that joined are no longer listed."""

    joins: tuple[Joining, ...]


INVITATIONS = Route("GET /v1/invitations", NOTHING, Invitations, "List invitations made here")
INVITE = Route("POST /v1/invitations", InviteRequest, Invitation, "Make an invitation", status=201)
REMOVE_INVITATION = Route("DELETE /v1/invitations/{number}", NOTHING, Invitation, "Withdraw an invitation")
JOINS = Route("GET /v1/joins", NOTHING, Joins, "List accepted invitations that have not joined yet")
JOIN = Route("POST /v1/joins", JoinRequest, Joining, "Accept an invitation, and reply after the first try")
GIVE_UP_JOIN = Route("DELETE /v1/joins/{number}", NOTHING, Joining, "Stop trying to join")
OPEN_INVITATION = Route(
    "POST /v1/browser/invitation",
    OfferRequest,
    BrowserAddress,
    "Let one browser in, at the form that joins",
    large=True,
)
