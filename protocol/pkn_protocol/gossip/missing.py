"""Scheduling of requests for announced records that are missing."""

from collections.abc import Callable
from dataclasses import field
from heapq import heapify, heappop, heappush
from itertools import batched

from pkn_protocol.channel.messages import MAX_FETCHED_RECORDS, Tree
from pkn_protocol.gossip.effects import Charge, Effect, SendGraft
from pkn_protocol.gossip.history import History, Name
from pkn_protocol.gossip.limits import BroadcastLimits
from pkn_protocol.gossip.neighbours import Neighbour, Neighbours
from pkn_protocol.gossip.trees import Trees
from pkn_protocol.records.ids import AuthorId, DeviceId, ShortId
from pkn_protocol.values import dataclass


@dataclass(slots=True)
class Missing:
    """A record that neighbours have announced, but that has not arrived."""

    since: int
    charged: DeviceId
    """The neighbour against whose limit the record counts, at first the one that announced it first."""
    waiting: list[DeviceId]
    """The neighbours that announced the record, and have not been asked for it yet."""
    due: int
    """The time of the next request for the record."""
    tellers: int = 0
    """The bit set of all neighbours that announced the record."""
    asked: DeviceId | None = None
    """The neighbour that was asked for the record last."""
    nearest: tuple[int, DeviceId] | None = None
    """The lowest announced hop count, and the neighbour that announced it."""
    beside: list[DeviceId] = field(default_factory=list)
    """The neighbours that were asked for the record without being added to the broadcast tree."""

    def note(self, hops: int, neighbour: Neighbour) -> None:
        """Remember a neighbour that announced the record, and its hop count if that is the lowest so far."""
        self.tellers |= neighbour.bit
        device = neighbour.device
        if hops and (self.nearest is None or hops < self.nearest[0]):
            self.nearest = (hops, device)


@dataclass(slots=True)
class Due:
    """The requests for missing records that are due now, and the earlier requests that have timed out."""

    asks: dict[DeviceId, list[Name]] = field(default_factory=dict)
    """The records to request now, by neighbour."""
    in_vain: dict[DeviceId, list[Name]] = field(default_factory=dict)
    """The records whose requests have timed out, by neighbour."""
    no_way: set[tuple[DeviceId, AuthorId]] = field(default_factory=set)
    """The neighbours that were added to an author's broadcast tree and delivered nothing, with the author."""


class MissingRecords:
    """The announced records that have not arrived.

    Each record counts against a limit for the neighbour that announced the record first.
    """

    def __init__(self, limits: BroadcastLimits) -> None:
        self._limits = limits
        self._missing: dict[Name, Missing] = {}
        self._count_by_announcer: dict[DeviceId, int] = {}
        self._heap: list[tuple[int, Name]] = []

    def __len__(self) -> int:
        return len(self._missing)

    def get(self, name: Name) -> Missing | None:
        return self._missing.get(name)

    def announce(self, name: Name, neighbour: Neighbour, hops: int, now: int, due: int) -> bool:
        """Note that a neighbour announced a missing record.

        Return False if too many of that neighbour's announced records are missing already.
        """
        device = neighbour.device
        missing = self._missing.get(name)
        if missing is not None:
            missing.note(hops, neighbour)
            if device not in missing.waiting and device != missing.asked:
                if len(missing.waiting) < self._limits.announcers:
                    missing.waiting.append(device)
                if missing.asked is None and due < missing.due:
                    self._schedule(name, missing, due)
            return True
        if self._count_by_announcer.get(device, 0) >= self._limits.missing_each:
            return False
        self._count_by_announcer[device] = self._count_by_announcer.get(device, 0) + 1
        self._missing[name] = missing = Missing(now, device, [device], due)
        missing.note(hops, neighbour)
        self._schedule(name, missing, due)
        return True

    def came(self, name: Name) -> Missing | None:
        """Stop waiting for a record, and return its entry if it was missing."""
        missing = self._missing.pop(name, None)
        if missing is not None:
            self._count_by_announcer[missing.charged] -= 1
            if not self._count_by_announcer[missing.charged]:
                del self._count_by_announcer[missing.charged]
        return missing

    def asked_beside(self, name: Name, device: DeviceId) -> None:
        """Note that a neighbour was asked for a record without being added to the broadcast tree."""
        self._missing[name].beside.append(device)

    def due(self, now: int, again_after: int) -> Due:
        """Return the requests that are due now. An earlier request for the same record counts as failed."""
        requests = Due()
        while self._heap and self._heap[0][0] <= now:
            due_at, name = heappop(self._heap)
            missing = self._missing.get(name)
            if missing is None or missing.due != due_at:
                continue
            if missing.asked is not None:
                requests.in_vain.setdefault(missing.asked, []).append(name)
                if missing.asked not in missing.beside:
                    requests.no_way.add((missing.asked, name.author))
            if not missing.waiting:
                self.came(name)
                continue
            missing.asked = missing.waiting.pop(0)
            requests.asks.setdefault(missing.asked, []).append(name)
            self._schedule(name, missing, now + again_after)
        return requests

    def gone(self, neighbour: Neighbour, now: int, is_urgent: Callable[[Name], bool]) -> None:
        """Forget a neighbour that disconnected, and ask other neighbours for the records that it owed.

        `is_urgent` tells whether the broadcast tree has no path for a record, so that the record must be
        requested at once.
        """
        device = neighbour.device
        for name, missing in list(self._missing.items()):
            missing.tellers &= ~neighbour.bit
            if device in missing.waiting:
                missing.waiting.remove(device)
            was_asked = missing.asked == device
            if was_asked:
                missing.asked = None
            if not missing.waiting and missing.asked is None:
                self.came(name)
            elif was_asked or (missing.asked is None and is_urgent(name)):
                self._schedule(name, missing, now)
        charged_count = self._count_by_announcer.pop(device, 0)
        if charged_count:
            self._reassign_to_other_announcers(device)

    def next_due(self) -> int | None:
        while self._heap:
            due_at, name = self._heap[0]
            missing = self._missing.get(name)
            if missing is not None and missing.due == due_at:
                return due_at
            heappop(self._heap)
        return None

    def _schedule(self, name: Name, missing: Missing, due: int) -> None:
        missing.due = due
        heappush(self._heap, (due, name))
        if len(self._heap) > 4 * len(self._missing) + 64:
            self._heap = [(missing.due, name) for name, missing in self._missing.items()]
            heapify(self._heap)

    def _reassign_to_other_announcers(self, device: DeviceId) -> None:
        """Count a departed neighbour's missing records against other neighbours that announced them."""
        for missing in self._missing.values():
            if missing.charged == device:
                missing.charged = missing.asked if missing.asked is not None else missing.waiting[0]
                self._count_by_announcer[missing.charged] = (
                    self._count_by_announcer.get(missing.charged, 0) + 1
                )


