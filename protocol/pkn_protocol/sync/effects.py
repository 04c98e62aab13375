"""Effects, which the owner of a `SyncNode` carries out in their order, and their answers.

The answer to an effect with a `number` goes to `SyncNode.answered`, at once or later, and in any order.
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
    """A message to the peer.

    For a slow peer the owner may skip a `droppable` one, and then calls `SyncNode.dropped`.
    """

    conn: ConnectionId
    message: m.Message
    droppable: bool = False


@value_class
class Request:
    """A request to the peer. Each reply is an answer, and `RequestFailed` replaces a missing last one."""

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
    conn: ConnectionId
    code: CloseCode
    reason: str


@value_class
class StoreBatch:
    """Records to verify and store; answered with `Stored` or `NotStored`. Batches of a connection that are in
    progress at the same time do not depend on each other. `wanted` does not change while it is read."""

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
    """Raises ChannelError: the peer is at fault."""

    def run(self) -> Computed:
        """Do the work, and return a peer's fault as its result."""
        try:
            return Computed(self.work())
        except ChannelError as fault:
            return Computed(fault)


@value_class
class ReadRecords:
    """A read of records in the peer's scopes; answered with `RecordsRead`.

    `devices` adds the authors' `device` records. `bare_scopes` are the scopes of which the peer has only the
    key.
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
    """A lookup of the rows of records; answered with `Placed`."""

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
    """Grants from the peer; answered with `GrantsOpened`.

    For a new key, call `SyncNode.circles_changed` first.
    """

    conn: ConnectionId
    number: int
    blocks: tuple[bytes, ...]


@value_class
class InStep:
    """Both sides hold the same records, or this side has stored all that it missed."""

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
    """Rows of the held records that take part in sync."""

    rows: Mapping[Cid, RowName]


@value_class
class LookedUp:
    """An author's short ids that were `asked` for, and the `held` ones among them."""

    author: AuthorId
    asked: tuple[ShortId, ...]
    held: Collection[ShortId]


@value_class
class GrantsRead:
    """Blocks of grants; none if the peer is no member."""

    blocks: Sequence[bytes]


@value_class
class GrantsOpened:
    """The keys in the grants are now known."""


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
"""In the order of `WorkEffect`."""
