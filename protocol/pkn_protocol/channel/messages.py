"""The typed messages that peers exchange. All are bounded and strictly decoded (SPEC, Channel).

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
"""The most groups, asks or parts in one message of a comparison."""
MAX_PERIODS = 256
"""The most periods in one group. Rows of more periods make several groups."""
MAX_DATA_BYTES = 256 * 1024
"""The most data in one message of a comparison. It leaves room for the message's other fields."""
MAX_RECORD_BYTES = 224 * 1024
"""The most bytes of blocks in one `records`, `push` or `blocks`. It leaves room for the envelope."""
MAX_ANNOUNCED_IDS = 2048
"""The most short ids in one `announce`, which make 16 KiB."""
MAX_ANNOUNCED_AUTHORS = 256
MAX_HOPS = 255
ROOT_BYTES = 16
MAX_IDS_PER_REQUEST = 256
"""The most ids in one `Have`, `Arrived` or `Get`, and so the most entries in its reply."""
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
    """The first message of the handshake, which both sides send.

    It has the sender's range of protocol versions, its keys, and a nonce of 32 bytes. `agent` names its
    program, and `certificate` is the SHA-256 of its certificate. It serves blocks on `port`, or on none if
    that is 0.
    """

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
    """The client's proof of identity: its signature over the transcript, and its `device` record.

    `token` gives access to the client's blocks. `knows` says that the client has the server's `device`
    record, which then need not be sent.
    """

    signature: bytes
    device_record: bytes
    token: bytes
    knows: bool = False


@value_class
class Welcome:
    """The last message of the handshake: the server's signature and its `device` record.

    The record is empty if the client has it already. `token` gives access to the server's blocks over HTTP.
    """

    signature: bytes
    device_record: bytes
    token: bytes


@value_class
class Close:
    """A notice that the sender ends the connection. `code` is a `CloseCode`."""

    code: int
    reason: str


@value_class
class Ping:
    """A request for a sign of life. The receiver answers with `Pong` at once."""


@value_class
class Pong:
    """The reply to `Ping`."""


@value_class
class WantEntry:
    """One author in a `Want`, named by a keyed 8-byte hash.

    `floor` is the lowest (time, id) of the author's records that the sender wants.
    """

    author: bytes
    floor: tuple[int, Cid] | None = None


@value_class
class Want:
    """The sender's subscription: the list of authors whose records it wants.

    `number` is the list's version. It is complete if `base` is 0, and otherwise has the changes to version
    `base`. With `more` the next message continues it.
    """

    number: int
    base: int
    add: tuple[WantEntry, ...]
    drop: tuple[bytes, ...] = ()
    more: bool = False
    knows_others: bool = False
    """The sender has friends or colleagues whom this want does not name."""


MAX_LEADS = 1024
"""The most friends that one person names to a peer in `Leads`."""


@value_class
class Leads:
    """A list of the sender's friends who have public items. The receiver may sync these from the sender."""

    authors: tuple[AuthorId, ...]


@value_class
class Circles:
    """The sender's proofs of membership in circles: one for each epoch's key, in random order."""

    proofs: tuple[bytes, ...]


@value_class
class Compare:
    """The start of a comparison, in which two peers find out which records each is missing.

    `number` identifies the comparison in all its messages, and `at` is its instant in ms. `mine` and `yours`
    are the versions of the sender's and the receiver's `Want`. `root` is a hash of all rows. A row sums up
    one author's records in one scope and period.
    """

    number: int
    at: int
    mine: int
    yours: int
    root: bytes


@value_class
class Same:
    """The answer to `Compare` if both sides have the same rows. It ends the comparison."""

    number: int


@value_class
class Stale:
    """The answer to `Compare` if it named a version of a `Want` that is not current for the responder."""

    number: int


class Form(IntEnum):
    """The encoding in which a comparison sends a set of rows or ids."""

    CODE = 0
    """The next symbols of the set's rateless code, 17 bytes each."""
    SHORT = 1
    """The complete set, 8 bytes for each row or id."""
    WHOLE = 2
    """The complete set as digests of 32 bytes each. It is used if short ids collide."""
    PRINT = 3
    """A fingerprint of the complete set, 16 bytes."""


