"""Numbered list of each item's versions, so that few questions need them all (SPEC, On disk).

Most versions differ from an earlier one in their text alone. The others and the heads are distinct.
Only those have rows in the indexes of names, handles and moves. An item with one record may have no list.
"""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Collection, Sequence
from hashlib import blake2b

from pkn_protocol.pages.history import authors_of
from pkn_protocol.pages.recent import RecentHistory
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import Item, Record
from pkn_protocol.text.ancestry import Ancestry
from pkn_protocol.values import value_class
from pknd.storage.store.records.audience_changes import index_audience_changes
from pknd.storage.store.records.distinct import distinct_records
from pknd.storage.store.records.fields import (
    NAMED_IDS,
)
from pknd.storage.store.records.item_names import index_names
from pknd.storage.store.records.links import index_handles
from pknd.storage.store.records.lookup import COLUMNS, ITEM_KIND_LIST, StoredRecord, decoded, get, held_of_row
from pknd.storage.store.records.states import state_of
from pknd.storage.store.rows import insert_rows

_LISTED = "version CROSS JOIN record ON record.rowid = version.record"
_INSERT = "INSERT OR REPLACE INTO version (record, item, number, facts, is_distinct)"
_FACTS_BYTES = 12
_NO_LIMIT = 2**62


def count_versions(db: sqlite3.Connection, item: Cid) -> int:
    """Count an item's held versions."""
    query = "SELECT coalesce(max(number), 1) - 1 FROM version WHERE item = ?"
    return int(db.execute(query, (item,)).fetchone()[0]) + (item in VersionIds(db, item))


def number_of(db: sqlite3.Connection, version: Record) -> int:
    """Return a held version's number. The original is 1, even if it is missing."""
    return _number(db, version.item_id, version.id)


def numbered_versions(
    db: sqlite3.Connection, item: Cid, *, before: int | None = None, limit: int | None = None
) -> list[tuple[int, StoredRecord]]:
    """List an item's versions with their numbers below `before`, the highest first."""
    below, most = (_NO_LIMIT if one is None else min(one, _NO_LIMIT) for one in (before, limit))
    rows = db.execute(
        f"SELECT number, {COLUMNS} FROM {_LISTED} WHERE version.item = ? AND number > 1 AND number < ?"  # noqa: S608
        " ORDER BY number DESC LIMIT ?",
        (item, below, most),
    )
    found = [(row[0], held_of_row(row[1:])) for row in rows]
    if below > 1 and len(found) < most and (first := get(db, item)) and first.record.item is None:
        found += [(1, first)] if first.record.is_item else []
    return found


def distinct_versions(db: sqlite3.Connection, item: Cid) -> list[StoredRecord]:
    """List the current versions, and the oldest with each author, name, folder and mention. Newest first."""
    query = f"SELECT {COLUMNS} FROM {distinct_records('?1')} ORDER BY time DESC, id DESC"  # noqa: S608
    return [held_of_row(row) for row in db.execute(query, (item,))]


def writers_of(db: sqlite3.Connection, item: Cid) -> list[AuthorId]:
    """List the authors and co-writers of the versions that count, by the time of their first."""
    query = (
        f"SELECT author, iif(EXISTS {NAMED_IDS}, block, NULL)"  # noqa: S608
        f" FROM {distinct_records('?1')} AND shown ORDER BY time, id"
    )
    found = (
        authors_of(decoded(block)) if block else (author,) for author, block in db.execute(query, (item,))
    )
    return list(dict.fromkeys(person for people in found for person in people))


@value_class
class VersionIds:
    """The ids of an item's held versions, for the operator `in`."""

    db: sqlite3.Connection
    item: Cid

    def __contains__(self, cid: object) -> bool:
        query = f"SELECT 1 FROM record WHERE id = ? AND +item = ? AND +kind IN ({ITEM_KIND_LIST})"  # noqa: S608
        return self.db.execute(query, (cid, self.item)).fetchone() is not None


def recent_history(db: sqlite3.Connection, item: Cid) -> RecentHistory:
    """Offer an item's history without reading it. It ignores the links that drops state."""

    def read(cid: Cid) -> tuple[Record, bool]:
        if (held := get(db, cid)) is None:
            raise LookupError("a version has a number, but no record")
        return held.record, held.shown

    return RecentHistory(lambda cid: _number(db, item, cid), read)


def last_by(
    db: sqlite3.Connection, item: Cid, author: AuthorId, bases: Collection[Cid]
) -> list[StoredRecord]:
    """Find an author's newest versions among some versions and those that they follow."""
    history = recent_history(db, item)
    if set(bases) == set(state_of(db, item).heads):
        # All that count lie before the heads, so the versions in between need not be read.
        rows = db.execute(
            f"SELECT {COLUMNS} FROM {_LISTED} WHERE version.item = ? AND +author = ? AND +shown"  # noqa: S608
            " ORDER BY number DESC LIMIT ?",
            (item, author, REPLACES),
        )
        if own := [held_of_row(row).record for row in rows]:
            replaced = {cid for one in own for cid in one.replaces}
            bases = [one.id for one in own if one.id not in replaced]
    found = history.find_merge_bases(
        [bases], lambda cid: cid in history.versions and history.versions[cid].author == author
    )
    return [one for cid in sorted(found) if (one := get(db, cid))]


def has_drops(db: sqlite3.Connection, item: Cid) -> bool:
    query = "SELECT 1 FROM record WHERE item = ? AND kind = ?"
    return db.execute(query, (item, DROP)).fetchone() is not None


