"""Inputs of the sync state machines: people, peers, records, rows and outcomes of batches."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import field
from functools import cached_property
from itertools import chain
from typing import NamedTuple, TypeAlias

from pkn_protocol.aliases import add_aliases
from pkn_protocol.channel.errors import ChannelError
from pkn_protocol.reconciliation.rows import RowSum, SumTable
from pkn_protocol.records.circles import EpochKey
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.sync.wants import Floor, PairKey
from pkn_protocol.trust.leads import Partners
from pkn_protocol.values import dataclass, value_class

ConnectionId: TypeAlias = int
"""The id of a connection. The caller of `SyncNode` chooses it, and never reuses it."""
PUBLIC_SCOPE = b""


class RowName(NamedTuple):
    """The name of a row: one author's records in one scope and period. It is the same on all connections."""

    scope: bytes
    author: AuthorId
    period: int


@value_class
class RecordFacts:
    """The facts needed to relay a record. `scope` is empty or a circle's tag."""

    id: Cid
    author: AuthorId
    scope: bytes
    time: int
    standing: bool
    block: bytes


@value_class
class Horizon:
    """The user's trust horizon.

    `distances` includes the user at 0. `floors` limit authors to their newest records. `paused` authors are
    temporarily unwanted.
    """

    me: AuthorId
    distances: Mapping[AuthorId, int]
    blocked: frozenset[AuthorId] = frozenset()
    floors: Mapping[AuthorId, Floor] = field(default_factory=dict)
    paused: frozenset[AuthorId] = frozenset()
    partners: Partners = field(default_factory=Partners)

    def is_lead_record(self, record: RecordFacts) -> bool:
        """Tell whether a record is public, and by a person beyond the horizon whom a partner has named."""
        if record.scope != PUBLIC_SCOPE or record.author == self.me or record.author in self.distances:
            return False
        return any(record.author in leads for leads in self.partners.lead_lists.values())

    def less_kept_than(self, before: Horizon) -> set[AuthorId]:
        """Return the authors whose records may have been deleted since the horizon `before`.

        They left the horizon or a partner's list of leads, were blocked, or got a new floor.
        """
        lists = self.partners.lead_lists
        unlisted = (
            leads.difference(lists.get(partner, ())) for partner, leads in before.partners.lead_lists.items()
        )
        return {
            *chain.from_iterable(unlisted),
            *(before.distances.keys() - self.distances.keys()),
            *(self.blocked - before.blocked),
            *(author for author, floor in self.floors.items() if before.floors.get(author) != floor),
        }


@value_class
class Circle:
    """One epoch of a circle whose key this device has, with the circle's owner.

    `members` are all members but the owner, or None if only the owner knows them. In an `open` circle every
    member writes, so members want each other's records, and those of `former` members.

    An `ended` epoch may date from before a change of members. With `has_bare_key`, the key came from another
    device of the user, without that change of members.
    """

    key: EpochKey
    owner: AuthorId
    members: frozenset[AuthorId] | None = None
    open: bool = False
    former: frozenset[AuthorId] = frozenset()
    ended: bool = False
    has_bare_key: bool = False

    def may_include(self, author: AuthorId) -> bool:
        """Tell whether a person can hold the key."""
        return self.members is None or author == self.owner or author in self.members


Circles: TypeAlias = Mapping[bytes, Circle]
"""The circles that are shared with members, by tag."""


@value_class
class ConnectionInfo:
    """The facts about an authenticated connection: the peer's identity and the handshake's results.

    `outbound` is true if this side dialled. `transcript` covers both nonces. `device_block` is the peer's
    `device` record.
    """

    device: DeviceId
    author: AuthorId
    outbound: bool
    transcript: bytes
    pair: PairKey
    device_block: bytes


@value_class
class RowChange:
    """A change of a row's sum over all its synced records, ignoring floors and instants.

    An `even` row has no expired or future record at the current instant, so it is compared as stored.
    """

    name: RowName
    old: RowSum | None
    new: RowSum | None
    even: bool = True


@dataclass(frozen=True)
class RowsQuery:
    """The rows that a connection compares at an instant.

    They cover each author's public and own scopes from the floor on, without refused records. Any author may
    have rows in `open_scopes`.
    """

    at: int
    authors: Mapping[AuthorId, Floor | None]
    scopes: Mapping[AuthorId, tuple[bytes, ...]]
    refused: Mapping[RowName, frozenset[Cid]]
    pair: PairKey
    open_scopes: tuple[bytes, ...] = ()

    def scopes_of(self, author: AuthorId) -> tuple[bytes, ...]:
        return (PUBLIC_SCOPE, *self.scopes.get(author, ()), *self.open_scopes)

    def covers(self, scope: bytes, author: AuthorId) -> bool:
        """Tell whether a scope is in `scopes_of`, without listing an old circle's hundreds of scopes."""
        return scope in self._common_scopes or scope in self.scopes.get(author, ())

    @cached_property
    def _common_scopes(self) -> frozenset[bytes]:
        return frozenset((PUBLIC_SCOPE, *self.open_scopes))


@value_class
class RowsRead:
    """The answer to a `RowsQuery`.

    `version` counts the snapshot's commits that changed rows, or is None if unknown. `uneven` authors have a
    row that is not compared as stored.
    """

    table: SumTable
    version: int | None = None
    uneven: frozenset[AuthorId] = frozenset()


@value_class
class Stored:
    """The outcome of verifying and storing a batch of records.

    `added` are the new records that take part in sync, standing ones first, and `known` were already stored.
    `refused` has the ids of refused records by reason. `retractions` are blocks that retract records of the
    batch, and `unknown` are valid blocks from unknown devices.

    `fault` is the sender's violation, if any. The good records are still stored.
    """

    added: tuple[RecordFacts, ...] = ()
    known: tuple[Cid, ...] = ()
    refused: Mapping[str, tuple[Cid, ...]] = field(default_factory=dict)
    retractions: tuple[bytes, ...] = ()
    unknown: tuple[bytes, ...] = ()
    fault: ChannelError | None = None


@value_class
class Progress:
    """Records found missing (`known`) and received (`come`) since the sides were last in step."""

    come: int = 0
    known: int = 0

    def __add__(self, other: Progress) -> Progress:
        return Progress(self.come + other.come, self.known + other.known)


add_aliases(globals())