@value_class
class Rows:
    """The responder's rows in a comparison, sent if the two sides differ.

    `total` counts all its rows. `data` has the next symbols of their code, or their list if `form` is SHORT.
    """

    number: int
    total: int
    form: Form
    data: bytes
    more: bool = False


@value_class
class MoreRows:
    """The initiator's demand for `count` more symbols of the rows' code, or with 0 for their list."""

    number: int
    count: int


@value_class
class Group:
    """The sender's record ids in the differing rows of one author and scope.

    `total` counts the ids, and `data` encodes them in `form`.
    """

    scope: bytes
    author: bytes
    periods: tuple[int, ...]
    total: int
    form: Form
    data: bytes


@value_class
class Groups:
    """The initiator's record ids in the rows that differ, as groups.

    Groups are numbered from 0, across all messages. `rows` names the responder's rows that the initiator
    lacks or has with other contents, each by the first 4 bytes of its hash.
    """

    number: int
    rows: bytes
    groups: tuple[Group, ...]
    more: bool = False


@value_class
class IdsAsk:
    """One demand in `MoreIds`: `count` more symbols of a group, or with 0 its ids in another `form`."""

    group: int
    form: Form
    count: int = 0


@value_class
class MoreIds:
    """The responder's demand for more data on the groups whose differences it cannot work out yet."""

    number: int
    asks: tuple[IdsAsk, ...]
    more: bool = False


@value_class
class Part:
    """Further data of the group with the number `group`, encoded in `form`."""

    group: int
    form: Form
    data: bytes


@value_class
class Parts:
    """The initiator's answer to `MoreIds`, with further data of its groups."""

    number: int
    parts: tuple[Part, ...]
    more: bool = False


@value_class
class RowIds:
    """All record ids in a row that the other side does not have at all."""

    scope: bytes
    author: bytes
    period: int
    form: Form
    data: bytes


@value_class
class Lacks:
    """The last message of a comparison: the ids of the responder's records that the initiator is missing."""

    number: int
    groups: tuple[Part, ...]
    rows: tuple[RowIds, ...]
    more: bool = False


@value_class
class ShortIds:
    """The short ids of some records by one author. `author` is that author's hash."""

    author: bytes
    shorts: tuple[ShortId, ...]


MAX_THROUGH_STEPS = 3
"""The most connections over which an item is fetched. A query's two hops find a third person's items."""


@value_class
class Through:
    """The part of a `Fetch` that asks for a public item's current state, even from further peers.

    The receiver may forward the request with `steps` reduced by one. With `content` it first fetches the
    payload. `whole` asks for all heads and the comments too.
    """

    item: Cid
    steps: int = MAX_THROUGH_STEPS
    content: bool = False
    whole: bool = False


@value_class
class Fetch:
    """A request for records, by id or by author and short id. The reply is `Records`.

    `devices` asks for the `device` records of their authors too. With `through`, the only id is a version of
    that item.
    """

    ids: tuple[Cid, ...] = ()
    devices: bool = False
    shorts: tuple[ShortIds, ...] = ()
    through: Through | None = None


@value_class
class Records:
    """The reply to `Fetch`, with encoded records. A retracted id is answered with its retraction.

    `missing` has the ids that the sender does not have, or that the requester may not see. Short ids without
    a record are skipped.
    """

    blocks: tuple[bytes, ...]
    missing: tuple[Cid, ...] = ()
    more: bool = False
    age_ms: int = 0
    """For `through`: the time since the sender's copy was confirmed."""
    lacks: str = ""
    """For `through`: the reason why the sender does not have the content."""
    whole: bool = False
    """For `through`: the blocks are the item's complete state, so absent records no longer belong to it."""


