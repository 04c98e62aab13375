"""Shapes for inviting people (`/v1/invitations`), and for accepting an invitation (`/v1/joins`)."""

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
    """A request to create an invitation. With `circle` it is a link for joining that circle.

    It expires after `minutes`, by default a week. `petname` is the user's name for the guest, by default the
    name that they claim. `addresses` are added to this computer's own, each as HOST[:PORT].
    """

    minutes: int | None = None
    petname: str | None = None
    addresses: tuple[str, ...] = ()
    circle: str | None = None
    reader: bool = False
    """People who join by the link get the reader role."""


@dataclass(frozen=True, slots=True)
class Invitation:
    """An invitation that this computer created. `invitation` is the guest's text, of up to 150 characters.

    Times are in ms since the epoch. `kind` is `person`, or `device` for another computer of the user. `local`
    says that only programs on this computer can reach the addresses. `person` is the did:key of the guest who
    used it, and `name` their claimed name. `introducers` are the addresses of friends who relay the guest's
    connection. `open_port` is a sentence about the port that the router has opened.

    A link for joining a circle has the kind `circle`, and names that circle. After a removal or a restore it
    is `suspended`, with the state `expired`.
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
    """People who join by the link get the reader role."""
    mailbox: bool = False
    """Guests are asked for the place of the circle's mailbox."""


@dataclass(frozen=True, slots=True)
class Invitations:
    """The invitations that this computer created, the oldest first."""

    invitations: tuple[Invitation, ...]


@dataclass(frozen=True, slots=True)
class JoinRequest:
    """A request to accept an invitation. `invitation` may be part of a longer text.

    `petname` is the user's name for the inviter, by default the name that they claim.
    """

    invitation: str
    petname: str | None = None
    yes: bool = False
    """The user's confirmation after the error `unconfirmed`, if a link gives a known circle other admins."""
    mailbox: MailboxPlace | None = None


@dataclass(frozen=True, slots=True)
class OfferRequest:
    """A request to show an invitation in the browser, where the user decides whether to join.

    `invitation` is the text of an invitation file.
    """

    invitation: str


@dataclass(frozen=True, slots=True)
class Unreached:
    """An address at which the inviter was not reached, and the reason."""

    address: str
    problem: str


class JoinState(StrEnum):
    """The progress of an accepted invitation. `ended` means that the daemon has stopped trying."""

    TRYING = "trying"
    JOINED = "joined"
    ENDED = "ended"


@dataclass(frozen=True, slots=True)
class Joining:
    """An attempt to join by another person's invitation.

    The daemon goes on `trying` until it reaches the inviter or the invitation expires. `problems` are those
    of the last try, and `ended` says why there will be no other. After joining, `person` is the inviter, or
    for a link `circle` is the circle. Times are in ms since the epoch.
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
    """The attempts to join that have not succeeded, the oldest first."""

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
