"""The messages of a peer channel: typed, bounded, strictly decoded (SPEC, Channel).

A message is a DAG-CBOR map with its type in `t`, a request's number in `q` or the number it replies to in
`r`, and the fields of its type. Unknown fields are ignored, for later versions.
"""

from __future__ import annotations

from enum import IntEnum
from typing import TypeAlias

from pkn_protocol.aliases import add_aliases
from pkn_protocol.live.batches import Batch, DraftStart
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId, ShortId
from pkn_protocol.values import value_class

MAX_FETCHED_RECORDS = 256
MAX_PARTS = 4096
"""Groups, asks or parts in one message of a comparison."""
MAX_PERIODS = 256
"""Of one group; rows of more periods make several groups."""
MAX_DATA_BYTES = 256 * 1024
"""Data in one message of a comparison; with what names it the message stays within its limit."""
MAX_RECORD_BYTES = 224 * 1024
"""Blocks in one `records`, `push` or `blocks`; with the envelope they stay within its limit."""
MAX_ANNOUNCED_IDS = 2048
"""Short ids in one `announce`: 16 KiB."""
MAX_ANNOUNCED_AUTHORS = 256
MAX_HOPS = 255
ROOT_BYTES = 16
MAX_IDS_PER_REQUEST = 256
SMALL_BLOCK_BYTES = 64 * 1024
"""A larger block travels over HTTP only."""
MAX_HITS = 200
MAX_TERMS = 64
MAX_PROOFS = 4096
MAX_SEEN_DEVICES = 512
MAX_WANTED_AUTHORS = 16_384
MAX_LOOKUP_HASHES = 1024
MAX_GUESTS = 64
MAX_PRESENT_CONTACTS = 64
MAX_COLLEAGUES = 16
MAX_LISTENERS = 6
MAX_WAIT_MS = 2000
PASSAGE_BYTES = 1024
REASON_BYTES = 256


@value_class
class Hello:
    """Opens the handshake on both sides: the range of versions spoken, keys, a nonce of 32 bytes; the
    SHA-256 of the certificate and the port under which blocks can be had (0: none)."""

    least_version: int
    greatest_version: int
    device: DeviceId
    author: AuthorId
    nonce: bytes
    agent: str
    certificate: bytes
    port: int


@value_class
class Proof:
    """The client's signature over the transcript, its `device` record, the token for its blocks; and whether
    it holds the server's `device` record, which then need not be sent."""

    signature: bytes
    device_record: bytes
    token: bytes
    knows: bool = False


@value_class
class Welcome:
    """The server's signature, its `device` record (empty: the client holds it), and the token for blocks over
    HTTP."""

    signature: bytes
    device_record: bytes
    token: bytes


@value_class
class Close:
    code: int
    reason: str


@value_class
class Ping:
    """A request; answered by `Pong` at once."""


@value_class
class Pong:
    pass


@value_class
class WantEntry:
    """An author by its keyed 8-byte hash, and the lowest (time, id) that is wanted of it."""

    author: bytes
    floor: tuple[int, Cid] | None = None


@value_class
class Want:
    """Which authors are wanted: version `number`, whole (`base` 0) or as changes to version `base`."""

    number: int
    base: int
    add: tuple[WantEntry, ...]
    drop: tuple[bytes, ...] = ()
    more: bool = False
    knows_others: bool = False
    """The sender has friends or colleagues whom this want does not name."""


MAX_LEADS = 1024
"""Friends that one person names to a partner."""


@value_class
class Leads:
    """The sender's friends who have public items. The receiver may want them from the sender."""

    authors: tuple[AuthorId, ...]


@value_class
class Circles:
    """Proofs of membership, one a circle's epoch, in random order."""

    proofs: tuple[bytes, ...]


@value_class
class Compare:
    """Begins comparison `number` at an instant, over the wants of these versions; `root` of all rows."""

    number: int
    at: int
    mine: int
    yours: int
    root: bytes


@value_class
class Same:
    number: int


@value_class
class Stale:
    """The comparison named a version of a want that is no longer, or not yet, the one here."""

    number: int


class Form(IntEnum):
    """What the data of a set of rows or ids is."""

    CODE = 0
    """Symbols of 17 bytes, the next of its stream."""
    SHORT = 1
    """All of it: 8 bytes each."""
    WHOLE = 2
    """All of it: the digests of ids, 32 bytes each; for ids whose short ids collide."""
    PRINT = 3
    """A hash of all of it, 16 bytes."""


@value_class
class Rows:
    """The responder's rows, `total` in all: the next symbols of their code, or their list (SHORT)."""

    number: int
    total: int
    form: Form
    data: bytes
    more: bool = False


@value_class
class MoreRows:
    """Asks for that many more symbols of the rows' code, or with 0 for their list."""

    number: int
    count: int