@value_class
class Push:
    """New records of one author, sent in full to a peer that wants that author.

    `hops` counts the connections from their publisher to the receiver, and is 0 if unknown.
    """

    author: bytes
    blocks: tuple[bytes, ...]
    hops: int = 0


@value_class
class Announced:
    """One author's entry in `Announce`: the short ids of new records. `hops` is as in `Push`."""

    author: bytes
    shorts: tuple[ShortId, ...]
    hops: int = 0


@value_class
class Announce:
    """A notice that the sender has new records. The receiver can ask for them with `Graft`."""

    lists: tuple[Announced, ...]


class Tree(IntEnum):
    """The authors whose future records a `Graft` or `Prune` applies to: none, one or all."""

    NOBODY = 0
    AUTHOR = 1
    EVERYBODY = 2


@value_class
class Graft:
    """A demand for an author's announced records, and for future records in full (Plumtree).

    `shorts` may be empty. `tree` says whose future records the receiver should push.
    """

    author: bytes
    shorts: tuple[ShortId, ...]
    tree: Tree


@value_class
class Prune:
    """A demand to announce future records instead of pushing them (Plumtree).

    `tree` says whether this applies to `author` alone or to everybody.
    """

    author: bytes
    tree: Tree


@value_class
class Grants:
    """Encoded grants for members of the sender's circles.

    A grant is a circle's key, encrypted for one member.
    """

    blocks: tuple[bytes, ...]


@value_class
class Own:
    """Records of a person's own state, sent only to their other devices.

    With `more` the next message continues the batch.
    """

    blocks: tuple[bytes, ...]
    more: bool = False


@value_class
class Refused:
    """A notice that the sender rejected these records. Comparisons on this connection leave them out."""

    ids: tuple[Cid, ...]
    reason: str


@value_class
class Have:
    """A request to say which of these blocks the receiver has and would give. The reply is `Holds`."""

    cids: tuple[Cid, ...]


@value_class
class Arrived:
    """A request for delivery receipts. The reply is `Holds`.

    It asks which of the sender's sealed records the receiver has stored with their contents.
    """

    ids: tuple[Cid, ...]


class Receipt(IntEnum):
    """The answer to `Arrived` for one record.

    WAITING and DELIVERED pass only between one person's devices. Both mean that the record is stored, and
    DELIVERED that another person has it too.
    """

    MISSING = 0
    HELD = 1
    WAITING = 2
    DELIVERED = 3


@value_class
class Holds:
    """The reply to `Have` and `Arrived`: a byte for each id, 1 or 0 for a block, a `Receipt` for a record."""

    held: bytes


@value_class
class Get:
    """A request for small blocks. The reply is `Blocks`."""

    cids: tuple[Cid, ...]


@value_class
class Blocks:
    """The reply to `Get`: the requested blocks that the sender gives, in any order."""

    blocks: tuple[bytes, ...]


@value_class
class QueryTerm:
    """A word of a query with its stems. `frequency` counts the documents that have it, as the asker knows."""

    word: str
    stems: tuple[int, ...]
    frequency: int


@value_class
class Ask:
    """A request to search: a query with its filters, the asker's statistics, and its remaining budget.

    The statistics are `documents` and `mean_length`. The budget is `nodes`, `most_bytes` and `hops`. The
    reply is `Answers`.
    """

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
    """The devices that were asked already, as 8-byte hashes keyed by the query's id. Forwarders skip them."""
    as_typed: bool = False
    dated_from: str | None = None
    dated_until: str | None = None
    public: bool = False
    """The answer may depend on public items alone."""


@value_class
class HitDetail:
    """Further facts on a hit, from the peer that has the item. `relevance` is in millionths.

    `corrected` has pairs of a typed word and the word that the item has instead.
    """

    relevance: int
    page: int | None = None
    seconds: int | None = None
    corrected: tuple[tuple[str, str], ...] = ()


@value_class
class AnswerHit:
    """One search result in `Answers`. `score` is in thousandths.

    `passage` is the matching text as the item's holder shows it. `marks` has the start and end of each word
    to highlight. `confirmed` says that the query's phrases were found in the text.
    """

    id: Cid
    score: int
    passage: str
    marks: tuple[int, ...]
    confirmed: bool
    detail: HitDetail | None = None


