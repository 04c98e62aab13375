"""Texts that their signer does not have, or that differ from their summary (SPEC, Search).

The list is kept in memory. After a restart the texts are requested again.
"""

from __future__ import annotations

import sqlite3
from collections import OrderedDict
from collections.abc import Collection, Mapping

from pkn_protocol.records.ids import Cid
from pkn_protocol.values import value_class
from pknd.storage.store.rows import select_in

ROUNDS = 3
"""Answers "I do not have the text" from the signing device until its summary counts less. A single answer may
be an accident, such as a file that is being replaced."""
MAX_TRACKED_RECORDS = 10_000
_STALE_S = 3600.0
"""Age at which an entry may make room for a new one. Without it, more texts than fit would push each other
out before any of them was counted often enough."""


@value_class
class _Noted:
    row: int
    rounds: int
    at: float


class WithheldTexts:
    """Records whose text could not be had. Times are seconds of a monotonic clock.

    Answers about one record within `spacing_s` count as one.
    """

    def __init__(self, spacing_s: float) -> None:
        self._spacing_s = spacing_s
        self._noted: OrderedDict[Cid, _Noted] = OrderedDict()
        """Ordered by the time of the last answer."""
        self.records: Mapping[int, Cid] = {}
        """Records whose summaries count less, by row. Each change makes a new object, so other threads may
        read it. The store reuses rows, so compare the id too."""

    def absent(self, record: Cid, row: int, now: float) -> None:
        """Note that the device that signed a record does not have its text."""
        noted = self._noted.get(record)
        if noted is not None and now < noted.at + self._spacing_s:
            return
        self._note(record, _Noted(row, 1 if noted is None else noted.rounds + 1, now))

    def contradicted(self, record: Cid, row: int, now: float) -> None:
        """Note that a record's content is not what the record says. Its signature proves that."""
        self._note(record, _Noted(row, ROUNDS, now))

    def forget(self, records: Collection[Cid]) -> None:
        """Forget records whose texts are here now, or that are gone."""
        known = {record for record in records if self._noted.pop(record, None) is not None}
        if known and not known.isdisjoint(self.records.values()):
            self.records = {row: record for row, record in self.records.items() if record not in known}

    def _note(self, record: Cid, noted: _Noted) -> None:
        before = self._noted.get(record)
        if before is None and len(self._noted) >= MAX_TRACKED_RECORDS:
            oldest = next(iter(self._noted))
            # A contradicted record is noted only once, since it is not requested again.
            if noted.rounds < ROUNDS and noted.at < self._noted[oldest].at + _STALE_S:
                return
            self.forget({oldest})
        elif before is not None and before.row != noted.row:
            self.forget({record})
        self._noted[record] = noted
        self._noted.move_to_end(record)
        if noted.rounds >= ROUNDS and self.records.get(noted.row) != record:
            self.records = {**self.records, noted.row: record}


def gone_of(db: sqlite3.Connection, records: Mapping[int, Cid]) -> set[Cid]:
    """Return those of the records that are gone, or whose text is here."""
    missing = select_in(
        db,
        "SELECT record.id FROM record JOIN payload ON payload.record = record.rowid"
        " WHERE NOT payload.complete AND record.rowid IN",
        list(records),
    )
    return set(records.values()) - {Cid(cid) for (cid,) in missing if isinstance(cid, bytes)}
