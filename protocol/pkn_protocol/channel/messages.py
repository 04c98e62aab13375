"""The typed messages that peers exchange. All are bounded and strictly decoded (SPEC, Channel).

A message is a DAG-CBOR map. The key `t` has its type. A request has its number in `q`, and a reply repeats
that number in `r`. The other keys are the fields of the type. Unknown fields are ignored, so that later
versions can add fields.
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
"""The most `Group`, `IdsAsk` or `Part` entries in one message of a comparison."""
MAX_PERIODS = 256
"""The most periods (months) in one `Group`. An author's records of more periods need several groups."""
MAX_DATA_BYTES = 256 * 1024
"""The most data in one message of a comparison. It leaves room for the message's other fields."""
MAX_RECORD_BYTES = 224 * 1024
"""The most bytes of blocks in one `records`, `push` or `blocks`. It leaves room for the envelope."""
MAX_ANNOUNCED_IDS = 2048
"""The most short ids in one `Announce`. Together they take 16 KiB."""
MAX_ANNOUNCED_AUTHORS = 256
MAX_HOPS = 255
ROOT_BYTES = 16
MAX_IDS_PER_REQUEST = 256
"""The most ids in one `Have`, `Arrived` or `Get`, and so the most entries in its reply."""
SMALL_BLOCK_BYTES = 64 * 1024
"""The size limit for a block that is sent in a message. A larger block travels over HTTP only."""
MAX_HITS = 200
MAX_TERMS = 64
MAX_PROOFS = 4096
MAX_SEEN_DEVICES = 512
MAX_WANTED_AUTHORS = 16_384
MAX_LOOKUP_HASHES = 1024
MAX_GUESTS = 64
MAX_PRESENT_CONTACTS = 64
MAX_COLLEAGUES = 16
MAX_ONIONS = 16
"""Onions in one `Present`. With more, a full message would exceed the size that releases accept."""
MAX_SLACK_MS = 10_000
MAX_LISTENERS = 6
MAX_WAIT_MS = 2000
MAX_FURTHER_PASSAGES = 2
SECTION_BYTES = 256
WHOLE_SHARE = 1000
MAX_PASSAGE_LINES = 8
"""Limit on a passage's lines, so that no hit fills a screen."""
PASSAGE_BYTES = 1024
REASON_BYTES = 256
REMOVAL_BYTES = 640
"""Limit on the record in a `Close`. With the longest reason, the message still fits its 1,024 bytes."""
PARCEL_NAME_BYTES = 16
PARCEL_BYTES = 128 * 1024 * 1024
"""Size limit of a parcel at a helper. It leaves room for a payload of 100 MiB."""
LABEL_BYTES = 24 * 1024
PIECE_BYTES = 224 * 1024
MAX_LISTED_PARCELS = 1024
"""The most parcels in one list of one message."""


@value_class
class Hello:
    """The first message of the handshake, which both sides send.

    It has the sender's range of protocol versions, its keys, and a nonce of 32 bytes.
    """

    least_version: int
    greatest_version: int
    device: DeviceId
    author: AuthorId
    nonce: bytes
    agent: str
    """The name and version of the sender's program."""
    certificate: bytes
    """The SHA-256 of the sender's TLS certificate."""
    port: int
    """The port on which the sender serves blocks, or 0 if it serves none."""


@value_class
class Proof:
    """The client's proof of identity: its signature over the handshake, and its `device` record."""

    signature: bytes
    device_record: bytes
    token: bytes
    """The token that gives access to the client's blocks."""
    knows: bool = False
    """The client has the server's `device` record already, so the server need not send that record."""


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
    removal: bytes | None = None
    """The encoded retraction of the receiver's device, if the sender refuses that device as removed."""


@value_class
class Ping:
    """A request for a sign of life. The receiver answers with `Pong` at once."""


@value_class
class Pong:
    """The reply to `Ping`."""


@value_class
class WantEntry:
    """One author in a `Want`, the list of authors whose records a peer subscribes to."""

    author: bytes
    """A keyed 8-byte hash of the author's key."""
    floor: tuple[int, Cid] | None = None
    """The (time, id) of the oldest record that the sender wants of this author. None for all records."""


