"""What a node holds of one author, with the sums of its periods.

The same sums come up at every node that holds the same records, and the same records in one order: one object
serves all of them.
"""

from functools import lru_cache

from pkn_protocol.reconciliation.rows import RowSum
from pkn_protocol.reconciliation.sums import STANDING_PERIOD, PeriodSum, counts_at, record_period, sum_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record, Sealed
from pkn_protocol.sync.facts import PUBLIC_SCOPE
from tests.sim.plan import WALL_START_MS

Floor = tuple[int, Cid]
Place = tuple[bytes, int]
"""Scope and period of a row."""
NOTHING = PeriodSum()


def place_of(record: Record) -> Place:
    return record.body.tag if isinstance(record.body, Sealed) else PUBLIC_SCOPE, record_period(record)


class Held:
    """`periods`: all records by place; `sums` over them; `odd`, those that may not count at an instant,
    since they expire or were written lately."""

    __slots__ = ("_rows", "bytes", "odd", "periods", "records", "sums")

    def __init__(self) -> None:
        self.records: dict[Cid, Record] = {}
        self.periods: dict[Place, dict[Cid, Record]] = {}
        self.sums: dict[Place, PeriodSum] = {}
        self.odd: dict[Place, list[Record]] = {}
        self.bytes = 0
        self._rows: dict[Place, RowSum] = {}

    def add(self, record: Record, place: Place) -> None:
        self.records[record.id] = record
        self.periods.setdefault(place, {})[record.id] = record
        self.sums[place] = _with(self.sums.get(place, NOTHING), record.id)
        self._rows.pop(place, None)
        if record.expires is not None or record.time > WALL_START_MS:
            self.odd.setdefault(place, []).append(record)
        if place[1] != STANDING_PERIOD:
            self.bytes += len(record.block)

    def remove(self, record: Record, place: Place) -> None:
        del self.records[record.id]
        del self.periods[place][record.id]
        self.sums[place] = _without(self.sums[place], record.id)
        self._rows.pop(place, None)
        if not self.sums[place].count:
            del self.sums[place]
        if record in self.odd.get(place, ()):
            self.odd[place].remove(record)
        if place[1] != STANDING_PERIOD:
            self.bytes -= len(record.block)

    def row(self, place: Place) -> RowSum | None:
        """Count and digest over all records of a period; None where there are none."""
        row = self._rows.get(place)
        if row is None and (total := self.sums.get(place)) is not None:
            row = self._rows[place] = (total.count, digest_of(total))
        return row

    def is_even(self, place: Place, at: int) -> bool:
        """Whether all records of a period count at an instant."""
        return all(counts_at(record.time, record.expires, at) for record in self.odd.get(place, ()))

    def row_at(self, place: Place, at: int, floor: Floor | None, refused: frozenset[Cid]) -> RowSum | None:
        """The same of those that count at an instant, from a floor on, without what a peer refused."""
        if floor is None and not refused and self.is_even(place, at):
            return self.row(place)
        total = sum_of(self.ids(place, at, floor, refused))
        return (total.count, digest_of(total)) if total.count else None

    def ids(self, place: Place, at: int, floor: Floor | None, refused: frozenset[Cid]) -> list[Cid]:
        """The ids of a period at an instant from a floor on, newest first."""
        found = [
            (record.time, record.id)
            for record in self.periods.get(place, {}).values()
            if counts_at(record.time, record.expires, at)
            and (floor is None or place[1] == STANDING_PERIOD or (record.time, record.id) >= floor)
            and record.id not in refused
        ]
        return [cid for _, cid in sorted(found, reverse=True)]


@lru_cache(maxsize=1 << 19)
def _with(total: PeriodSum, cid: Cid) -> PeriodSum:
    return total.changed_by(1, sum_of([cid]).value)


@lru_cache(maxsize=1 << 15)
def _without(total: PeriodSum, cid: Cid) -> PeriodSum:
    return total.without_id(cid)


@lru_cache(maxsize=1 << 19)
def digest_of(total: PeriodSum) -> bytes:
    return total.digest()
