"""Shapes of `/v1/people` and `/v1/peers`."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum

from pkn_protocol.control.kinds import Trust as Trust
from pkn_protocol.control.reach import Reachability
from pkn_protocol.control.routes import NOTHING, Route
from pkn_protocol.control.status import Alert, Fetching
from pkn_protocol.values import dataclass


class PeerState(StrEnum):
    ONLINE = "online"
    OFFLINE = "offline"


class Found(StrEnum):
    """How a device came to be known; `inbound`: it dialled us, and we know of no other way."""

    INBOUND = "inbound"
    MDNS = "mdns"
    MANUAL = "manual"
    INTRODUCED = "introduced"


class Announcement(StrEnum):
    """What became of our own mDNS announcement; `seen`: it came back, so multicast works on this machine."""

    OFF = "off"
    WAITING = "waiting"
    SEEN = "seen"
    NOT_SEEN = "not-seen"


@dataclass(frozen=True, slots=True)
class PeerAddress:
    """An address with its last success and its last error, at `worked` and `failed` in ms since the epoch.

    `origin` is a value of `Found`, `invitation`, `public` for the peer's own setting, or `earlier` if an
    earlier release noted it. `failing` says that the error came last, and `hint` is its next step.
    """

    address: str
    origin: str
    worked: int | None = None
    failed: int | None = None
    failing: bool = False
    error: str | None = None
    hint: str = ""


@dataclass(frozen=True, slots=True)
class UnreachedPeer:
    """A computer that was `seen` on this network, and is not reached. `device` is set if it was ever met."""

    device: str | None
    name: str | None
    seen: int
    address_book: tuple[PeerAddress, ...]


@dataclass(frozen=True, slots=True)
class Peer:
    """One known device. `device` is 64 hexadecimal digits, `author` a did:key; both are proven.

    `name` is claimed by the other side, `petname` ours. `last_seen` in ms since the epoch. `items` counts
    the author's items held here; bytes are those of this daemon's run. `problem` says why the last try
    failed; `fetching` how far it is with what is lacking here and held there. `way` is `direct` or `relayed`
    while it is connected; `through` names the friend who relays. `items`, `circles`, `former_circles` and
    `met_in` are as in `Person`.
    """

    device: str
    author: str | None
    name: str | None
    petname: str | None
    trust: Trust
    distance: int | None
    state: PeerState
    found: Found
    addresses: tuple[str, ...]
    last_seen: int | None
    rtt_ms: float | None
    version: str | None
    items: int
    bytes_in: int
    bytes_out: int
    problem: str | None = None
    fetching: Fetching | None = None
    way: str | None = None
    through: str | None = None
    circles: tuple[str, ...] = ()
    former_circles: tuple[str, ...] = ()
    met_in: tuple[str, ...] = ()
    address_book: tuple[PeerAddress, ...] = ()
    """All its addresses, the best first."""


@dataclass(frozen=True, slots=True)
class Peers:
    """`hint` says what to try when nobody is there."""

    peers: tuple[Peer, ...]
    listen: tuple[str, ...]
    announcement: Announcement
    hint: str = ""
    reach: Reachability | None = None
    hidden: bool = False
    """The setting `hidden` is on, which turns the announcement off."""
    unreached: tuple[UnreachedPeer, ...] = ()
    alerts: tuple[Alert, ...] = ()
    """This computer's own troubles with the network."""


@dataclass(frozen=True, slots=True)
class ConnectRequest:
    """`address` is HOST[:PORT]; `id` a device (hexadecimal) or a person (did:key) that must answer there."""

    address: str
    id: str | None = None


@dataclass(frozen=True, slots=True)
class Person:
    """`id` is the did:key, `name` what the person claims to be called, `petname` the user's own choice.

    `distance` is 0 self, 1 trusted, 2 and 3 vouched for, None beyond the horizon. `vouched` says that we
    vouch; `vouched_by` lists the did:keys of trusted people who do. `doubted`: a text was fetched whose
    sketch was not of that text, so that what is theirs is found by titles and tags alone. `vouch_withdrawn`,
    in the answer to an act alone: we vouched until then, and it ended that too. `granted`: they let the user
    read what they publish to trusted people, at one time at least.
    `circles` names the circles that they share with the user, and `member_name` is their name there.
    `former_circles` names the user's circles that they are no longer in. `items` counts those that they
    began, without attachments. `met_in` names the circles that the user shared with them, and is out of.
    """

    id: str
    name: str | None
    petname: str | None
    trust: Trust
    distance: int | None
    fingerprint: str
    items: int
    devices: int
    online: bool
    last_seen: int | None
    vouched: bool
    vouched_by: tuple[str, ...] = ()
    doubted: bool = False
    vouch_withdrawn: bool = False
    granted: bool = False
    circles: tuple[str, ...] = ()
    member_name: str | None = None
    former_circles: tuple[str, ...] = ()
    met_in: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class People:
    people: tuple[Person, ...]


@dataclass(frozen=True, slots=True)
class Readable:
    """The user's own items for trusted people: how many of each kind, the time of the oldest in ms since the
    epoch, and the newest titles."""

    items: int
    kinds: Mapping[str, int]
    since: int | None
    newest: tuple[str, ...]
    friends: tuple[str, ...] | None = None
    """The names of the people who can read them today."""

    @property
    def losses(self) -> str:
        """The cost of making them all private, in sentences."""
        deletion_warning = (
            f"They are then deleted for {', '.join(self.friends)}."
            if self.friends
            else "You have no friends here yet, so nobody loses them."
        )
        return f"{deletion_warning} Their old versions and comments stay only as text in private notes."


@dataclass(frozen=True, slots=True)
class TrustRequest:
    petname: str | None = None


@dataclass(frozen=True, slots=True)
class VouchRequest:
    withdraw: bool = False


PEOPLE = Route("GET /v1/people", NOTHING, People, "List known people")
PERSON = Route("GET /v1/people/{person}", NOTHING, Person, "Show a person")
READABLE = Route("GET /v1/readable", NOTHING, Readable, "Count the items that a trusted person can read")
TRUST = Route("POST /v1/people/{person}/trust", TrustRequest, Person, "Trust a person")
UNTRUST = Route("POST /v1/people/{person}/untrust", NOTHING, Person, "Stop trusting a person")
BLOCK = Route("POST /v1/people/{person}/block", NOTHING, Person, "Block a person")
UNBLOCK = Route("POST /v1/people/{person}/unblock", NOTHING, Person, "End a block")
VOUCH = Route("POST /v1/people/{person}/vouch", VouchRequest, Person, "Vouch for a person, or withdraw that")
PEERS = Route("GET /v1/peers", NOTHING, Peers, "List known devices")
NETWORK = Route("GET /v1/network", NOTHING, Peers, "List known devices, without searching for more")
PEER = Route("GET /v1/peers/{device}", NOTHING, Peer, "Show a known device")
CONNECT = Route("POST /v1/peers/connect", ConnectRequest, Peer, "Dial an address, and reply once connected")