@value_class
class Group:
    """Rows of one author in one scope that differ, and their ids on the sender's side, `total` in all."""

    scope: bytes
    author: bytes
    periods: tuple[int, ...]
    total: int
    form: Form
    data: bytes


@value_class
class Groups:
    """The initiator's groups, numbered from 0 on over all messages; `rows` are the first 4 bytes of the items
    of those rows that the responder has and the initiator has not, or not so."""

    number: int
    rows: bytes
    groups: tuple[Group, ...]
    more: bool = False


@value_class
class IdsAsk:
    """Of group number `group`: `count` more symbols, or (count 0) another form of its ids."""

    group: int
    form: Form
    count: int = 0


@value_class
class MoreIds:
    number: int
    asks: tuple[IdsAsk, ...]
    more: bool = False


@value_class
class Part:
    """Of group number `group`: what follows of its data in a form."""

    group: int
    form: Form
    data: bytes


@value_class
class Parts:
    """The initiator's answer to `MoreIds`."""

    number: int
    parts: tuple[Part, ...]
    more: bool = False


@value_class
class RowIds:
    """All ids of a row that the other side does not have."""

    scope: bytes
    author: bytes
    period: int
    form: Form
    data: bytes


@value_class
class Lacks:
    """Ends a comparison: what the responder holds and the initiator lacks."""

    number: int
    groups: tuple[Part, ...]
    rows: tuple[RowIds, ...]
    more: bool = False


@value_class
class ShortIds:
    """Records of one author, by its hash, named by short ids."""

    author: bytes
    shorts: tuple[ShortId, ...]


MAX_THROUGH_STEPS = 3
"""Connections over which an item is fetched. A query's two hops find what a third person wrote."""


@value_class
class Through:
    """A request for a public item as it is now. The receiver may ask on, with one of the `steps` less.

    With `content` it first fetches the payload. `whole` asks for all heads and the comments too.
    """

    item: Cid
    steps: int = MAX_THROUGH_STEPS
    content: bool = False
    whole: bool = False


@value_class
class Fetch:
    """A request for records, by id or by author and short id; `devices` asks for the `device` records of
    their authors too. With `through`, the one id is a version of that item."""

    ids: tuple[Cid, ...] = ()
    devices: bool = False
    shorts: tuple[ShortIds, ...] = ()
    through: Through | None = None


@value_class
class Records:
    """Blocks of records; a retracted id is answered with its retraction. `missing` are ids that are not held
    or not for the asker; short ids without a record are passed over."""

    blocks: tuple[bytes, ...]
    missing: tuple[Cid, ...] = ()
    more: bool = False
    age_ms: int = 0
    """For `through`: the time since the sender's copy was confirmed."""
    lacks: str = ""
    """For `through`: the reason why the sender has not got the content."""
    whole: bool = False
    """For `through`: the blocks are the item's state, so that absent records have left it."""


@value_class
class Push:
    """New records of one author, for those who want it. `hops`: from whoever published them to the receiver;
    0: not known."""

    author: bytes
    blocks: tuple[bytes, ...]
    hops: int = 0


@value_class
class Announced:
    """New records of one author that the sender has; `hops` as in a push of them."""

    author: bytes
    shorts: tuple[ShortId, ...]
    hops: int = 0


@value_class
class Announce:
    """New records that the receiver may have in full for a `graft`."""

    lists: tuple[Announced, ...]


class Tree(IntEnum):
    """Whose next records a link is to carry in full, or to carry no more."""

    NOBODY = 0
    AUTHOR = 1
    EVERYBODY = 2


@value_class
class Graft:
    """Asks for announced records of an author, none or more, and for the next ones in full as `tree` says."""

    author: bytes
    shorts: tuple[ShortId, ...]
    tree: Tree


@value_class
class Prune:
    """Of the author's next records ids are enough, or of everybody's."""

    author: bytes
    tree: Tree


@value_class
class Grants:
    """Grants of the sender's circles, for members."""

    blocks: tuple[bytes, ...]


@value_class
class Own:
    """Records of a person's own state, for their other devices. With `more` the batch goes on."""

    blocks: tuple[bytes, ...]
    more: bool = False


@value_class
class Refused:
    """Records that were not taken; they are left out of this connection's sums."""

    ids: tuple[Cid, ...]
    reason: str


@value_class
class Have:
    """A request: which of these blocks are held, and may be had?"""

    cids: tuple[Cid, ...]


@value_class
class Arrived:
    """A request: which of the sender's sealed records are held with their contents?"""

    ids: tuple[Cid, ...]


class Receipt(IntEnum):
    """The last two pass between one person's devices, and tell whether another person has the record."""

    MISSING = 0
    HELD = 1
    WAITING = 2
    DELIVERED = 3