@value_class
class Answers:
    """The reply to `Ask`, with the best hits first.

    `asked` counts the peers that this part comes from. With `more` a second part follows.
    """

    hits: tuple[AnswerHit, ...]
    asked: int
    more: bool = False
    partial: bool = False
    """A peer that the sender asked did not answer."""
    cut: bool = False
    """The query's budget did not allow the sender to ask all its peers."""


class JoinState(IntEnum):
    """An inviter's decision on a guest's request to join."""

    ADMITTED = 0
    UNKNOWN = 1
    """No such invitation: the secret is wrong, or the inviter has removed it."""
    EXPIRED = 2
    USED = 3
    """Another guest was admitted."""
    NOT_NOW = 4
    """The inviter's machine cannot admit anybody at the moment."""
    SUSPENDED = 5
    """The invitation link is older than a removal or a restore."""
    FULL = 6
    """The circle has no room for another member."""


@value_class
class Join:
    """A guest's request to be admitted. `proof` shows that they know an invitation's secret.

    `name` is the name that the guest claims. `data` is for invitations of other kinds.
    """

    proof: bytes
    name: str = ""
    data: bytes = b""


@value_class
class Seat:
    """A request to an admin of a named circle to let the sender leave it, or with `back` to return."""

    circle: str
    back: bool = False


@value_class
class Changed:
    """A request that the receiver pull a circle's membership changes from the sender.

    The reply is an empty `Changes`, once that is done.
    """

    circle: str


@value_class
class Pull:
    """A request for the membership changes and keys of a circle that the sender is missing.

    `ids` names changes that the sender has, and `tags` the epochs whose keys it has.
    """

    circle: str
    ids: tuple[Cid, ...] = ()
    tags: tuple[bytes, ...] = ()


@value_class
class Changes:
    """The reply to `Pull`, with a circle's membership changes and keys.

    `keys` has pairs of a change's id and a sealed box with its key. `member` says that the sender counts the
    receiver as a member.

    It is also the reply to `Changed`. `refused` then says that the sender refused stale removals.
    """

    blocks: tuple[bytes, ...] = ()
    keys: tuple[tuple[Cid, bytes], ...] = ()
    member: bool = False
    more: bool = False
    refused: bool = False


@value_class
class Joined:
    """The reply to `Join` and `Seat`, with the decision in `state`. `name` and `data` are as in `Join`."""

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
    """The addresses at which a device offers a direct connection.

    It punches a hole through its router from `port` of its public `hosts`, or not at all if `port` is 0. It
    can be dialled at `listeners`.
    """

    port: int = 0
    hosts: tuple[str, ...] = ()
    listeners: tuple[Endpoint, ...] = ()


@value_class
class Seek:
    """A notice of the people whom the sender wants to be introduced to. It replaces the previous one.

    `people` has their hashes, and `guests` the hashes of those whom the sender has invited. `handles`
    identify its open invitations.
    """

    people: tuple[bytes, ...] = ()
    guests: tuple[bytes, ...] = ()
    handles: tuple[bytes, ...] = ()
    listed: bool = False
    """The receiver may name the sender's private address to their common colleagues."""


@value_class
class Present:
    """A notice of the devices that the receiver can meet through the sender. It replaces the previous one.

    `seen` is the receiver's public address, and `listeners` are the sender's public addresses. `trusts` says
    that the sender trusts the receiver, and `helper` that the sender is always on. `colleagues` has devices
    of common colleagues with their private addresses.
    """

    contacts: tuple[Contact, ...] = ()
    seen: str | None = None
    listeners: tuple[Endpoint, ...] = ()
    trusts: bool = False
    helper: bool = False
    colleagues: tuple[tuple[Contact, Endpoint], ...] = ()
    public: Endpoint | None = None
    """The permanent address that the sender's user has set. Its host may be a DNS name."""


