"""Shapes of `/v1/devices`."""

from __future__ import annotations

from pkn_protocol.control.invitations import Invitation
from pkn_protocol.control.routes import NOTHING, Route
from pkn_protocol.control.work import Work
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class OwnDevice:
    """A machine of the user. `id` is its key in hexadecimal; only the user's machines know `name`.

    `this`: the machine that answers. Times are in ms since the epoch.
    """

    id: str
    name: str
    this: bool
    connected: bool
    added: int
    last_seen: int | None = None
    removed: int | None = None


@dataclass(frozen=True, slots=True)
class OwnDevices:
    """The oldest first."""

    devices: tuple[OwnDevice, ...]


@dataclass(frozen=True, slots=True)
class RenameDeviceRequest:
    name: str


@dataclass(frozen=True, slots=True)
class InviteDeviceRequest:
    """`minutes` until it expires (null: an hour); `addresses` besides those of the machine, as HOST[:PORT].

    `words`: the 24 recovery words, after the error `words-needed`.
    """

    minutes: int | None = None
    addresses: tuple[str, ...] = ()
    words: str | None = None


@dataclass(frozen=True, slots=True)
class DuplicatesRequest:
    """Without `retract` nothing is changed."""

    retract: bool = False


@dataclass(frozen=True, slots=True)
class Duplicate:
    """A file that is the `item` here, and `twin` on another machine. `kept` says why `item` has to stay."""

    path: str
    item: str
    twin: str
    kept: str | None = None


@dataclass(frozen=True, slots=True)
class Duplicates:
    duplicates: tuple[Duplicate, ...]
    retracted: int


DEVICES = Route("GET /v1/devices", NOTHING, OwnDevices, "List the user's machines")
INVITE_DEVICE = Route(
    "POST /v1/devices/invitations", InviteDeviceRequest, Invitation, "Invite a machine", status=201
)
DUPLICATES = Work("POST /v1/devices/duplicates", DuplicatesRequest, Duplicates, "Find files imported twice")
RENAME_DEVICE = Route("PUT /v1/devices/{device}/name", RenameDeviceRequest, OwnDevice, "Rename a machine")
