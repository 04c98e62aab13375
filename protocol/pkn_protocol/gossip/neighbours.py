"""Neighbours with their eager or lazy state and their queued ids.

One shared tree serves all authors, since most neighbours want the same ones and a tree must exist before its
record. But interests and shortest paths differ. So a bounded number of recent authors get their own trees,
which start as the shared one.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable, Iterator
from dataclasses import field

from pkn_protocol.channel.messages import Tree
from pkn_protocol.gossip.effects import Fresh, Interests
from pkn_protocol.gossip.history import Name
from pkn_protocol.gossip.limits import BroadcastLimits
from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.values import dataclass


@dataclass(slots=True)
class Branch:
    """A link's eager or lazy state in the shared tree, and in the own trees of recent authors."""

    most_authors: int
    shared: bool = False
    _own: OrderedDict[AuthorId, bool] = field(default_factory=OrderedDict)
    _duplicate_of: AuthorId | None = None

    def is_eager(self, author: AuthorId) -> bool:
        return self._own.get(author, self.shared)

    def set_eager(self, author: AuthorId, eager: bool, tree: Tree) -> None:
        """Join or leave the author's tree, or the shared one too. Other authors' own trees stay."""
        if tree is Tree.NOBODY:
            return
        if tree is Tree.EVERYBODY and self.shared is not eager:
            self.shared = eager
            self._duplicate_of = None
        self._set_author_state(author, eager)

    def used(self, author: AuthorId) -> None:
        """Pin a used link in the author's tree, so that it outlasts changes of the shared one."""
        if self.is_eager(author):
            self._set_author_state(author, True)

    def _set_author_state(self, author: AuthorId, eager: bool) -> None:
        self._own[author] = eager
        self._own.move_to_end(author)
        if len(self._own) > self.most_authors:
            self._own.popitem(last=False)

    def leaves(self, author: AuthorId) -> Tree:
        """Note a duplicate push, and return the tree that the link should leave.

        That is the author's tree, or the shared tree after a duplicate of a second author.
        """
        if not self.shared:
            return Tree.AUTHOR
        previous_author = self._duplicate_of
        self._duplicate_of = author
        return Tree.AUTHOR if previous_author in (None, author) else Tree.EVERYBODY


@dataclass(slots=True)
class Neighbour:
    """The gossip state of one connected device.

    `bit` stands for it in bit sets. `speaks` is false if it does not support gossip, and then it gets only
    pushes.
    """

    device: DeviceId
    bit: int
    speaks: bool
    branch: Branch
    queue: dict[Name, None] = field(default_factory=dict)
    flush_at: int | None = None
    settled_at: int | None = None
    """Until this time ids are sent at once, since the tree grows along them. None before the first id."""
    pruned: OrderedDict[AuthorId, int] = field(default_factory=OrderedDict)
    """The time of the last prune that was sent, for each recent author."""
    undelivered: int = 0
    ignored_until: int = 0

    @classmethod
    def make(cls, device: DeviceId, bit: int, *, speaks: bool, limits: BroadcastLimits) -> Neighbour:
        return cls(device, bit, speaks, Branch(limits.trees))

    def is_new(self, now: int) -> bool:
        return self.settled_at is None or now < self.settled_at

    def is_eager(self, author: AuthorId) -> bool:
        return not self.speaks or self.branch.is_eager(author)


class Neighbours:
    """The neighbours by device."""

    def __init__(self, interests: Interests, limits: BroadcastLimits) -> None:
        self._interests = interests
        self._limits = limits
        self._by_device: dict[DeviceId, Neighbour] = {}

    def __iter__(self) -> Iterator[Neighbour]:
        return iter(self._by_device.values())

    def __len__(self) -> int:
        return len(self._by_device)

    def get(self, device: DeviceId | None) -> Neighbour | None:
        return None if device is None else self._by_device.get(device)

    def add(self, device: DeviceId, *, speaks: bool) -> Neighbour:
        used_bits = self.bits(self._by_device)
        bit = 1
        while bit & used_bits:
            bit <<= 1
        neighbour = self._by_device[device] = Neighbour.make(device, bit, speaks=speaks, limits=self._limits)
        return neighbour

    def remove(self, device: DeviceId) -> Neighbour | None:
        return self._by_device.pop(device, None)

    def bits(self, devices: Iterable[DeviceId]) -> int:
        """Return the bit set of the devices that are still neighbours."""
        return sum({self._by_device[device].bit for device in devices if device in self._by_device})

    def takers(self, fresh: Fresh, known_by: int) -> list[Neighbour]:
        """Return the neighbours that still need this record and may read it."""
        return [n for n in self if not known_by & n.bit and self._interests.takes(n.device, fresh)]

    def has_way(self, author: AuthorId) -> bool:
        """Tell whether a neighbour is expected to push an author's records."""
        return any(n.is_eager(author) and self._interests.brings(n.device, author) for n in self)

    def is_wide(self, author: AuthorId) -> bool:
        """Tell whether all neighbours in the shared tree want an author."""
        return all(self._interests.brings(n.device, author) for n in self if n.branch.shared)
