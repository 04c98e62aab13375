"""Batched `ingest`, with a fraction of the statements.

Nearly all records are first versions that nothing refers to yet. Those are checked and inserted together. All
others go through `ingest`.
"""

from __future__ import annotations

import sqlite3
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from itertools import groupby

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Item, Record
from pkn_protocol.text.sketch import Sketch
from pkn_protocol.values import value_class
from pknd.storage.store.records.former_members import former_members, is_withheld
from pknd.storage.store.records.ingest import ingest_unrefreshed, scope_of
from pknd.storage.store.records.insertion import Row, index_versions, insert_records, next_rowid
from pknd.storage.store.records.refusals import Facts, Outcome, Status, refusal_of
from pknd.storage.store.records.versions import expect_versions, refresh_stale
from pknd.storage.store.rows import select_in


@value_class
class Arrival:
    """A verified record, with the `inner` record if it is sealed.

    `text` has all stems of the item's text, if available. `complete` means that the same transaction stores
    its blocks.
    """

    record: Record
    inner: Record | None = None
    text: Sketch | None = None
    complete: bool = False

    @property
    def cited(self) -> Record:
        """The record that people cite."""
        return self.record if self.inner is None else self.inner


def ingest_many(
    db: sqlite3.Connection,
    arrivals: Sequence[Arrival],
    *,
    now: int,
    near: Collection[AuthorId] = (),
) -> list[Outcome]:
    """Ingest verified records in order, with the same outcomes as `ingest`."""
    outcomes: list[Outcome] = []
    for _, stretch in groupby(arrivals, key=_needs_states):
        some = list(stretch)
        later = (one.cited for one in some if one.cited.is_item and one.text is None)
        expected = Counter(one.item for one in later if one.item is not None)
        expect_versions(db, expected)
        for new_items, group in groupby(some, key=_is_new_item):
            run = list(group)
            if new_items and len(run) > 1:
                outcomes += _Run(db, run, now, near).outcomes()
            else:
                outcomes += [_one(db, arrival, now, near) for arrival in run]
            if new_items:
                # A first version has refreshed its item, and the others are still to come.
                expect_versions(db, {one.cited.id: expected[one.cited.id] for one in run})
    refresh_stale(db, near)
    return outcomes


def _needs_states(arrival: Arrival) -> bool:
    """Tell whether a record may act on an item's state. Versions and comments leave it stale until then."""
    return not arrival.cited.is_item and arrival.cited.kind != "comment"


def _is_new_item(arrival: Arrival) -> bool:
    record, cited = arrival.record, arrival.cited
    return (
        isinstance(cited.body, Item)
        and cited.item is None
        and cited.understood
        and record.understood
        and (arrival.inner is not None or record.audience is None)
    )


def _one(db: sqlite3.Connection, arrival: Arrival, now: int, near: Collection[AuthorId]) -> Outcome:
    if _needs_states(arrival):
        refresh_stale(db, near)
    outcome = ingest_unrefreshed(db, arrival.record, now, arrival.inner, near, arrival.text)
    if arrival.complete and outcome.status in (Status.ADDED, Status.KNOWN):
        db.execute("UPDATE payload SET complete = 1 WHERE record = ?", (outcome.rowid,))
    return outcome


class _Run:
    """Consecutive first versions of items."""

    def __init__(
        self, db: sqlite3.Connection, run: Sequence[Arrival], now: int, near: Collection[AuthorId]
    ) -> None:
        self._db = db
        self._run = run
        self._now = now
        self._near = near
        self._facts = Facts(db)
        self._former = {author for author, _ in former_members(db)}
        self._next = next_rowid(db)
        # Ids that are held, referenced, retracted, or earlier in this run.
        self._met = self._already_met()

    def outcomes(self) -> list[Outcome]:
        outcomes: list[Outcome] = []
        rows: list[Row] = []
        others: list[tuple[int, Arrival]] = []
        for arrival in self._run:
            ids = (arrival.record.id, arrival.cited.id)
            if not self._met.isdisjoint(ids) or self._is_withheld(arrival):
                others.append((len(outcomes), arrival))
                outcomes.append(Outcome(Status.KNOWN))
                continue
            refusal = refusal_of(arrival.record, arrival.inner, self._now, self._facts)
            if refusal is None:
                self._met.update(ids)
                refusal = Outcome(Status.ADDED, self._next + len(rows))
                rows += self._rows(arrival, refusal.rowid)
            outcomes.append(refusal)
        if rows:
            insert_records(self._db, rows)
            index_versions(self._db, [row for row in rows if row.head], self._near)
        for number, arrival in others:
            outcomes[number] = _one(self._db, arrival, self._now, self._near)
        return outcomes

    def _is_withheld(self, one: Arrival) -> bool:
        return one.record.author in self._former and is_withheld(self._db, one.cited, one.record)

    def _already_met(self) -> set[bytes]:
        ids = [cid for one in self._run for cid in dict.fromkeys((one.record.id, one.cited.id))]
        met: set[bytes] = set()
        for statement in (
            "SELECT id FROM record WHERE id IN",
            "SELECT item FROM record WHERE item IN",
            "SELECT item FROM retracted WHERE item IN",
        ):
            met.update(bytes(cid) for (cid,) in select_in(self._db, statement, ids) if isinstance(cid, bytes))
        return met

    def _rows(self, one: Arrival, rowid: int) -> Iterable[Row]:
        # The inner row first: the outer one refers to it.
        scope, is_open = scope_of(one.record), one.inner is None
        yield Row(
            rowid, one.cited, scope, self._now, is_open, head=True, text=one.text, complete=one.complete
        )
        if not is_open:
            yield Row(rowid + 1, one.record, scope, self._now, wire=True, inner=rowid)