@value_class
class Want:
    """The sender's subscription: the list of authors whose records it wants, or a change to that list."""

    number: int
    """The version of the list."""
    base: int
    """The earlier version that this message changes, or 0 if the message has the complete list."""
    add: tuple[WantEntry, ...]
    drop: tuple[bytes, ...] = ()
    """The hashes of the authors to remove from the list."""
    more: bool = False
    """The next message continues this version of the list."""
    knows_others: bool = False
    """The sender has friends or colleagues who are not in the list."""


MAX_LEADS = 1024
"""The most friends that one person names to a peer in `Leads`."""


@value_class
class Leads:
    """A list of the sender's friends who have public items.

    The receiver may sync the public records of these people from the sender.
    """

    authors: tuple[AuthorId, ...]


@value_class
class Circles:
    """The sender's proofs of membership in circles (groups with a shared key).

    A circle's key changes over time, so there is one proof for each key. The proofs are in random order.
    """

    proofs: tuple[bytes, ...]


@value_class
class Compare:
    """The start of a comparison, in which two peers find out which records each is missing.

    The peers first compare rows. A row is a summary of one author's records in one scope (public, or one
    circle) and one period (usually a month). The sender of `Compare` is the initiator, and the other peer is
    the responder.
    """

    number: int
    """The comparison's number, which all its messages repeat."""
    at: int
    """The cut-off time, in ms since 1970. Records with a later time are not compared."""
    mine: int
    """The version of the sender's subscription list (`Want`)."""
    yours: int
    """The version of the receiver's subscription list (`Want`)."""
    root: bytes
    """A hash of all the sender's rows."""


@value_class
class Same:
    """The answer to `Compare` if both sides have the same rows. It ends the comparison."""

    number: int


@value_class
class Stale:
    """The answer to a `Compare` that named an outdated version of a subscription list (`Want`)."""

    number: int


class Form(IntEnum):
    """The encoding in which a comparison sends a set of rows or ids."""

    CODE = 0
    """The next symbols of the set's rateless code, 17 bytes each.

    The code is an endless stream of symbols. With enough of them, the other side can work out how its own set
    differs.
    """
    SHORT = 1
    """The complete set, 8 bytes for each row or id."""
    WHOLE = 2
    """The complete set as digests of 32 bytes each. It is used if short ids collide."""
    PRINT = 3
    """A fingerprint of the complete set, 16 bytes."""


@value_class
class Rows:
    """The answer to `Compare` if the two sides differ: the responder's rows (summaries of its records)."""

    number: int
    total: int
    """The number of rows that the responder has in all."""
    form: Form
    data: bytes
    """The next symbols of the rows' rateless code, or the complete list of rows if `form` is SHORT."""
    more: bool = False


@value_class
class MoreRows:
    """The initiator's request for more data on the responder's rows, during a comparison."""

    number: int
    count: int
    """The number of further code symbols to send, or 0 to ask for the complete list of rows."""


@value_class
class Group:
    """The sender's record ids for one author and scope, in the periods where the two peers differ."""

    scope: bytes
    author: bytes
    periods: tuple[int, ...]
    total: int
    """The number of ids."""
    form: Form
    data: bytes
    """The ids, encoded as `form` says."""


@value_class
class Groups:
    """The initiator's record ids in the rows where the two peers differ, grouped by author and scope.

    The groups are numbered from 0, across all `Groups` messages of one comparison.
    """

    number: int
    rows: bytes
    """The responder's rows that the initiator lacks, or has with other contents.

    Each row is named by the first 4 bytes of its hash.
    """
    groups: tuple[Group, ...]
    more: bool = False


@value_class
class IdsAsk:
    """One entry of `MoreIds`: a request for more data on the ids of one `Group`."""

    group: int
    form: Form
    count: int = 0
    """The number of further code symbols to send, or 0 to ask for the group's ids in another `form`."""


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
    """All record ids of one row (one author, scope and period), if the other side lacks the whole row."""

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
"""The most connections over which an item is fetched.

A query travels two hops, and the peer there may answer with the items of a third person.
"""


@value_class
class Through:
    """The part of a `Fetch` that asks for a public item's current state.

    The receiver may forward the request to further peers.
    """

    item: Cid
    steps: int = MAX_THROUGH_STEPS
    """The connections that the request may still cross. A peer that forwards the request subtracts one."""
    content: bool = False
    """The receiver should fetch the item's payload before it replies."""
    whole: bool = False
    """The reply should also have all current versions (heads) of the item, and its comments."""


