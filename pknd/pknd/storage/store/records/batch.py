"""Batched `ingest`, with a fraction of the statements.

Nearly all records are first versions that nothing refers to yet. Those are checked and inserted together. All
others go through `ingest`.
"""

from __future__ import annotations

import sqlite3
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence
from itertools import groupby

from pkn_protocol.reconciliation.sums import record_period
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.text.sketch import Sketch
from pkn_protocol.values import value_class
from pknd.storage.store.index.index import NewDocument, add_documents
from pknd.storage.store.news.arrivals import note_arrivals
from pknd.storage.store.records.audience_changes import index_audience_changes
from pknd.storage.store.records.deliveries import note_written
from pknd.storage.store.records.fields import (
    FIELD_COLUMNS,
    Fields,
    fields_of,
    index_named_ids,
)
from pknd.storage.store.records.former_members import former_members, is_withheld
from pknd.storage.store.records.ingest import add_payload, ingest_unrefreshed, scope_of
from pknd.storage.store.records.item_names import index_names
from pknd.storage.store.records.links import index_links
from pknd.storage.store.records.places import put_new_items
from pknd.storage.store.records.refusals import Facts, Outcome, Status, refusal_of
from pknd.storage.store.records.sums import PeriodRow, add_many_to_sum
from pknd.storage.store.records.versions import PUBLIC_SCOPE, expect_versions, refresh_stale
from pknd.storage.store.rows import insert_rows, select_in

_RECORD = (
    "INSERT INTO record (rowid, id, author, time, kind, scope, period, wire, inner, item, audience, expires,"
    f" received, understood, head, shown, block, {FIELD_COLUMNS})"
)
_RECORD_WIDTH = 17 + len(Fields._fields)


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


@value_class
class _Placed:
    """An arrival with its `outer` and `cited` rowids, and values that several tables need."""

    arrival: Arrival
    record: Record
    item: Item
    scope: bytes
    period: int
    outer: int
    cited: int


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
        self._next = db.execute("SELECT coalesce(max(rowid), 0) + 1 FROM record").fetchone()[0]
        # Ids that are held, referenced, retracted, or earlier in this run.
        self._met = self._already_met()

    def outcomes(self) -> list[Outcome]:
        outcomes: list[Outcome] = []
        placed: list[_Placed] = []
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
                placed.append(self._place(arrival))
                refusal = Outcome(Status.ADDED, placed[-1].cited)
            outcomes.append(refusal)
        if placed:
            self._insert(placed)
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

    def _place(self, arrival: Arrival) -> _Placed:
        # The inner row first: the outer one refers to it.
        cited = self._next
        outer = cited if arrival.inner is None else cited + 1
        self._next = outer + 1
        record, body = arrival.record, arrival.cited.body
        if not isinstance(body, Item):
            raise TypeError("only items are placed")
        return _Placed(arrival, record, body, scope_of(record), record_period(record), outer, cited)

    def _insert(self, placed: Sequence[_Placed]) -> None:
        db = self._db
        insert_rows(db, _RECORD, _RECORD_WIDTH, [row for one in placed for row in self._rows(one)])
        index_named_ids(db, [(one.cited, one.arrival.cited) for one in placed])
        self._add_to_sums(placed)
        note_written(db, [(one.cited, one.arrival.cited) for one in placed])
        note_arrivals(db, [one.cited for one in placed])
        index_audience_changes(db, [(one.cited, one.item) for one in placed])
        index_links(db, [(one.cited, one.item) for one in placed])
        index_names(db, [(one.cited, one.item) for one in placed])
        put_new_items(db, [(one.cited, one.arrival.cited, one.item) for one in placed])
        insert_rows(
            db,
            "INSERT INTO tag (tag, record)",
            2,
            [(tag.casefold(), one.cited) for one in placed for tag in one.item.tags],
            then="ON CONFLICT DO NOTHING",
        )
        self._add_payloads(placed)
        add_documents(
            db,
            [
                NewDocument(
                    one.cited,
                    one.arrival.cited,
                    one.scope == PUBLIC_SCOPE,
                    one.arrival.text,
                )
                for one in placed
            ],
        )

    def _rows(self, one: _Placed) -> Iterable[Sequence[object]]:
        inner = one.arrival.inner
        if inner is None:
            yield self._row(one.cited, one.record, one.scope, one.period, wire=True, head=True)
        else:
            yield self._row(one.cited, inner, one.scope, record_period(inner), wire=False, head=True)
            yield self._row(
                one.outer, one.record, one.scope, one.period, wire=True, head=False, inner=one.cited
            )

    def _row(
        self,
        rowid: int,
        record: Record,
        scope: bytes,
        period: int,
        *,
        wire: bool,
        head: bool,
        inner: int | None = None,
    ) -> Sequence[object]:
        return (
            rowid,
            record.id,
            record.author,
            record.time,
            record.kind,
            scope,
            period,
            wire,
            inner,
            record.item_id if record.is_item else record.item,
            record.audience,
            record.expires,
            self._now,
            record.understood,
            head,
            head,
            record.block,
            *fields_of(record),
        )

    def _add_to_sums(self, placed: Sequence[_Placed]) -> None:
        rows: dict[tuple[bytes, AuthorId, int], list[Record]] = defaultdict(list)
        for one in placed:
            rows[(one.scope, one.record.author, one.period)].append(one.record)
        for row, found in rows.items():
            size = sum(len(record.block) for record in found)
            add_many_to_sum(self._db, PeriodRow(*row), [record.id for record in found], size)

    def _add_payloads(self, placed: Sequence[_Placed]) -> None:
        db = self._db
        cids = {one.item.payload.cid for one in placed if one.item.payload is not None}
        shared = {
            bytes(cid)
            for (cid,) in select_in(db, "SELECT DISTINCT cid FROM payload WHERE cid IN", sorted(cids))
            if isinstance(cid, bytes)
        }
        rows: list[tuple[int, Cid, int, bool]] = []
        for one in placed:
            payload = one.item.payload
            if payload is None:
                continue
            if payload.cid in shared:
                # Another record, stored or earlier in this batch, has this content.
                _flush_payloads(db, rows)
                add_payload(db, one.cited, payload.cid, payload.size)
                if one.arrival.complete:
                    db.execute("UPDATE payload SET complete = 1 WHERE record = ?", (one.cited,))
                continue
            shared.add(payload.cid)
            rows.append((one.cited, payload.cid, payload.size, one.arrival.complete))
        _flush_payloads(db, rows)


def _flush_payloads(db: sqlite3.Connection, rows: list[tuple[int, Cid, int, bool]]) -> None:
    insert_rows(db, "INSERT INTO payload (record, cid, size, complete)", 4, rows)
    rows.clear()
