"""Recent records, and each neighbour's knowledge of them."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterator
from enum import Enum, auto
from itertools import islice
from typing import NamedTuple

from pkn_protocol.gossip.effects import Fresh
from pkn_protocol.gossip.limits import BroadcastLimits
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId, ShortId
from pkn_protocol.values import dataclass


class Name(NamedTuple):
    """A record's key in gossip messages: its author and its short id."""

    author: AuthorId
    short: ShortId


class State(Enum):
    """The progress of a record through this node."""

    ARRIVING = auto()
    """Received, and being checked."""
    ASKED = auto()
    """Received on request outside the tree. The tree may still deliver it."""
    PASSED_ON = auto()
    FETCHED = auto()
    """Relayed after a request or comparison, so a later push does not indicate a cycle."""
    KEPT = auto()
    """Not relayed, because it was refused or is a stranger's."""


@dataclass(slots=True)
class Entry:
    """The gossip state of one recent record.

    `known_by`, `told`, `asked`, `asked_again` and `answering` are bit sets of neighbours.
    """

    id: Cid
    state: State
    since: int
    fresh: Fresh | None = None
    """The record, once it is stored and may be relayed."""
    hops: int | None = None
    """Hops from the publisher, if known."""
    by: DeviceId | None = None
    """The tree neighbour that delivered it."""
    known_by: int = 0
    told: int = 0
    """Neighbours to which its id was announced."""
    asked: int = 0
    """Neighbours that requested it."""
    asked_again: int = 0
    """Neighbours that requested it twice. A third request is refused."""
    is_late: bool = False
    """The tree delivered it after a request outside the tree."""
    answering: int = 0
    """Neighbours asked outside the tree. Their replies do not indicate a cycle."""


class History:
    """A cache of the entries of recent records, bounded by count and age. It evicts the oldest."""

    def __init__(self, limits: BroadcastLimits) -> None:
        self._limits = limits
        self._entries: OrderedDict[Name, Entry] = OrderedDict()

    def __len__(self) -> int:
        return len(self._entries)

    def get(self, name: Name, now: int) -> Entry | None:
        """Return an entry, unless its record arrived long ago and was never stored."""
        entry = self._entries.get(name)
        if entry is None or (
            entry.state in (State.ARRIVING, State.ASKED) and now - entry.since > self._limits.arriving_for
        ):
            return None
        return entry

    def add(self, name: Name, entry: Entry) -> None:
        self._entries.pop(name, None)
        self._entries[name] = entry
        cutoff = entry.since - self._limits.history_for
        while self._entries:
            oldest = next(iter(self._entries.values()))
            if len(self._entries) <= self._limits.history and oldest.since >= cutoff:
                break
            self._entries.popitem(last=False)

    def newest(self, since: int, most: int) -> Iterator[tuple[Name, Entry]]:
        """Yield at most `most` entries that are no older than `since`, newest first."""
        for name, entry in islice(reversed(self._entries.items()), most):
            if entry.since < since:
                return
            yield name, entry

    def forget_neighbour(self, bit: int) -> None:
        """Clear a neighbour's bit for reuse."""
        for entry in self._entries.values():
            entry.known_by &= ~bit
            entry.told &= ~bit
            entry.asked &= ~bit
            entry.asked_again &= ~bit
            entry.answering &= ~bit