@value_class
class Fetch:
    """A request for records, by id or by author and short id. The reply is `Records`."""

    ids: tuple[Cid, ...] = ()
    devices: bool = False
    """The reply should also have the `device` records of the records' authors."""
    shorts: tuple[ShortIds, ...] = ()
    through: Through | None = None
    """If set, asks for a public item's current state. `ids` then has only one id: a version of that item."""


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
    """In a reply to `Fetch.through`: the time since the sender's copy was last confirmed as current."""
    lacks: str = ""
    """In a reply to `Fetch.through`: the reason why the sender does not have the item's content."""
    whole: bool = False
    """In a reply to `Fetch.through`: `blocks` has the item's complete state.

    A record that is absent from `blocks` no longer belongs to the item.
    """


@value_class
class Push:
    """New records of one author, sent in full to a peer that subscribes to that author."""

    author: bytes
    blocks: tuple[bytes, ...]
    hops: int = 0
    """The number of connections between the records' publisher and the receiver, or 0 if unknown."""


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

    WAITING and DELIVERED are sent only between the devices of one person.
    """

    MISSING = 0
    """The record is not stored with its whole content, or the asker may not know."""
    HELD = 1
    """The record is stored with its whole content."""
    WAITING = 2
    """The record is stored, but no other person is known to have it."""
    DELIVERED = 3
    """The record is stored, and another person has it too."""


@value_class
class Holds:
    """The reply to `Have` and `Arrived`, with one byte for each requested id.

    For `Have`, the byte is 1 if the block is available, and 0 if not. For `Arrived`, the byte is a `Receipt`.
    """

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
    """A word of a query, with its stems."""

    word: str
    stems: tuple[int, ...]
    frequency: int
    """The number of documents that contain the word, as far as the asker knows."""


@value_class
class Ask:
    """A request to search: a query with its filters, the asker's statistics, and the remaining budget.

    The budget limits how far the query spreads. The reply is `Answers`.
    """

    query_id: bytes
    text: str
    terms: tuple[QueryTerm, ...]
    phrases: tuple[tuple[str, ...], ...]
    excluded: tuple[QueryTerm, ...]
    documents: int
    """The number of documents in the asker's statistics."""
    mean_length: int
    """The mean number of stems in a document, in the asker's statistics."""
    limit: int
    nodes: int
    """The budget of further peers that may be asked."""
    most_bytes: int
    """The budget of bytes for the answers."""
    hops: int
    """How many more times the query may be forwarded."""
    timeout_ms: int
    tags: tuple[str, ...] = ()
    author: AuthorId | None = None
    kind: str | None = None
    since: int | None = None
    excluded_phrases: tuple[tuple[str, ...], ...] = ()
    seen: tuple[bytes, ...] = ()
    """The devices that were asked already, as 8-byte hashes keyed by the query's id. Forwarders skip them."""
    as_typed: bool = False
    """No word of the query may be corrected."""
    dated_from: str | None = None
    dated_until: str | None = None
    public: bool = False
    """The answer must be based on public items only."""
    elastic: bool = False
    """The asker waits beyond `timeout_ms` if the answer's first part names a `slack_ms`."""
    filters: tuple[str, ...] = ()
    """Further filters as they are typed, such as `-tag:sold`. None of them names a person, team or folder."""
    indexed: int | None = None
    """The number of a comparison that ended with `same`. The asker has indexed its common texts."""


@value_class
class HolderStatistics:
    """The statistics by which a peer with few texts scored a hit, with a frequency for each query term."""

    documents: int
    mean_length: int
    frequencies: tuple[int, ...]


@value_class
class SentPassage:
    """A further passage of a hit. Its fields mean the same as those of `AnswerHit` and `HitDetail`."""

    text: str
    marks: tuple[int, ...] = ()
    share: int = WHOLE_SHARE
    """The passage's score, in thousandths of the first passage's."""
    page: int | None = None
    seconds: int | None = None
    lines: tuple[tuple[int, bool], ...] = ()
    section: str = ""
    span: tuple[int, int] | None = None