@value_class
class Holds:
    """A byte for each: 1 or 0 for a block, a `Receipt` for a record."""

    held: bytes


@value_class
class Get:
    """A request for small blocks."""

    cids: tuple[Cid, ...]


@value_class
class Blocks:
    """Those that are given, in any order."""

    blocks: tuple[bytes, ...]


@value_class
class QueryTerm:
    word: str
    stems: tuple[int, ...]
    frequency: int


@value_class
class Ask:
    """A request: a query with the asker's statistics and what it may still cost."""

    query_id: bytes
    text: str
    terms: tuple[QueryTerm, ...]
    phrases: tuple[tuple[str, ...], ...]
    excluded: tuple[QueryTerm, ...]
    documents: int
    mean_length: int
    limit: int
    nodes: int
    most_bytes: int
    hops: int
    timeout_ms: int
    tags: tuple[str, ...] = ()
    author: AuthorId | None = None
    kind: str | None = None
    since: int | None = None
    excluded_phrases: tuple[tuple[str, ...], ...] = ()
    seen: tuple[bytes, ...] = ()
    """Those who are asked already, as 8-byte hashes keyed by the query's id: a forwarder leaves them out."""
    as_typed: bool = False
    dated_from: str | None = None
    dated_until: str | None = None
    public: bool = False
    """The answer may depend on public items alone."""


@value_class
class HitDetail:
    """The holder's findings on a hit. `relevance` is in millionths.

    `corrected` has pairs of a typed word and the word that the item has instead.
    """

    relevance: int
    page: int | None = None
    seconds: int | None = None
    corrected: tuple[tuple[str, str], ...] = ()


@value_class
class AnswerHit:
    """`score` in thousandths; `passage` as the holder shows it, with pairs of places to mark; `confirmed`:
    phrases were found in the text."""

    id: Cid
    score: int
    passage: str
    marks: tuple[int, ...]
    confirmed: bool
    detail: HitDetail | None = None


@value_class
class Answers:
    hits: tuple[AnswerHit, ...]
    asked: int
    more: bool = False
    partial: bool = False
    """A peer of the sender did not answer."""
    cut: bool = False
    """The budget left out a peer of the sender."""


class JoinState(IntEnum):
    """Decision of an inviter on a guest."""

    ADMITTED = 0
    UNKNOWN = 1
    """No such invitation: the secret is wrong, or the inviter has removed it."""
    EXPIRED = 2
    USED = 3
    """Another guest was admitted."""
    NOT_NOW = 4
    """The inviter's machine cannot admit anybody at the moment."""
    SUSPENDED = 5
    """The link is older than a removal or a restore."""
    FULL = 6
    """The circle has no room for another member."""


@value_class
class Join:
    """A request: admit the sender, who proves the secret of an invitation. `name` is what they call
    themselves; `data` is for invitations of other kinds."""

    proof: bytes
    name: str = ""
    data: bytes = b""


@value_class
class Seat:
    """A request to an admin of a named circle: the sender leaves it, or is `back` after leaving."""

    circle: str
    back: bool = False


@value_class
class Changed:
    """A request to pull a circle's changes from the sender. An empty `Changes` says that this is done."""

    circle: str


@value_class
class Pull:
    """A request for a circle's changes beyond `ids`, and for its keys beside those with the `tags`."""

    circle: str
    ids: tuple[Cid, ...] = ()
    tags: tuple[bytes, ...] = ()


@value_class
class Changes:
    """The reply to `Pull`. `keys` are sealed boxes by change. `member`: the sender counts the receiver in.

    It is also the reply to `Changed`. `refused` then says that the sender refused stale removals.
    """

    blocks: tuple[bytes, ...] = ()
    keys: tuple[tuple[Cid, bytes], ...] = ()
    member: bool = False
    more: bool = False
    refused: bool = False


@value_class
class Joined:
    """The reply to `Join` and `Seat`. `name` and `data` as in `Join`."""

    state: JoinState
    name: str = ""
    data: bytes = b""


Endpoint: TypeAlias = tuple[str, int]
"""An IP address and a port."""


@value_class
class Contact:
    """A device and its author."""

    device: DeviceId
    author: AuthorId


@value_class
class Offer:
    """Ways to one side: it punches from `port` (0: not at all) of its public `hosts`, and may be dialled at
    `listeners`."""

    port: int = 0
    hosts: tuple[str, ...] = ()
    listeners: tuple[Endpoint, ...] = ()


@value_class
class Seek:
    """Hashes of the `people` whom the sender wants to meet, and of the `guests` among them whom it has
    invited; `handles` of its open invitations. It replaces the one before."""

    people: tuple[bytes, ...] = ()
    guests: tuple[bytes, ...] = ()
    handles: tuple[bytes, ...] = ()
    listed: bool = False
    """The receiver may name the sender's private address to their common colleagues."""


