"""Inputs and effects of the broadcast (SPEC, Gossip)."""

from __future__ import annotations

from typing import Protocol, TypeAlias

from pkn_protocol.channel.messages import Tree
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId, ShortId
from pkn_protocol.values import value_class


@value_class
class Fresh:
    """A newly stored record, as the broadcast sees it.

    `size` is its block's bytes. `scope` is empty or a circle's tag. `standing` marks the kinds that are
    needed before all others, such as `device`.
    """

    id: Cid
    author: AuthorId
    size: int
    time: int
    standing: bool
    scope: bytes = b""


class Interests(Protocol):
    """Pure lookups of the neighbours' wants."""

    def takes(self, device: DeviceId, fresh: Fresh) -> bool:
        """Tell whether a neighbour wants a record and may read it."""

    def brings(self, device: DeviceId, author: AuthorId) -> bool:
        """Tell whether both this node and the neighbour want an author."""


@value_class
class SendPush:
    """Push one author's records in one message. `hops` counts from the publisher, and is 0 if unknown."""

    device: DeviceId
    author: AuthorId
    ids: tuple[Cid, ...]
    hops: int


@value_class
class Names:
    """The announced short ids of one author's records. `hops` is as in `SendPush`."""

    author: AuthorId
    shorts: tuple[ShortId, ...]
    hops: int


@value_class
class SendAnnounce:
    """Announce that these records are available."""

    device: DeviceId
    lists: tuple[Names, ...]


@value_class
class SendGraft:
    """Request the records `shorts` from a neighbour, and future pushes for `tree`."""

    device: DeviceId
    author: AuthorId
    shorts: tuple[ShortId, ...]
    tree: Tree


@value_class
class SendPrune:
    """Ask for ids instead of pushes, for one author or all."""

    device: DeviceId
    author: AuthorId
    tree: Tree


@value_class
class CompareDue:
    """Start a full comparison with a neighbour, which is cheaper than announcing very many records."""

    device: DeviceId


@value_class
class Charge:
    """Charge a neighbour for useless work, in units of records."""

    device: DeviceId
    reason: str
    amount: int


@value_class
class WakeAt:
    """Call `Broadcast.timer` at this time. It replaces the previous `WakeAt`."""

    time: int


Effect: TypeAlias = SendPush | SendAnnounce | SendGraft | SendPrune | CompareDue | Charge | WakeAt
Effects: TypeAlias = tuple[Effect, ...]
