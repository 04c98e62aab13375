"""Ordered, bounded and pipelined fetching of missing records (SPEC, Sync)."""

from __future__ import annotations

from collections import OrderedDict, deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from typing import TypeAlias

from pkn_protocol.aliases import add_aliases
from pkn_protocol.channel.messages import MAX_FETCHED_RECORDS, Fetch, ShortIds
from pkn_protocol.reconciliation.compare import LackingRow
from pkn_protocol.reconciliation.sums import STANDING_PERIOD
from pkn_protocol.records.ids import CID_BYTES, AuthorId, Cid, ShortId, short_id
from pkn_protocol.sync.facts import Progress
from pkn_protocol.values import dataclass

MAX_CONCURRENT_FETCHES = 4
"""Concurrent fetches per connection, so that transfer and verification overlap. A channel allows 32 requests
of all kinds."""
PATIENCE_MS = 30_000
"""Timeout for a reply to a fetch."""
CLAIM_MS = 60_000
"""Time in which a record requested from one peer is not requested from another. It outlasts a request, but
expires so that a peer cannot withhold a record."""

COME_MS = 60_000
MAX_RECENT_RECORDS = 16_384
"""Recently received records are not fetched, even if an earlier comparison found them missing."""

ASKED_MS = 2_000
MAX_GRAFTED_RECORDS = 4096
"""Records requested by a graft are not fetched for ASKED_MS. The time starts at the first request and does
not restart within `CLAIM_MS`. Otherwise repeated empty announcements could block a record for ever."""

Name: TypeAlias = tuple[AuthorId, bytes]
"""A record by its author and short id, or whole id."""


class Claims:
    """Records in transit to this node, over all connections."""

    def __init__(self) -> None:
        # In order of expiry.
        self._until: OrderedDict[Name, int] = OrderedDict()
        self._come: OrderedDict[Name, int] = OrderedDict()
        self._asked: OrderedDict[Name, int] = OrderedDict()

    def is_claimed(self, name: Name, now: int) -> bool:
        """Tell whether a record is being fetched."""
        return self._until.get(name, 0) > now

    def came(self, records: Iterable[tuple[AuthorId, Cid]], now: int) -> None:
        """Note records that were stored from any connection."""
        for author, cid in records:
            self._come[(author, short_id(cid))] = now + COME_MS
        while self._come:
            name, until = next(iter(self._come.items()))
            if until > now and len(self._come) <= MAX_RECENT_RECORDS:
                break
            del self._come[name]

    def has_come(self, name: Name, now: int) -> bool:
        """Tell whether a record arrived recently, perhaps after a comparison."""
        return self._come.get(_by_short(name), 0) > now

    def asked(self, author: AuthorId, shorts: Iterable[ShortId], now: int) -> None:
        """Note records requested from a neighbour that announced them."""
        while self._asked and next(iter(self._asked.values())) + CLAIM_MS <= now:
            self._asked.popitem(last=False)
        for short in shorts:
            # An overflow causes extra fetches, never missed ones.
            if len(self._asked) < MAX_GRAFTED_RECORDS:
                self._asked.setdefault((author, short), now)

    def is_asked(self, name: Name, now: int) -> bool:
        """Tell whether a graft is about to bring a record."""
        return bool(self._asked) and self._asked.get(_by_short(name), now - ASKED_MS) + ASKED_MS > now

    def claim(self, name: Name, now: int) -> bool:
        """Claim a record. Return False if it is already claimed."""
        while self._until:
            oldest = next(iter(self._until))
            if self._until[oldest] > now:
                break
            del self._until[oldest]
        if name in self._until:
            return False
        self._until[name] = now + CLAIM_MS
        return True

    def forget(self, authors: Collection[AuthorId]) -> None:
        """Forget these authors' deleted records, so that they can be fetched again."""
        if authors:
            self._come.clear()
            self._until = OrderedDict(one for one in self._until.items() if one[0][0] not in authors)

    def clear(self) -> None:
        """Drop all claims."""
        self._until.clear()
        self._asked.clear()

    def release(self, names: Iterable[Name]) -> None:
        for name in names:
            self._until.pop(name, None)


def _by_short(name: Name) -> Name:
    author, ref = name
    return (author, short_id(Cid(ref))) if len(ref) == CID_BYTES else name


@dataclass(slots=True)
class _Wanted:
    author: AuthorId
    hashed: bytes
    standing: bool
    names: Sequence[ShortId | Cid]
    at: int = 0


@dataclass(slots=True)
class _UnderWay:
    names: list[Name]
    standing: bool
    blocks: int
    until: int


