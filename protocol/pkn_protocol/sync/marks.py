"""Marks: what a comparison with equal roots proves about the user's records on a peer (SPEC, Sync, Marks).

A *serial* numbers the records of one store in the order of their arrival, and is never used twice. Unlike a
time, it tells which records a comparison included even if the clock is wrong.
"""

from typing import NamedTuple

from pkn_protocol.reconciliation.sums import counts_at
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.sync.facts import RowsQuery
from pkn_protocol.sync.wants import Floor
from pkn_protocol.values import value_class


class OwnRecord(NamedTuple):
    """One of the user's records, in the form that peers exchange."""

    serial: int
    id: Cid
    scope: bytes
    time: int
    expires: int | None
    is_standing: bool
    restored: int = 0
    """The serial at which its item last left the trash. Comparisons before that may have left it out."""


@value_class
class Mark:
    """The set of the user's records that a peer had at a comparison."""

    serial: int
    """The comparison included no record with a higher serial."""
    instant: int
    scopes: frozenset[bytes]
    """The scopes in which the user's records were compared. It is empty if the peer did not want them."""
    floor: Floor | None = None
    refused: frozenset[Cid] = frozenset()

    def covers(self, record: OwnRecord) -> bool:
        """Tell whether the peer had a record."""
        was_compared = max(record.serial, record.restored) <= self.serial and record.scope in self.scopes
        was_current = counts_at(record.time, record.expires, self.instant)
        was_wanted = record.is_standing or self.floor is None or (record.time, record.id) >= self.floor
        return was_compared and was_current and was_wanted and record.id not in self.refused


@value_class
class Match:
    """A comparison in which both sides had the same records."""

    time: int
    query: RowsQuery
    serial: int
    """The compared root included all the user's records up to this serial."""
    number: int = 0
    """The comparison's number, which both sides know."""
    last_serial: int = 0
    """The compared root included the records of all its authors up to this serial."""

    def mark_for(self, me: AuthorId) -> Mark:
        query = self.query
        if me not in query.authors:
            return Mark(0, query.at, frozenset())
        refused = frozenset(cid for row, ids in query.refused.items() if row.author == me for cid in ids)
        return Mark(self.serial, query.at, frozenset(query.scopes_of(me)), query.authors[me], refused)


class StepState(NamedTuple):
    """The outcome of a connection's comparisons so far."""

    last_match: Match | None = None
    is_in_step: bool = False
    """Whether the last comparison was a match, and the user has written nothing for the peer since."""