_TIMEOUT_GROWTH_FACTOR = 1.2
_TIMEOUT_DECAY_FACTOR = 0.98


class Grafts:
    """The sender of requests (grafts) for missing records, with an adaptive timeout in ms."""

    def __init__(
        self,
        neighbours: Neighbours,
        history: History,
        missing: MissingRecords,
        trees: Trees,
        chance: Callable[[], float],
        limits: BroadcastLimits,
    ) -> None:
        self._neighbours = neighbours
        self._history = history
        self._missing = missing
        self._trees = trees
        self._random = chance
        self._limits = limits
        self._graft_timeout_ms: float = limits.patience

    def wait(self) -> int:
        """Return how long to wait for the tree to deliver an announced record."""
        return int(self._graft_timeout_ms * (1 + self._random()))

    def look_at_doubts(self, now: int, effects: list[Effect]) -> None:
        """Repair the broadcast tree if it failed to deliver records that had to be requested elsewhere."""
        for delivery_check in self._trees.health.doubts_due(now):
            entry = self._history.get(delivery_check.name, now)
            if entry is not None and not entry.is_late:
                effects += self._trees.missed(delivery_check.giver, delivery_check.name.author)

    def learn_patience(self, *, in_vain: bool) -> None:
        """Adapt the timeout for the broadcast tree, so that about one request in ten is redundant.

        `in_vain` says that records arrived twice. A shorter timeout wastes traffic, and a longer timeout
        delays lost records.
        """
        limits = self._limits
        timeout = self._graft_timeout_ms * (_TIMEOUT_GROWTH_FACTOR if in_vain else _TIMEOUT_DECAY_FACTOR)
        self._graft_timeout_ms = min(limits.most_patience, max(limits.patience, timeout))

    def ask(self, now: int, effects: list[Effect]) -> None:
        """Send the requests that are due, and penalise neighbours that left earlier requests unanswered."""
        due_requests = self._missing.due(now, max(self._limits.graft_again, int(3 * self._graft_timeout_ms)))
        for device, author in due_requests.no_way:
            if (neighbour := self._neighbours.get(device)) is not None:
                self._trees.gave_nothing(neighbour, author)
        for device, record_keys in due_requests.asks.items():
            neighbour = self._neighbours.get(device)
            if neighbour is None:
                continue
            by_author: dict[AuthorId, list[ShortId]] = {}
            for record_key in record_keys:
                by_author.setdefault(record_key.author, []).append(record_key.short)
            for author, short_ids in by_author.items():
                tree = self._trees.asked(neighbour, author)
                if tree is Tree.NOBODY:
                    for short_id in short_ids:
                        self._missing.asked_beside(Name(author, short_id), device)
                effects += (
                    SendGraft(device, author, batch, tree)
                    for batch in batched(short_ids, MAX_FETCHED_RECORDS)
                )
        for device, record_keys in due_requests.in_vain.items():
            neighbour = self._neighbours.get(device)
            if neighbour is None:
                continue
            effects.append(Charge(device, "announced what it did not give", len(record_keys)))
            neighbour.undelivered += len(record_keys)
            if neighbour.undelivered >= self._limits.undelivered:
                neighbour.undelivered = 0
                neighbour.ignored_until = now + self._limits.ignored_for