class FetchQueue:
    """One connection's missing records and open requests."""

    def __init__(self, claims: Claims) -> None:
        self._claims = claims
        self._queue: deque[_Wanted] = deque()
        self._queued = 0
        self._under_way: dict[int, _UnderWay] = {}
        self._answered: deque[Name] = deque(maxlen=MAX_RECENT_RECORDS)
        """The newest claims of answered requests. Their records may still fail to be stored."""
        self._come = 0
        self.came = 0
        """Records received since the last comparison."""
        self.passed_over = False
        """Whether a record was left to another connection. A comparison must check that it arrived."""
        self.was_asked = False
        """Whether a record was left to a graft."""

    @property
    def idle(self) -> bool:
        return not self._queue and not self._under_way

    @property
    def standing_under_way(self) -> bool:
        """Whether standing records, which others may depend on, are being fetched."""
        return any(one.standing for one in self._under_way.values())

    @property
    def requested(self) -> int:
        """Number of records requested but not received."""
        return sum(max(0, len(one.names) - one.blocks) for one in self._under_way.values())

    @property
    def progress(self) -> Progress:
        """Progress since the last `end_round`."""
        return Progress(self._come, self._come + self._queued + self.requested)

    def deadline(self) -> int | None:
        return min((one.until for one in self._under_way.values()), default=None)

    def lacking(
        self,
        rows: Sequence[LackingRow],
        author_of: Callable[[bytes], AuthorId | None],
        distances: Mapping[AuthorId, int],
    ) -> None:
        """Replace the queue with a comparison's result.

        Standing records come first, then the nearest authors, newest records first.
        """
        self.came = 0
        found: list[tuple[tuple[bool, int, int], _Wanted]] = []
        for row in rows:
            author = author_of(row.author)
            if author is not None:
                standing = row.period == STANDING_PERIOD
                near = distances.get(author, max(distances.values(), default=0) + 1)
                entry = _Wanted(author, row.author, standing, row.ids)
                found.append(((not standing, near, -row.period), entry))
        found.sort(key=lambda one: one[0])
        self._queue = deque(entry for _, entry in found)
        self._queued = sum(len(entry.names) for entry in self._queue)

    def drop_unwanted(self, wanted: Collection[AuthorId]) -> None:
        """Take other authors out of the queue. Thousands of refused records would end the connection."""
        self._queue = deque(entry for entry in self._queue if entry.author in wanted)
        self._queued = sum(len(entry.names) - entry.at for entry in self._queue)

    def next_fetch(self, number: int, now: int, most: int) -> Fetch | None:
        """Return a request for up to `most` records, or None if enough are open or none is needed."""
        if len(self._under_way) >= MAX_CONCURRENT_FETCHES or most <= 0:
            return None
        ids: list[Cid] = []
        shorts: dict[bytes, list[ShortId]] = {}
        names: list[Name] = []
        standing = bool(self._queue) and self._queue[0].standing
        for entry, name in self._take(min(most, MAX_FETCHED_RECORDS), standing, now):
            names.append((entry.author, name))
            if len(name) == CID_BYTES:
                ids.append(Cid(name))
            else:
                shorts.setdefault(entry.hashed, []).append(ShortId(name))
        if not names:
            return None
        self._under_way[number] = _UnderWay(names, standing, 0, now + PATIENCE_MS)
        return Fetch(tuple(ids), shorts=tuple(ShortIds(a, tuple(found)) for a, found in shorts.items()))

    def replied(self, number: int, blocks: int, now: int, *, more: bool) -> bool | None:
        """Count a reply's blocks, and tell whether they are standing. Return None for an unknown request."""
        request = self._under_way.get(number)
        if request is None:
            return None
        request.blocks += blocks
        self._come += blocks
        self.came += blocks
        request.until = now + PATIENCE_MS
        if not more:
            del self._under_way[number]
            self._answered += request.names
        return request.standing

    def failed(self, number: int) -> bool:
        """Release a failed request's claims. Return False if it was not open."""
        request = self._under_way.pop(number, None)
        if request is None:
            return False
        self._claims.release(request.names)
        self.passed_over = True
        return True

    def overdue(self, now: int) -> list[int]:
        return [number for number, one in self._under_way.items() if one.until <= now]

    def end_round(self) -> None:
        """End a round whose records are stored. Other peers may be asked for the rest."""
        self._claims.release(self._answered)
        self._answered.clear()
        self._come = 0
        self.passed_over = self.was_asked = False

    def end(self) -> None:
        """Release all claims, since the connection and its unstored records are gone."""
        for number in list(self._under_way):
            self.failed(number)
        self._queue.clear()
        self._queued = 0
        self.end_round()

    def _take(self, most: int, standing: bool, now: int) -> Iterator[tuple[_Wanted, ShortId | Cid]]:
        # Request standing records separately, since storing the others needs their devices.
        while most and self._queue and self._queue[0].standing is standing:
            entry = self._queue[0]
            if entry.at == len(entry.names):
                self._queue.popleft()
                continue
            name = entry.names[entry.at]
            entry.at += 1
            self._queued -= 1
            if self._claims.has_come((entry.author, name), now):
                continue
            if self._claims.is_asked((entry.author, name), now):
                self.was_asked = True
            elif self._claims.claim((entry.author, name), now):
                most -= 1
                yield entry, name
            else:
                self.passed_over = True
        while self._queue and self._queue[0].at == len(self._queue[0].names):
            self._queue.popleft()


add_aliases(globals())
