"""Records that search ranks lower, because their text is undelivered or is not as described (SPEC, Search).

A text counts as undelivered if the device that signed the record denies having the text. The list is kept
only in memory, so after a restart the texts are requested again.
"""

import sqlite3
from collections import OrderedDict
from collections.abc import Collection, Mapping

from pkn_protocol.records.ids import Cid
from pkn_protocol.values import value_class
from pknd.storage.store.rows import select_in

STRIKE_LIMIT = 3
"""Number of times that a record's signing device must deny having the text, before search demotes it.

A single denial may be an accident, for example while the file is being replaced.
"""
MAX_TRACKED_RECORDS = 10_000
_MIN_EVICTION_AGE_SECONDS = 3600.0
"""Minimum age at which an entry may be evicted from the full list to make room for a new entry.

Without a minimum age, too many missing texts would keep evicting each other, and none would ever reach
`STRIKE_LIMIT`.
"""


@value_class
class _Strikes:
    """Count of the times that a record's signer could not supply its text, with the time of the last."""

    row: int
    count: int
    updated_at: float


class UndeliveredTexts:
    """Tracker of the records whose text could not be fetched. Times are seconds of a monotonic clock.

    If a device denies having the same text several times within `spacing_s`, that counts as one denial.
    """

    def __init__(self, spacing_s: float) -> None:
        self._min_seconds_between_strikes = spacing_s
        self._strikes: OrderedDict[Cid, _Strikes] = OrderedDict()
        """The denials counted for each record, ordered by the time of the latest denial."""
        self.demoted_records: Mapping[int, Cid] = {}
        """The records that search ranks lower, as a map from database row to record id.

        The map is replaced on each change and never modified, so other threads may read it. The store reuses
        rows, so a reader must compare the record id too.
        """

    def record_absence(self, record: Cid, row: int, now: float) -> None:
        """Count an answer from a record's signing device that it does not have the text."""
        strikes = self._strikes.get(record)
        if strikes is not None and now < strikes.updated_at + self._min_seconds_between_strikes:
            return
        self._set_strikes(record, _Strikes(row, 1 if strikes is None else strikes.count + 1, now))

    def record_contradiction(self, record: Cid, row: int, now: float) -> None:
        """Demote a record at once, because its content does not match what the record says about it.

        One case is enough, since the record's signature proves that the author made the false claim.
        """
        self._set_strikes(record, _Strikes(row, STRIKE_LIMIT, now))

    def forget(self, records: Collection[Cid]) -> None:
        """Forget records whose texts are now stored, or that were deleted."""
        forgotten_records = {record for record in records if self._strikes.pop(record, None) is not None}
        if forgotten_records and not forgotten_records.isdisjoint(self.demoted_records.values()):
            self.demoted_records = {
                row: record for row, record in self.demoted_records.items() if record not in forgotten_records
            }

    def _set_strikes(self, record: Cid, strikes: _Strikes) -> None:
        previous = self._strikes.get(record)
        if previous is None and len(self._strikes) >= MAX_TRACKED_RECORDS:
            oldest = next(iter(self._strikes))
            # A contradicted record is noted only once, since it is not requested again.
            if (
                strikes.count < STRIKE_LIMIT
                and strikes.updated_at < self._strikes[oldest].updated_at + _MIN_EVICTION_AGE_SECONDS
            ):
                return
            self.forget({oldest})
        elif previous is not None and previous.row != strikes.row:
            self.forget({record})
        self._strikes[record] = strikes
        self._strikes.move_to_end(record)
        if strikes.count >= STRIKE_LIMIT and self.demoted_records.get(strikes.row) != record:
            self.demoted_records = {**self.demoted_records, strikes.row: record}


def find_resolved_records(db: sqlite3.Connection, records: Mapping[int, Cid]) -> set[Cid]:
    """Return the ids of those records that were deleted, or whose text is now stored."""
    missing = select_in(
        db,
        "SELECT record.id FROM record JOIN payload ON payload.record = record.rowid"
        " WHERE NOT payload.complete AND record.rowid IN",
        list(records),
    )
    return set(records.values()) - {Cid(cid) for (cid,) in missing if isinstance(cid, bytes)}