@value_class
class HitDetail:
    """Further facts on a hit, from the peer that has the item. `relevance` is in millionths.

    `corrected` has pairs of a typed word and the word that the item has instead.
    """

    relevance: int
    page: int | None = None
    seconds: int | None = None
    corrected: tuple[tuple[str, str], ...] = ()
    lines: tuple[tuple[int, bool], ...] = ()
    """The start of each line of the hit's passage, and whether the line is code."""
    statistics: HolderStatistics | None = None
    part: tuple[int, ...] = ()
    """For each term of the query, its gain in the best part of a long text, in hundredths."""
    section: str = ""
    """The heading above the passage."""
    span: tuple[int, int] | None = None
    """The offsets in the item's text of the passage's best matching sentence or line."""
    further: tuple[SentPassage, ...] = ()


@value_class
class AnswerHit:
    """One search result in `Answers`."""

    id: Cid
    score: int
    """The hit's score, in thousandths."""
    passage: str
    """The matching part of the text, as chosen by the peer that has the item."""
    marks: tuple[int, ...]
    """The start and the end of each word to highlight in `passage`."""
    confirmed: bool
    """The query's phrases were found in the text."""
    detail: HitDetail | None = None


@value_class
class Answers:
    """The reply to `Ask`, with the best hits first.

    The reply may come in two parts: first the sender's own hits, and then those of the peers that it asked.
    """

    hits: tuple[AnswerHit, ...]
    asked: int
    """The number of peers that this part of the reply comes from."""
    more: bool = False
    """A second part of the reply follows."""
    partial: bool = False
    """A peer that the sender asked did not answer."""
    cut: bool = False
    """The query's budget did not allow the sender to ask all its peers."""
    slack_ms: int = 0
    """The second part may take this much longer, because the sender has asked over a slow line."""


class JoinState(IntEnum):
    """An inviter's decision on a guest's request to join."""

    ADMITTED = 0
    UNKNOWN = 1
    """No such invitation: the secret is wrong, or the inviter has removed it."""
    EXPIRED = 2
    USED = 3
    """The invitation is used up: another guest was admitted with it."""
    NOT_NOW = 4
    """The inviter's machine cannot admit anybody at the moment."""
    SUSPENDED = 5
    """The invitation link is suspended, since it predates a member's removal or a restore from a backup."""
    FULL = 6
    """The circle has no room for another member."""


@value_class
class Join:
    """A guest's request to be admitted with an invitation."""

    proof: bytes
    """The proof that the guest knows the invitation's secret."""
    name: str = ""
    """The name that the guest gives themselves."""
    data: bytes = b""
    """Further data that some kinds of invitation need, such as those for a new device."""


@value_class
class Seat:
    """A request to a team's admin to let the sender leave the team, or return to it."""

    circle: str
    back: bool = False
    """True to return to the team, and False to leave it."""


@value_class
class Changed:
    """A request that the receiver pull a circle's membership changes from the sender.

    The reply is an empty `Changes`, once that is done.
    """

    circle: str


@value_class
class Pull:
    """A request for those membership changes and keys of a circle that the sender is missing."""

    circle: str
    ids: tuple[Cid, ...] = ()
    """The ids of some changes that the sender has already."""
    tags: tuple[bytes, ...] = ()
    """The tags that identify the circle's keys that the sender has already, one key for each epoch."""


@value_class
class Changes:
    """The reply to `Pull`, with a circle's membership changes and keys.

    A `Changes` without any changes is also the reply to `Changed`.
    """

    blocks: tuple[bytes, ...] = ()
    keys: tuple[tuple[Cid, bytes], ...] = ()
    """Pairs of a change's id and the circle key of that change, encrypted in a sealed box."""
    member: bool = False
    """The sender counts the receiver as a member."""
    more: bool = False
    refused: bool = False
    """In a reply to `Changed`: the sender refused outdated removals that would have removed an admin."""


@value_class
class Joined:
    """The reply to `Join` and `Seat`, with the decision in `state`. `name` and `data` are as in `Join`."""

    state: JoinState
    name: str = ""
    data: bytes = b""


@value_class
class Host:
    """A request to the user's own server to keep just these invitations, and perhaps make a new one."""

    kept: tuple[str, ...] = ()
    minutes: int = 0
    """The lifetime of a new invitation, or 0 if none is wanted. The remaining fields describe it."""
    petname: str = ""
    circle: str = ""
    reader: bool = False
    address: str = ""
    """The server's address as the asker has dialled it, if that is on the internet."""