@value_class
class Introduce:
    """A request that the receiver pass `offer` on to `device`, and reply with that device's offer."""

    device: DeviceId
    offer: Offer


@value_class
class Meet:
    """A request to connect directly, with the offer of `caller`, or without a caller that of the sender.

    `wait_ms` is the time that the reply takes from the sender to the caller.
    """

    offer: Offer
    caller: Contact | None = None
    wait_ms: int = 0


@value_class
class Relay:
    """A request for a relayed connection to `device`, or to the inviter whose invitation `proof` proves."""

    device: DeviceId | None = None
    proof: bytes | None = None


@value_class
class Come:
    """A request that the receiver open another connection to the sender, and show `ticket` on it.

    On that connection the receiver is the server for `caller`, or without a caller for the sender. `handle`
    names the invitation that the caller has proved.
    """

    ticket: bytes
    caller: Contact | None = None
    handle: bytes | None = None


class ReachState(IntEnum):
    """The outcome of a request for an introduction or a further connection."""

    AGREED = 0
    UNAVAILABLE = 1
    """Not connected or not allowed; the asker does not learn which."""
    BUSY = 2
    EXHAUSTED = 3
    """Today's allowance of relayed bytes is used up."""


@value_class
class Arranged:
    """The reply to `Introduce`, `Meet`, `Relay` and `Come`.

    It has an `offer` for the first two, and a `ticket` for `Relay`.
    """

    state: ReachState = ReachState.AGREED
    offer: Offer = Offer()
    ticket: bytes | None = None


@value_class
class Writing:
    """A presence notice: a device has a page open in the editor, or has `left` it.

    The notice with the greatest `count` is the latest.
    """

    item: Cid
    circle: str
    writer: Contact
    count: int
    left: bool = False


@value_class
class Attend:
    """A notice that the sender takes part in a page's shared draft, and which device is its host.

    `path` lists the devices from the host to the sender, and `since` is when the host opened the page. An
    empty `path` means that the sender leaves. `first` says that the sender knows nothing of the receiver's
    state yet.
    """

    item: Cid
    since: int = 0
    path: tuple[DeviceId, ...] = ()
    first: bool = False


@value_class
class Held:
    """A summary of the sender's copy of a shared draft, so that the receiver can send what is missing.

    `time` and `key` identify the draft's start, if the sender has one. `names` are some nodes of its tree of
    batches.
    """

    item: Cid
    time: int = 0
    key: bytes = b""
    names: tuple[bytes, ...] = ()


@value_class
class Begin:
    """The start of a shared draft: the text that its first batch of edits applies to."""

    item: Cid
    start: DraftStart


@value_class
class Steps:
    """Batches of edits to a shared draft, which follow the node `parent` one after another."""

    item: Cid
    parent: bytes
    batches: tuple[Batch, ...]


@value_class
class Submit:
    """Batches of edits that a browser tab offers for a shared draft, on their way to the draft's host."""

    item: Cid
    tab: bytes
    parent: bytes
    batches: tuple[Batch, ...]
    hops: int = 0


@value_class
class Cursor:
    """The position of a browser tab's cursor in a shared draft.

    Only editors understand `place`. The message with the greatest `count` is the latest.
    """

    item: Cid
    tab: bytes
    writer: Contact
    count: int
    place: str


@value_class
class Discarded:
    """A notice that the sender's user has discarded unpublished edits of a shared draft.

    `tabs` has each browser tab with the number of its last discarded batch.
    """

    item: Cid
    tabs: tuple[tuple[bytes, int], ...]


LiveMessage: TypeAlias = Writing | Attend | Held | Begin | Steps | Submit | Cursor | Discarded


@value_class
class Cancel:
    """A notice that the sender no longer waits for the reply to its request with this number."""

    request: int


@value_class
class Unsupported:
    """The reply to a request whose type the sender does not know."""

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
    """A message with its own number if it is a `request`, or with the request's number if it is a `reply`."""

    message: Message
    request: int | None = None
    reply: int | None = None


add_aliases(globals())
