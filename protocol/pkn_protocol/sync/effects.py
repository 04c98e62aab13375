"""The effects that a `SyncNode` asks its caller to carry out, and the answers to them.

The caller carries effects out in their order. The answer to an effect with a `number` goes to
`SyncNode.answered`, at once or later, and in any order.
"""

from collections.abc import Callable, Collection, Mapping, Sequence

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.errors import ChannelError, CloseCode
from pkn_protocol.reconciliation.compare import Effects
from pkn_protocol.reconciliation.rows import Key
from pkn_protocol.records.ids import AuthorId, Cid, ShortId
from pkn_protocol.sync.cached_root import RootsRead
from pkn_protocol.sync.facts import ConnectionId, RowName, RowsQuery, RowsRead, Stored
from pkn_protocol.values import value_class


@value_class
class Send:
    """A message to send to the peer.

    For a slow peer the caller may skip a `droppable` message, and then calls `SyncNode.dropped`.
    """

    conn: ConnectionId
    message: m.Message
    droppable: bool = False


@value_class
class Request:
    """An order to ask the peer for records.

    Each reply is passed back as an answer. If the last reply never arrives, the answer is `RequestFailed`.
    """

    conn: ConnectionId
    number: int
    fetch: m.Fetch


@value_class
class Reply:
    """A reply to the peer's request `number`. The last reply has `more` unset."""

    conn: ConnectionId
    number: int
    records: m.Records


@value_class
class Close:
    """An order to close the connection, with the fields of the `close` message for the peer."""

    conn: ConnectionId
    code: CloseCode
    reason: str
    removal: bytes | None = None


@value_class
class StoreBatch:
    """A batch of records to verify and store; answered with `Stored` or `NotStored`.

    A connection may have several batches in progress, and these do not depend on each other.
    """

    conn: ConnectionId
    number: int
    blocks: tuple[bytes, ...]
    wanted: Collection[AuthorId]
    """The authors whose records are wanted. The collection does not change while the caller reads it."""


@value_class
class ReadRows:
    """An order to read the rows of a comparison from the store; answered with `RowsRead`.

    A row sums up one author's records in one scope and period.
    """

    conn: ConnectionId
    number: int
    query: RowsQuery


@value_class
class ReadIds:
    """An order to read the ids of the records in some rows, newest first; answered with `IdsRead`.

    A row that `query` does not cover gives no ids.
    """

    conn: ConnectionId
    number: int
    rows: tuple[Key, ...]
    query: RowsQuery


@value_class
class Compute:
    """An order to run a pure computation of up to 0.1 s; answered with the result of `run`.

    The caller may run it in a thread or inline.
    """

    conn: ConnectionId
    number: int
    work: Callable[[], Effects | RootsRead]
    """The computation. It raises ChannelError if the peer is at fault."""

    def run(self) -> Computed:
        """Run the computation. If it raises ChannelError, return that error as the result."""
        try:
            return Computed(self.work())
        except ChannelError as fault:
            return Computed(fault)


@value_class
class ReadRecords:
    """An order to read records that the peer may see from the store; answered with `RecordsRead`."""

    conn: ConnectionId
    number: int
    ids: tuple[Cid, ...]
    """The records that are requested by full id."""
    named: tuple[tuple[AuthorId, tuple[ShortId, ...]], ...]
    """The records that are requested by author and short id."""
    devices: bool
    """Whether to add the `device` records of the authors."""
    scopes: frozenset[bytes]
    """The scopes that the peer may see: the public scope, and the tags of circle epochs."""
    bare_scopes: frozenset[bytes] = frozenset()
    """The circle epochs of which the peer has only the key, without knowing their members."""


@value_class
class Place:
    """An order to look up the comparison row that each record belongs to; answered with `Placed`."""

    conn: ConnectionId
    number: int
    ids: tuple[Cid, ...]


@value_class
class LookUpShorts:
    """An order to check which of an author's short record ids are in the store; answered with `LookedUp`."""

    conn: ConnectionId
    number: int
    author: AuthorId
    shorts: tuple[ShortId, ...]


@value_class
class ReadGrants:
    """An order to read the grants that the user made for this peer; answered with `GrantsRead`.

    A grant is a circle's key, encrypted for one member.
    """

    conn: ConnectionId
    number: int


@value_class
class OpenGrants:
    """An order to decrypt grants (encrypted circle keys) from the peer; answered with `GrantsOpened`.

    If a grant yields a new key, the caller must call `SyncNode.circles_changed` before it answers.
    """

    conn: ConnectionId
    number: int
    blocks: tuple[bytes, ...]


@value_class
class InStep:
    """A notice that this side has caught up with the peer.

    Either both sides had the same records, or this side has now stored all the records that it lacked.
    """

    conn: ConnectionId


@value_class
class WakeAt:
    """An order to call `SyncNode.timer` at a time in ms. It replaces the previous `WakeAt`."""

    time: int


type LocalWork = ReadRows | ReadIds | Compute | ReadRecords | Place | LookUpShorts | ReadGrants | OpenGrants
"""The effects that have an answer and need no network, apart from `StoreBatch`."""
type WorkEffect = Request | StoreBatch | LocalWork
"""Effects that take time and have an answer."""
type ConnectionEffect = Send | Reply | Close | InStep | WorkEffect
type Effect = ConnectionEffect | WakeAt


@value_class
class RequestFailed:
    """No more replies to a `Request` will come."""


@value_class
class NotStored:
    """A batch could not be written, as when the disk is full."""


@value_class
class IdsRead:
    """The answer to `ReadIds`: the record ids in each row."""

    ids: Mapping[Key, Sequence[Cid]]


@value_class
class Computed:
    """The answer to `Compute`: the computation's result, or a ChannelError if the peer broke the protocol."""

    result: Effects | RootsRead | ChannelError


@value_class
class RecordsRead:
    """The answer to `ReadRecords`: the encoded records that may be sent to the peer."""

    blocks: Sequence[bytes]
    missing: Sequence[Cid] = ()
    """The requested full ids whose records are not stored, or may not be sent to this peer."""


@value_class
class Placed:
    """The answer to `Place`: the row of each record that is stored and takes part in sync."""

    rows: Mapping[Cid, RowName]


@value_class
class LookedUp:
    """The answer to `LookUpShorts`: which of an author's records are stored."""

    author: AuthorId
    asked: tuple[ShortId, ...]
    """The short ids that were looked up."""
    held: Collection[ShortId]
    """Those of the short ids whose records are stored."""


@value_class
class GrantsRead:
    """The answer to `ReadGrants`: the blocks of the grants, or none if the peer is not a member."""

    blocks: Sequence[bytes]


@value_class
class GrantsOpened:
    """The answer to `OpenGrants`: the keys in the grants are now known."""


type Answer = (
    m.Records
    | RequestFailed
    | Stored
    | NotStored
    | RowsRead
    | IdsRead
    | Computed
    | RecordsRead
    | Placed
    | LookedUp
    | GrantsRead
    | GrantsOpened
)
"""The answers to effects, listed in the order of `WorkEffect`."""
