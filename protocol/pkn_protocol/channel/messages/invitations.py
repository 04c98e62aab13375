"""The messages with which a guest joins, a member leaves, or a server makes an invitation."""

from enum import IntEnum

from pkn_protocol.channel.declaration import KIB, Message, message
from pkn_protocol.channel.wire_types import CIRCLE, KEY
from pkn_protocol.invitations.proof import PROOF_BYTES
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.limits import NAME_BYTES, TIME_MOST
from pkn_protocol.records.schema import (
    FLAG,
    as_map,
    converted,
    enum_of,
    integer,
    list_of,
    octets,
    string,
    wire,
    wire_class,
)

_MAX_HOSTED = 256
_INVITATION_TEXT = string(160)
_NAME = string(NAME_BYTES)
_JOIN_DATA = octets(1, 200 * KIB)


class JoinState(IntEnum):
    """An inviter's decision on a guest's request to join."""

    ADMITTED = 0
    UNKNOWN = 1
    """No such invitation: the secret is wrong, or the inviter has removed it."""
    EXPIRED = 2
    USED = 3
    """The invitation is used up: another guest was admitted with it, and no admin lets this one in."""
    NOT_NOW = 4
    """The inviter's machine cannot admit anybody at the moment."""
    SUSPENDED = 5
    """The invitation link is suspended, since it predates a member's removal or a restore from a backup."""
    FULL = 6
    """The circle has no room for another member."""
    WAITING = 7
    """The link is used up, and the guest's request waits for an admin's decision."""


@message("join", 256 * KIB)
class Join(Message):
    """A guest's request to be admitted with an invitation."""

    proof: bytes = wire(octets(PROOF_BYTES))
    """The proof that the guest knows the invitation's secret."""
    name: str = wire(_NAME, default="")
    """The name that the guest gives themselves."""
    data: bytes = wire(_JOIN_DATA, default=b"")
    """Further data that some kinds of invitation need, such as those for a new device."""


@message("seat")
class Seat(Message):
    """A request to a team's admin to let the sender leave the team, or return to it."""

    circle: str = wire(CIRCLE)
    back: bool = wire(converted(integer(0, 1), bool, int), default=False, always=True)
    """True to return to the team, and False to leave it."""


@message("joined", 256 * KIB)
class Joined(Message):
    """The reply to `Join` and `Seat`, with the decision in `state`. `name` and `data` are as in `Join`."""

    state: JoinState = wire(enum_of(JoinState, unknown=JoinState.NOT_NOW))
    name: str = wire(_NAME, default="")
    data: bytes = wire(_JOIN_DATA, default=b"")


@message("host", 64 * KIB)
class Host(Message):
    """A request to the user's own server to keep just these invitations, and perhaps make a new one."""

    kept: tuple[str, ...] = wire(list_of(_INVITATION_TEXT, _MAX_HOSTED), default=())
    minutes: int = wire(integer(1, 2**20), default=0)
    """The lifetime of a new invitation for a friend, or 0 if none is wanted."""
    petname: str = wire(_NAME, default="")
    circle: str = wire(CIRCLE, default="")
    reader: bool = wire(FLAG, default=False)
    address: str = wire(_NAME, default="")
    """The server's address as the asker has dialled it, if that is on the internet."""
    link_minutes: int = wire(integer(1, 2**20), default=0)
    """The lifetime of a new link into `circle`."""
    uses: int = wire(integer(1, 2**16), default=0)


@wire_class
class HostedInvitation:
    """An entry of `Hosted`. Once it is used, it has its guest with her claimed name, and the time."""

    text: str = wire(_INVITATION_TEXT)
    guest: AuthorId | None = wire(KEY, default=None)
    name: str = wire(_NAME, default="")
    time: int = wire(integer(1, TIME_MOST), default=0)


@message("hosted", 256 * KIB)
class Hosted(Message):
    """The reply to `Host`, with all invitations that the device has made for the asker."""

    invitations: tuple[HostedInvitation, ...] = wire(
        list_of(as_map(HostedInvitation), _MAX_HOSTED), default=()
    )
    helper: bool = wire(FLAG, default=False)
    """Whether the device is a helper. Any other makes no invitation."""
