"""The effects that a `SyncNode` asks its caller to carry out, and the answers to them.

The caller carries effects out in their order. The answer to an effect with a `number` goes to
`SyncNode.answered`, at once or later, and in any order.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import TypeAlias

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.errors import ChannelError, CloseCode
from pkn_protocol.reconciliation.compare import Effects
from pkn_protocol.reconciliation.rows import Key
from pkn_protocol.records.ids import AuthorId, Cid, ShortId
from pkn_protocol.sync.facts import ConnectionId, RowName, RowsQuery, RowsRead, Stored
from pkn_protocol.sync.kept_root import RootsRead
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
    """A request for records to send to the peer.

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
    """An order to close the connection, with the code and reason for the peer."""

    conn: ConnectionId
    code: CloseCode
    reason: str


@value_class
class StoreBatch:
    """A batch of records to verify and store; answered with `Stored` or `NotStored`.

    Batches of a connection that are in progress at the same time do not depend on each other. `wanted` has
    the wanted authors, and does not change while it is read.
    """

    conn: ConnectionId
    number: int
    blocks: tuple[bytes, ...]
    wanted: Collection[AuthorId]


@value_class
class ReadRows:
    """Rows to read from the store; answered with `RowsRead`."""

    conn: ConnectionId
    number: int
    query: RowsQuery


@value_class
class ReadIds:
    """A read of the ids in rows, newest first; answered with `IdsRead`. Rows outside the query have none."""

    conn: ConnectionId
    number: int
    rows: tuple[Key, ...]
    query: RowsQuery


@value_class
class Compute:
    """Up to 0.1 s of pure computation, in a thread or inline; answered with the result of `run`."""

    conn: ConnectionId
    number: int
    work: Callable[[], Effects | RootsRead]
    """The computation. It raises ChannelError if the peer is at fault."""

    def run(self) -> Computed:
        """Do the work, and return a peer's fault as its result."""
        try:
            return Computed(self.work())
        except ChannelError as fault:
            return Computed(fault)


@value_class
class ReadRecords:
    """A store read of records that the peer may see; answered with `RecordsRead`.

    The records are given by full `ids`, or in `named` by author and short ids. `devices` adds the authors'
    `device` records. `scopes` are the peer's scopes, and `bare_scopes` those of which it has only the key.
    """

    conn: ConnectionId
    number: int
    ids: tuple[Cid, ...]
    named: tuple[tuple[AuthorId, tuple[ShortId, ...]], ...]
    devices: bool
    scopes: frozenset[bytes]
    bare_scopes: frozenset[bytes] = frozenset()


@value_class
class Place:
    """A lookup of the row in which each record is compared; answered with `Placed`."""

    conn: ConnectionId
    number: int
    ids: tuple[Cid, ...]


@value_class
class LookUpShorts:
    """Short ids of an author's records to look up in the store; answered with `LookedUp`."""

    conn: ConnectionId
    number: int
    author: AuthorId
    shorts: tuple[ShortId, ...]


@value_class
class ReadGrants:
    """A read of the user's grants for this peer; answered with `GrantsRead`."""

    conn: ConnectionId
    number: int


@value_class
class OpenGrants:
    """Grants (encrypted circle keys) from the peer to decrypt; answered with `GrantsOpened`.

    For a new key, call `SyncNode.circles_changed` first.
    """

    conn: ConnectionId
    number: int
    blocks: tuple[bytes, ...]


@value_class
class InStep:
    """A notice that both sides have the same records, or that this side has stored all that it missed."""

    conn: ConnectionId


@value_class
class WakeAt:
    """Time (ms) at which to call `SyncNode.timer`; replaces the one before."""

    time: int


LocalWork: TypeAlias = (
    ReadRows | ReadIds | Compute | ReadRecords | Place | LookUpShorts | ReadGrants | OpenGrants
)
WorkEffect: TypeAlias = Request | StoreBatch | LocalWork
"""Effects that take time and have an answer."""
ConnectionEffect: TypeAlias = Send | Reply | Close | InStep | WorkEffect
Effect: TypeAlias = ConnectionEffect | WakeAt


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
    """Result of the work of `Compute`, or the peer's fault."""

    result: Effects | RootsRead | ChannelError


@value_class
class RecordsRead:
    """Blocks that the peer may have. `missing` lists full ids that are absent or not for this peer."""

    blocks: Sequence[bytes]
    missing: Sequence[Cid] = ()


@value_class
class Placed:
    """The answer to `Place`: the row of each record that is stored and takes part in sync."""

    rows: Mapping[Cid, RowName]


@value_class
class LookedUp:
    """The answer to `LookUpShorts`: the short ids that were `asked` for, and in `held` the stored ones."""

    author: AuthorId
    asked: tuple[ShortId, ...]
    held: Collection[ShortId]


@value_class
class GrantsRead:
    """The answer to `ReadGrants`: the blocks of the grants, or none if the peer is not a member."""

    blocks: Sequence[bytes]


@value_class
class GrantsOpened:
    """The answer to `OpenGrants`: the keys in the grants are now known."""


Answer: TypeAlias = (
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
