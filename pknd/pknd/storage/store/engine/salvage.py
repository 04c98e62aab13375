"""Recovery of the readable parts of a damaged database.

Records and blocks are verified by signature or hash, and ingested as usual. Only the user's setup (people,
keys, settings) is copied unchecked.
"""

from __future__ import annotations

import sqlite3
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import field
from itertools import islice

from pkn_protocol.records.cbor import BadEncoding
from pkn_protocol.records.circles import CannotOpen, EpochKey, open_sealed
from pkn_protocol.records.codec import RecordError, decode_record, verify_record
from pkn_protocol.records.ids import Cid, matches
from pkn_protocol.records.model import Sealed
from pkn_protocol.values import dataclass, value_class
from pknd.storage.store.contents.blocks import put_block, put_files, set_complete
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import OwnFileRow, own_file_row
from pknd.storage.store.engine.erasure import erasure_needed
from pknd.storage.store.records.batch import Arrival, ingest_many
from pknd.storage.store.records.departures import withhold_unlisted
from pknd.storage.store.records.former_members import former_members
from pknd.storage.store.records.ingest import Status
from pknd.storage.store.records.kept import can_keep
from pknd.storage.store.records.removal import remove_records
from pknd.storage.store.settings import INDEX_CHANGES
from pknd.storage.store.sources.source_files import forget_sources

SET_UP = (
    *("person", "near", "epoch", "setting", "recovery", "watch", "invitation", "followed_folder", "peer"),
    *("feed", "feed_entry", "feed_twin", "feed_transcript"),
    *("enclosure", "served_feed", "web_page", "former_member", "listed_record"),
    *("mailbox", "supplied", "dropped_part"),
    *("lead_list", "lead", "lead_cut"),
    *("circle_change", "circle_key", "live_draft", "live_entry", "private_draft", "draft_file", "early_file"),
)
"""Tables of the user's setup and drafts, and of the daemon's knowledge, copied unchecked."""
KEPT = (
    *("source", "import_run", "import_item", "kept_back"),
    *("floor", "retracted", "retracted_record", "erased_record"),
)
"""Tables that prevent repeated imports and ingests, merged with the backup's."""
KEPT_WORDS = ("kept_record", "kept_block", "kept_copy")
"""Tables of the user's words that others erased. Peers no longer have them."""
_AT_ONCE = 500
_FARTHEST = 2**40
"""More rows than any table has. Damage that reaches this far covers the rest of the table."""
_UNREADABLE = (sqlite3.Error, RecordError, BadEncoding, CannotOpen, ValueError, TypeError, OverflowError)


@dataclass(slots=True)
class Salvaged:
    """The result of a salvage.

    `records` counts those beyond the backup, and `refused` the readable but rejected ones by author. `partly`
    names tables with unreadable rows.
    """

    records: int = 0
    refused: Counter[bytes] = field(default_factory=Counter)
    partly: set[str] = field(default_factory=set)


def salvage(
    source: sqlite3.Connection, target: sqlite3.Connection, files: BlockFiles, *, now: int
) -> Salvaged:
    """Copy the readable data that `target` lacks from `source`. `now` is in ms since 1970."""
    done = Salvaged()
    with target:
        target.execute("BEGIN IMMEDIATE")
        for table in (*SET_UP, *KEPT):
            _take_table(source, target, table, done)
        _keep_departures(target)
        _remove_retracted(target)
    blocks = _Blocks(source, target, files)
    with target:
        target.execute("BEGIN IMMEDIATE")
        _take_kept_words(source, target, blocks, done)
    epochs = {tag: EpochKey(secret) for tag, secret in target.execute("SELECT tag, secret FROM epoch")}
    # Devices go first, since ingesting their records needs them.
    for devices in (True, False):
        rows = _unknown(source, target, done, devices=devices)
        while batch := list(islice(rows, _AT_ONCE)):
            with target:
                target.execute("BEGIN IMMEDIATE")
                _take_records(target, batch, epochs, blocks, done, now)
    with target:
        _take_stages(source, target)
    return done


def _take_stages(source: sqlite3.Connection, target: sqlite3.Connection) -> None:
    """Mark as undelivered only the records that were so before."""
    target.execute("UPDATE undelivered SET stage = 0")
    with suppress(*_UNREADABLE):
        target.executemany(
            "UPDATE undelivered SET stage = ? WHERE record = (SELECT rowid FROM record WHERE id = ?)",
            source.execute(
                "SELECT stage, id FROM undelivered JOIN record ON record.rowid = undelivered.record"
                " WHERE stage IN (1, 2, 3)"
            ),
        )


def rows_by_number(
    db: sqlite3.Connection, table: str, columns: str, damaged: set[str]
) -> Iterator[tuple[object, ...]]:
    """Yield a table's readable rows, each led by its rowid, skipping damage."""
    query = f"SELECT rowid, {columns} FROM {table} NOT INDEXED WHERE rowid >= ? ORDER BY rowid"  # noqa: S608
    begin: int | None = 0
    while begin is not None:
        try:
            for row in db.execute(query, (begin,)):
                begin = int(row[0]) + 1
                yield row
            return
        except (sqlite3.Error, ValueError, OverflowError):
            damaged.add(table)
            begin = _next_readable(db, f"{query} LIMIT 1", begin)