@value_class
class Present:
    """Devices that the receiver can meet through the sender. `seen` is the receiver's public address,
    `listeners` are the sender's. It replaces the one before."""

    contacts: tuple[Contact, ...] = ()
    seen: str | None = None
    listeners: tuple[Endpoint, ...] = ()
    trusts: bool = False
    helper: bool = False
    colleagues: tuple[tuple[Contact, Endpoint], ...] = ()
    public: Endpoint | None = None
    """The lasting address that the sender's user has set. Its host may be a name."""


@value_class
class Introduce:
    """A request: pass this offer on to a device, and bring back its own."""

    device: DeviceId
    offer: Offer


@value_class
class Meet:
    """A request: the offer of `caller`, or of the sender. The reply takes `wait_ms` from the sender to the
    caller."""

    offer: Offer
    caller: Contact | None = None
    wait_ms: int = 0


@value_class
class Relay:
    """A request for a pipe to a device, or to the inviter whose invitation is proved."""

    device: DeviceId | None = None
    proof: bytes | None = None


@value_class
class Come:
    """A request: connect to the sender with this ticket, and be the server there for `caller`, or for the
    sender. `handle` is the invitation that the caller has proved."""

    ticket: bytes
    caller: Contact | None = None
    handle: bytes | None = None


class ReachState(IntEnum):
    AGREED = 0
    UNAVAILABLE = 1
    """Not connected or not allowed; the asker does not learn which."""
    BUSY = 2
    EXHAUSTED = 3
    """The bytes of this day are used up."""


@value_class
class Arranged:
    """The reply to `Introduce` and `Meet` with an offer, to `Relay` with a ticket, and to `Come`."""

    state: ReachState = ReachState.AGREED
    offer: Offer = Offer()
    ticket: bytes | None = None


@value_class
class Writing:
    """A device has a page open in the editor, or has `left` it. The greatest `count` is the latest."""

    item: Cid
    circle: str
    writer: Contact
    count: int
    left: bool = False


@value_class
class Attend:
    """The `path` from a page's host to the sender, and `since` when that host attends. No path: it leaves.

    `first` says that the sender knows nothing of the receiver's part yet.
    """

    item: Cid
    since: int = 0
    path: tuple[DeviceId, ...] = ()
    first: bool = False


@value_class
class Held:
    """The start of the sender's draft, if it has one, and some nodes that it holds."""

    item: Cid
    time: int = 0
    key: bytes = b""
    names: tuple[bytes, ...] = ()


@value_class
class Begin:
    item: Cid
    start: DraftStart


@value_class
class Steps:
    """Batches of a draft that follow `parent` one after another."""

    item: Cid
    parent: bytes
    batches: tuple[Batch, ...]


@value_class
class Submit:
    """A tab's offer of batches, on its way to the host."""

    item: Cid
    tab: bytes
    parent: bytes
    batches: tuple[Batch, ...]
    hops: int = 0


@value_class
class Cursor:
    """The `place` of a tab's cursor, which only editors understand. The greatest `count` is the latest."""

    item: Cid
    tab: bytes
    writer: Contact
    count: int
    place: str


@value_class
class Discarded:
    """The sender's author has discarded the unpublished batches of these `tabs`, each up to a number."""

    item: Cid
    tabs: tuple[tuple[bytes, int], ...]


LiveMessage: TypeAlias = Writing | Attend | Held | Begin | Steps | Submit | Cursor | Discarded


@value_class
class Cancel:
    """The request of this number is no longer waited for."""

    request: int


@value_class
class Unsupported:
    """The reply to a request of a type that is not known."""

    type: str


Message: TypeAlias = (
    Hello
    | Proof
    | Welcome
    | Close
    | Ping
    | Pong
    | Want
    | Leads
    | Circles
    | Compare
    | Same
    | Stale
    | Rows
    | MoreRows
    | Groups
    | MoreIds
    | Parts
    | Lacks
    | Fetch
    | Records
    | Push
    | Announce
    | Graft
    | Prune
    | Grants
    | Own
    | Refused
    | Have
    | Arrived
    | Holds
    | Get
    | Blocks
    | Ask
    | Answers
    | Join
    | Joined
    | Seat
    | Changed
    | Pull
    | Changes
    | Seek
    | Present
    | Introduce
    | Meet
    | Relay
    | Come
    | Arranged
    | LiveMessage
    | Cancel
    | Unsupported
)


@value_class
class Envelope:
    """A message with the number of the request that it is, or that it replies to."""

    message: Message
    request: int | None = None
    reply: int | None = None


add_aliases(globals())