@value_class
class HostedInvitation:
    """An entry of `Hosted`. Once it is used, it has its guest with her claimed name, and the time."""

    text: str
    guest: AuthorId | None = None
    name: str = ""
    time: int = 0


@value_class
class Hosted:
    """The reply to `Host`, with all invitations that the device has made for the asker."""

    invitations: tuple[HostedInvitation, ...] = ()
    helper: bool = False
    """Whether the device is a helper. Any other makes no invitation."""


Endpoint: TypeAlias = tuple[str, int]
"""An IP address and a port."""


@value_class
class Contact:
    """A device and its author."""

    device: DeviceId
    author: AuthorId


@value_class
class Offer:
    """The addresses at which a device offers a direct connection."""

    port: int = 0
    """The port from which the device punches a hole through its router, or 0 if it does not punch."""
    hosts: tuple[str, ...] = ()
    """The device's public IP addresses, for hole punching."""
    listeners: tuple[Endpoint, ...] = ()
    """The addresses at which the device can be dialled."""


@value_class
class Seek:
    """A list of the people whom the sender wants to be introduced to. It replaces the previous `Seek`."""

    people: tuple[bytes, ...] = ()
    """The hashes of these people's keys."""
    guests: tuple[bytes, ...] = ()
    """Those of `people` who joined by an invitation of the sender."""
    handles: tuple[bytes, ...] = ()
    """Hashes that identify the sender's open invitations."""
    listed: bool = False
    """The receiver may tell the sender's private address to colleagues whom the two have in common."""


@value_class
class Present:
    """A list of the devices that the receiver can meet through the sender. It replaces the previous one."""

    contacts: tuple[Contact, ...] = ()
    seen: str | None = None
    """The receiver's public address, as the sender sees it."""
    listeners: tuple[Endpoint, ...] = ()
    """The sender's public addresses."""
    trusts: bool = False
    """The sender trusts the receiver."""
    helper: bool = False
    """The sender is always on."""
    colleagues: tuple[tuple[Contact, Endpoint], ...] = ()
    """The devices of colleagues whom the two have in common, each with its private address."""
    public: Endpoint | None = None
    """The permanent address that the sender's user has set. Its host may be a DNS name."""
    onions: tuple[tuple[Contact, bytes], ...] = ()
    """The sender's device and those of common colleagues, each with the key of its onion service."""


@value_class
class Introduce:
    """A request that the receiver pass `offer` on to `device`, and reply with that device's offer."""

    device: DeviceId
    offer: Offer


@value_class
class Meet:
    """A request to open a direct connection to the device that made `offer`."""

    offer: Offer
    caller: Contact | None = None
    """The device that made the offer, if the sender only forwards it. None for the sender's own offer."""
    wait_ms: int = 0
    """The time that the sender needs to pass the reply on to the caller."""


@value_class
class Relay:
    """A request that the receiver relay a connection to another device. Exactly one field is set."""

    device: DeviceId | None = None
    """The device to connect to."""
    proof: bytes | None = None
    """A guest's proof that they hold an invitation. The connection then goes to the inviter."""


@value_class
class Come:
    """A request that the receiver open another connection to the sender, and show `ticket` on it.

    On the new connection, the receiver acts as the server.
    """

    ticket: bytes
    caller: Contact | None = None
    """The device that the sender relays the new connection to. None if the sender itself is the client."""
    handle: bytes | None = None
    """If the caller is a guest: the hash that identifies the invitation that the caller holds."""


class ReachState(IntEnum):
    """The outcome of a request for an introduction or a further connection."""

    AGREED = 0
    UNAVAILABLE = 1
    """The other device is not connected, or the request is not allowed. The asker is not told which."""
    BUSY = 2
    EXHAUSTED = 3
    """Today's allowance of relayed bytes is used up."""


@value_class
class Arranged:
    """The reply to `Introduce`, `Meet`, `Relay` and `Come`.

    A reply to `Introduce` or `Meet` has an `offer`. A reply to `Relay` has a `ticket`.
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
    """A notice that the sender takes part in editing a page live, and which device hosts the session."""

    item: Cid
    since: int = 0
    """The time at which the host opened the page."""
    path: tuple[DeviceId, ...] = ()
    """The devices from the host to the sender. An empty path means that the sender leaves."""
    first: bool = False
    """The sender knows nothing of the receiver's state yet."""