def _next_readable(db: sqlite3.Connection, query: str, bad: int) -> int | None:
    """Return the first readable rowid after damage, or None."""

    def reads(number: int) -> bool:
        try:
            db.execute(query, (number,)).fetchone()
        except (sqlite3.Error, ValueError, OverflowError):
            return False
        return True

    step = 1
    while not reads(bad + step):
        step *= 2
        if step > _FARTHEST:
            return None
    low, high = bad + step // 2, bad + step
    while high - low > 1:
        middle = (low + high) // 2
        low, high = (low, middle) if reads(middle) else (middle, high)
    return high


def _take_table(source: sqlite3.Connection, target: sqlite3.Connection, table: str, done: Salvaged) -> None:
    rows, columns, whole = _both_ends(source, target, table)
    if not whole:
        done.partly.add(table)
    elif table in SET_UP:
        target.execute(f"DELETE FROM {table}")  # noqa: S608
    names, marks = ", ".join(columns), ", ".join("?" * len(columns))
    for row in rows:
        # This counter is valid only for its own database's index.
        if table == "setting" and row[columns.index("key")] == INDEX_CHANGES.key:
            continue
        try:
            target.execute(f"INSERT OR REPLACE INTO {table} ({names}) VALUES ({marks})", row)  # noqa: S608
        except sqlite3.IntegrityError:
            # A damaged row can be anything.
            done.partly.add(table)


def _both_ends(
    source: sqlite3.Connection, target: sqlite3.Connection, table: str
) -> tuple[list[tuple[object, ...]], list[str], bool]:
    """Return the rows on both sides of any damage, their columns, and whether the table is intact."""
    about = target.execute("SELECT name, pk FROM pragma_table_info(?)", (table,)).fetchall()
    keys = sorted((pk, name) for name, pk in about if pk)
    found: dict[tuple[object, ...], tuple[object, ...]] = {}
    columns = [name for name, _ in about]
    for direction in ("ASC", "DESC"):
        order = ", ".join(f"{name} {direction}" for _, name in keys)
        try:
            held = {name for (name,) in source.execute("SELECT name FROM pragma_table_info(?)", (table,))}
            columns = [name for name, _ in about if name in held]
            if not columns:
                return [], columns, False
            at = [columns.index(name) for _, name in keys]
            for row in source.execute(f"SELECT {', '.join(columns)} FROM {table} ORDER BY {order}"):  # noqa: S608
                found.setdefault(tuple(row[place] for place in at), row)
            return list(found.values()), columns, direction == "ASC"
        except (sqlite3.Error, ValueError, OverflowError):
            continue
    return list(found.values()), columns, False


def _keep_departures(target: sqlite3.Connection) -> None:
    """Keep former members' late retractions without effect. Once one has deleted, nothing undoes it."""
    # Their table may be the damaged one, and the lists of their work name them too.
    target.execute(
        "INSERT OR IGNORE INTO former_member SELECT DISTINCT author, circle, x'', 0 FROM listed_record"
    )
    # The backup may be from before a departure.
    for person, circle in former_members(target):
        withhold_unlisted(target, circle, person)
    # The daemon applies all departures again.
    target.execute("UPDATE former_member SET parts = x''")


def _take_kept_words(
    source: sqlite3.Connection, target: sqlite3.Connection, blocks: _Blocks, done: Salvaged
) -> None:
    with suppress(sqlite3.Error):
        if not can_keep(source):
            # An earlier program wrote the database.
            return
    for table in KEPT_WORDS:
        _take_table(source, target, table, done)
    for cid, block in target.execute("SELECT id, block FROM kept_record").fetchall():
        if not (isinstance(cid, bytes) and isinstance(block, bytes) and matches(Cid(cid), block)):
            done.partly.add("kept_record")
            target.execute("DELETE FROM kept_record WHERE id IS ?", (cid,))
    target.execute("DELETE FROM kept_block WHERE version NOT IN (SELECT id FROM kept_record)")
    for (cid,) in target.execute("SELECT DISTINCT cid FROM kept_block").fetchall():
        blocks.take_unused(Cid(cid))


def _remove_retracted(target: sqlite3.Connection) -> None:
    """Apply retractions that are newer than the backup."""
    rows = target.execute("SELECT rowid FROM record WHERE id IN (SELECT id FROM retracted_record)").fetchall()
    if rows:
        remove_records(target, [row for (row,) in rows])
        erasure_needed(target)
    items = target.execute(
        "SELECT DISTINCT item FROM source WHERE record IN (SELECT id FROM retracted_record)"
    ).fetchall()
    for (item,) in items:
        forget_sources(target, Cid(item))


@value_class
class _Row:
    """A wire record. `cited` is the row that has its content."""

    block: bytes
    cited: int


