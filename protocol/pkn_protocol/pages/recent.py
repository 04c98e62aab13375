"""A history that reads only the versions since a fork, however many lie before it."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from functools import cache
from heapq import heappop, heappush

from pkn_protocol.pages.history import VersionHistory
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record

_COVERED = 1
"""The mark of a version that a found one follows. Each side of a walk has a higher bit."""


class RecentHistory(VersionHistory):
    """The history of an item without drops. `versions` and `parents` have what was read so far.

    `number_of` gives a version a higher number than all that it follows, and 0 if it is not held. `read`
    returns a held version, and whether it counts.
    """

    def __init__(self, number_of: Callable[[Cid], int], read: Callable[[Cid], tuple[Record, bool]]) -> None:
        super().__init__(())
        self._number_of = cache(number_of)
        self._read = read
        self._counting = set[Cid]()

    def counts(self, cid: Cid) -> bool:
        self.load(cid)
        return cid in self._counting

    def newest(self, versions: Iterable[Cid]) -> list[Cid]:
        wanted = list(dict.fromkeys(versions))
        found = self.nearest([wanted])
        return [cid for cid in wanted if cid in found]

    def shared(self, sides: Sequence[Collection[Cid]]) -> list[Cid]:
        return self.nearest(sides)

    def nearest(
        self, sides: Sequence[Collection[Cid]], fits: Callable[[Cid], bool] = lambda _: True
    ) -> list[Cid]:
        """Find the newest versions that fit, and that each side has or follows. Git finds merge bases so."""
        marks: dict[Cid, int] = {}
        queue: list[tuple[int, Cid]] = []
        uncovered, found = set[Cid](), []

        def mark(versions: Iterable[Cid], bits: int) -> None:
            for cid in versions:
                if cid not in marks:
                    heappush(queue, (-self._number_of(cid), cid))
                    uncovered.add(cid)
                marks[cid] = marks.get(cid, 0) | bits
                if bits & _COVERED:
                    uncovered.discard(cid)

        for at, side in enumerate(sides):
            mark(side, 2 << at)
        all_sides = (2 << len(sides)) - 2
        while uncovered:
            _, cid = heappop(queue)
            uncovered.discard(cid)
            self.load(cid)
            if marks[cid] == all_sides and fits(cid):
                found.append(cid)
                marks[cid] |= _COVERED
            mark(self.parents.get(cid, ()), marks[cid])
        return found

    def load(self, cid: Cid) -> None:
        if cid not in self.versions and self._number_of(cid):
            version, counts = self._read(cid)
            self.versions[cid], self.parents[cid] = version, version.replaces
            if counts:
                self._counting.add(cid)