def version_numbers(held: Sequence[StoredRecord], item: Cid, late: Collection[Cid] = ()) -> dict[Cid, int]:
    """Number an item's versions, oldest first, and each behind those that it replaces."""
    # Late versions come last, so that readers who do not see them find no gap.
    ages = {
        one.record.id: (one.record.time + _NO_LIMIT * (one.record.id in late), bytes(one.record.id))
        for one in held
        if one.record.id != item
    }
    ordered = Ancestry({one.record.id: one.record.replaces for one in held}).in_order(ages, ages.__getitem__)
    return {item: 1, **{cid: number for number, cid in enumerate(ordered, 2)}}


def list_versions(
    db: sqlite3.Connection,
    item: Cid,
    held: Sequence[StoredRecord],
    counting: Collection[Cid],
    current: Collection[Cid],
    late: Collection[Cid],
) -> None:
    """Write an item's list from all its versions."""
    numbers, alike = version_numbers(held, item, late), defaultdict[bytes, list[StoredRecord]](list)
    for one in held:
        alike[_facts(one.record, one.record.id in counting)].append(one)
    query = "SELECT record, item, number, facts, is_distinct FROM version WHERE item = ?"
    stored = {row[0]: row for row in db.execute(query, (item,))}
    rows, gone, back = [], [], []
    for facts, group in alike.items():
        kept = _distinct(group, current)
        for one in group:
            is_distinct, before = one.rowid in kept, stored.get(one.rowid)
            if before != (row := (one.rowid, item, numbers[one.record.id], facts, is_distinct)):
                rows.append(row)
            # A new version is in the indexes.
            was_distinct = before is None or before[-1]
            if was_distinct and not is_distinct:
                gone.append(one.rowid)
            elif is_distinct and not was_distinct and isinstance(one.record.body, Item):
                back.append((one.rowid, one.record.body))
    insert_rows(db, _INSERT, 5, rows)
    _unindex(db, gone)
    if back:
        for index in (index_names, index_handles, index_audience_changes):
            index(db, back)


def append_version(db: sqlite3.Connection, new: StoredRecord) -> None:
    """List a counting version that no held one follows."""
    record, item = new.record, new.record.item_id
    is_listed = db.execute("SELECT 1 FROM version WHERE item = ?", (item,)).fetchone()
    if not is_listed and (first := get(db, item)) is not None:
        insert_rows(db, _INSERT, 5, [(first.rowid, item, 1, _facts(first.record, first.shown), True)])
    [parent] = db.execute(
        "SELECT coalesce(max(number), 1) FROM record CROSS JOIN version ON version.record = record.rowid"  # noqa: S608
        f" WHERE id IN ({', '.join('?' * len(record.replaces))}) AND +version.item = ?",
        (*record.replaces, item),
    ).fetchone()
    later = db.execute(
        f"SELECT number, time, id FROM {_LISTED} WHERE version.item = ? AND number > ? ORDER BY number",  # noqa: S608
        (item, parent),
    ).fetchall()
    number = next((at for at, time, cid in later if (time, cid) > _age(new)), parent + len(later) + 1)
    db.execute("UPDATE version SET number = number + 1 WHERE item = ? AND number >= ?", (item, number))
    insert_rows(db, _INSERT, 5, [(new.rowid, item, number, _facts(record, True), True)])


def retire_version(db: sqlite3.Connection, old: StoredRecord, current: Collection[Cid]) -> None:
    """Take a former head out of the distinct versions, if an earlier one stands for it."""
    rows = db.execute(
        f"SELECT {COLUMNS} FROM {_LISTED} WHERE version.item = ? AND facts = ? AND is_distinct",  # noqa: S608
        (old.record.item_id, _facts(old.record, old.shown)),
    )
    if group := [held_of_row(row) for row in rows]:
        gone = sorted({one.rowid for one in group} - _distinct(group, current))
        db.executemany("UPDATE version SET is_distinct = 0 WHERE record = ?", [(row,) for row in gone])
        _unindex(db, gone)


def _number(db: sqlite3.Connection, item: Cid, cid: Cid) -> int:
    row = db.execute(
        "SELECT iif(id = record.item, 1, number) FROM record"
        " LEFT JOIN version ON version.record = record.rowid WHERE id = ? AND +record.item = ?",
        (cid, item),
    ).fetchone()
    return 0 if row is None else int(row[0] or 0)


def _age(version: StoredRecord) -> tuple[int, bytes]:
    return version.record.time, version.record.id


def _facts(version: Record, counts: bool) -> bytes:
    """Hash all that makes a version distinct."""
    said: tuple[object, ...] = (version.author, version.kind, version.audience, version.item, counts)
    if isinstance(body := version.body, Item):
        said += (body.title, body.name, body.path, body.formerly, body.handle, body.was, body.mentions)
        said += body.writers
    return blake2b(ascii(said).encode(), digest_size=_FACTS_BYTES).digest()


def _distinct(alike: Sequence[StoredRecord], current: Collection[Cid]) -> set[int]:
    """Choose among versions with equal facts: the current ones, the oldest, and the first to arrive."""
    rows = [one.rowid for one in alike]
    return {min(rows), min(alike, key=_age).rowid, *(one.rowid for one in alike if one.record.id in current)}


def _unindex(db: sqlite3.Connection, rowids: Sequence[int]) -> None:
    for table in ("item_name", "handle", "moved"):
        db.executemany(f"DELETE FROM {table} WHERE record = ?", [(row,) for row in rowids])  # noqa: S608