def _unknown(
    source: sqlite3.Connection, target: sqlite3.Connection, done: Salvaged, *, devices: bool
) -> Iterator[_Row]:
    for number, cid, kind, wire, inner, block in rows_by_number(
        source, "record", "id, kind, wire, inner, block", done.partly
    ):
        if not wire or not isinstance(block, bytes) or (kind == "device") is not devices:
            continue
        if target.execute("SELECT 1 FROM record WHERE id = ?", (cid,)).fetchone() is None:
            yield _Row(block, inner if isinstance(inner, int) else int(str(number)))


def _take_records(
    target: sqlite3.Connection,
    rows: Sequence[_Row],
    epochs: Mapping[bytes, EpochKey],
    blocks: _Blocks,
    done: Salvaged,
    now: int,
) -> None:
    arrivals: list[tuple[Arrival, int]] = []
    for row in rows:
        try:
            record = decode_record(row.block)
            verify_record(record)
            if not isinstance(record.body, Sealed):
                arrivals.append((Arrival(record), row.cited))
            elif (epoch := epochs.get(record.body.tag)) is not None:
                # Records are opened only on arrival. One without its key must be fetched again later.
                arrivals.append((Arrival(record, open_sealed(record, epoch)), row.cited))
        except _UNREADABLE:
            done.partly.add("record")
    outcomes = ingest_many(target, [arrival for arrival, _ in arrivals], now=now)
    for (arrival, cited), outcome in zip(arrivals, outcomes, strict=True):
        if outcome.status is Status.ADDED:
            done.records += 1
            blocks.take(cited, outcome.rowid)
        elif outcome.status is not Status.KNOWN:
            done.refused[arrival.record.author] += 1


class _Blocks:
    """Contents of records, by their rowid in the damaged database."""

    def __init__(self, source: sqlite3.Connection, target: sqlite3.Connection, files: BlockFiles) -> None:
        self._source, self._target, self._files = source, target, files
        # Avoid the index, which may be damaged even if the blocks are intact.
        self._numbers = {cid: number for number, cid in rows_by_number(source, "block", "cid", set())}

    def take(self, old: int, new: int) -> None:
        """Copy the readable blocks of one record."""
        payload = self._target.execute("SELECT cid, size FROM payload WHERE record = ?", (new,)).fetchone()
        if payload is None:
            return
        try:
            was = self._source.execute("SELECT complete FROM payload WHERE record = ?", (old,)).fetchone()
            uses = self._source.execute("SELECT cid FROM block_use WHERE record = ?", (old,)).fetchall()
        except sqlite3.Error:
            # A short text is one block, named in the record.
            was, uses = (True,), [(payload[0],)]
        taken = [self._take(Cid(cid), new) for (cid,) in uses]
        if was is not None and was[0] and taken and all(taken):
            set_complete(self._target, new)

    def take_unused(self, cid: Cid) -> None:
        """Copy the row of a block that no record uses. Each read checks it against its CID."""
        with suppress(*_UNREADABLE):
            size, place, data, own_file, position = self._source.execute(
                "SELECT size, place, data, own_file, position FROM block WHERE rowid = ?",
                (self._numbers.get(cid),),
            ).fetchone()
            if own_file is None:
                query = "INSERT OR IGNORE INTO block (cid, size, place, data) VALUES (?, ?, ?, ?)"
                self._target.execute(query, (cid, size, place, data))
            else:
                self._refer(cid, size, place, own_file_row(self._source, own_file), position)

    def _take(self, cid: Cid, record: int) -> bool:
        number = self._numbers.get(cid)
        if number is None:
            return False
        try:
            size, place, data, own_file, position = self._source.execute(
                "SELECT size, place, data, own_file, position FROM block WHERE rowid = ?", (number,)
            ).fetchone()
            if data is not None:
                if not matches(cid, data):
                    return False
                put_block(self._target, self._files, cid, data, record=record)
                return True
            if own_file is None:
                return bool(put_files(self._target, self._files, [(cid, size)], record=record))
            self._refer(cid, size, place, own_file_row(self._source, own_file), position)
            self._target.execute("INSERT OR IGNORE INTO block_use (cid, record) VALUES (?, ?)", (cid, record))
        except _UNREADABLE:
            return False
        return True

    def _refer(self, cid: Cid, size: int, place: int, original: OwnFileRow, position: int) -> None:
        """Reference a part of the user's file. Each read checks it against its CID."""
        same = "path = ? AND size = ? AND mtime_ns = ? AND key IS ? AND pieces IS ?"
        held = self._target.execute(f"SELECT rowid FROM own_file WHERE {same}", original).fetchone()  # noqa: S608
        if held is None:
            inserted = self._target.execute(
                "INSERT INTO own_file (path, size, mtime_ns, key, pieces) VALUES (?, ?, ?, ?, ?)", original
            )
            held = (inserted.lastrowid,)
        self._target.execute(
            "INSERT OR IGNORE INTO block (cid, size, place, own_file, position) VALUES (?, ?, ?, ?, ?)",
            (cid, size, place, held[0], position),
        )