@value_class
class Held:
    """A summary of the sender's copy of a shared draft, so that the receiver can send what is missing.

    A shared draft is the unpublished text of a page that several people edit at once. It consists of a start
    text, and a tree whose nodes are batches of edits.
    """

    item: Cid
    time: int = 0
    """The time of the draft's start, if the sender has a start."""
    key: bytes = b""
    """The id of the draft's start, or empty if the sender has no start."""
    names: tuple[bytes, ...] = ()
    """The ids of some nodes that the sender has in its tree of batches."""


@value_class
class Begin:
    """The start of a shared draft: the text that its first batch of edits applies to."""

    item: Cid
    start: DraftStart


@value_class
class Steps:
    """Consecutive batches of edits to a shared draft. The first batch follows the batch named `parent`."""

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
    """The position of a browser tab's cursor in a shared draft."""

    item: Cid
    tab: bytes
    writer: Contact
    count: int
    """A sequence number. The message with the greatest number is the latest."""
    place: str
    """The cursor's position, in a format that only the editor in the browser understands."""


@value_class
class Discarded:
    """A notice that the sender's user has discarded unpublished edits of a shared draft.

    `tabs` has each browser tab with the number of its last discarded batch.
    """

    item: Cid
    tabs: tuple[tuple[bytes, int], ...]


LiveMessage: TypeAlias = Writing | Attend | Held | Begin | Steps | Submit | Cursor | Discarded


@value_class
class Keeps:
    """A helper's notice that it keeps parcels for the receiver, or that her list there has changed."""


@value_class
class ListParcels:
    """A request for the parcels that the sender's user has left, and for those that wait for her."""


@value_class
class OwnParcel:
    """An entry of a `ParcelList`. `receipts` has each confirming device with its signature."""

    name: bytes
    size: int
    label: bytes
    receipts: tuple[tuple[DeviceId, bytes], ...] = ()


@value_class
class WaitingParcel:
    """An entry of a `ParcelList`: a parcel for the asker that her device has not confirmed."""

    name: bytes
    size: int
    sender: AuthorId


@value_class
class ParcelList:
    """A reply to `ListParcels`. `serves` says that the helper keeps parcels for the asker."""

    left: tuple[OwnParcel, ...] = ()
    waiting: tuple[WaitingParcel, ...] = ()
    serves: bool = False
    more: bool = False
    unfinished: tuple[OwnParcel, ...] = ()
    """The parcels whose upload the asking device has begun, and may resume."""


@value_class
class Leave:
    """A request for room for a parcel, whose bytes then follow in `Piece` requests."""

    name: bytes
    reader: AuthorId
    size: int
    label: bytes
    resumable: bool = False
    """Whether the helper should keep the parcel unfinished, and go on with one that has this name."""


@value_class
class Piece:
    """The next bytes of a parcel: a request after `Leave`, or the reply to `Collect`."""

    data: bytes


@value_class
class Collect:
    """A request for the bytes of a parcel from `offset` on."""

    sender: AuthorId
    name: bytes
    offset: int


@value_class
class Confirm:
    """A request to keep the reader's receipt for a parcel, until its sender asks."""

    sender: AuthorId
    name: bytes
    signature: bytes


@value_class
class Withdraw:
    """A request to delete parcels that the sender's user has left."""

    names: tuple[bytes, ...]


@value_class
class Done:
    """A helper's reply to `Leave`, `Piece`, `Confirm` and `Withdraw`. A refusal gives no reason."""

    ok: bool
    offset: int = 0
    """After a resumable `Leave`, the number of bytes that the helper has already."""


ParcelRequest: TypeAlias = ListParcels | Leave | Piece | Collect | Confirm | Withdraw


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
    | Host
    | Hosted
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
    | Keeps
    | ParcelRequest
    | ParcelList
    | Done
    | Cancel
    | Unsupported
)


@value_class
class Envelope:
    """A message, together with the number that pairs a request with its reply."""

    message: Message
    request: int | None = None
    """The message's own number, if the message is a request."""
    reply: int | None = None
    """The number of the request that the message answers, if the message is a reply."""


add_aliases(globals())
