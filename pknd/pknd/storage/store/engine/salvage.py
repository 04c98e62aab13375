"""Recovery of the readable parts of a damaged database.

Records and blocks are verified by signature or hash, and ingested as usual. Only the user's setup (people,
keys, settings) is copied unchecked.
"""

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
from pknd.storage.store.contents.blocks import put_block, register_block_files, set_complete
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import OwnFileRow, own_file_row
from pknd.storage.store.engine.erasure import schedule_erasure
from pknd.storage.store.records.admission.batch import IncomingRecord, ingest_many
from pknd.storage.store.records.admission.departures import remove_unlisted_effects
from pknd.storage.store.records.admission.former_members import former_members
from pknd.storage.store.records.admission.ingest import IngestStatus
from pknd.storage.store.records.admission.pending import store_rejected_as_pending
from pknd.storage.store.records.deleting.removal import remove_records
from pknd.storage.store.records.deleting.rescued_records import has_rescue_tables
from pknd.storage.store.records.sync.deliveries import DeliveryStage
from pknd.storage.store.settings import INDEX_CHANGES
from pknd.storage.store.sources.source_files import forget_sources

SETUP_TABLES = (
    *("person", "near", "epoch", "setting", "recovery", "watch", "invitation", "followed_folder", "peer"),
    *("feed", "feed_entry", "feed_twin", "feed_transcript"),
    *("enclosure", "served_feed", "web_page", "former_member", "listed_record"),
    *("mailbox", "supplied", "dropped_part", "cleanup"),
    *("lead_list", "lead", "lead_cut", "lead_match"),
    *("ongoing_search", "ongoing_person", "ongoing_result", "ongoing_news"),
    *("circle_change", "circle_key", "live_draft", "live_entry", "private_draft", "draft_file", "early_file"),
)
"""Tables that are copied without verification.

They hold the user's setup, the user's drafts, and what the daemon has learnt, such as the addresses of peers.
"""
MERGED_TABLES = (
    *("source", "import_run", "import_item", "kept_back", "kept_folder", "kept_text"),
    *("floor", "retracted", "retracted_record", "erased_record"),
)
"""Tables whose salvaged rows are added to the backup's rows instead of replacing them.

These tables keep files from being imported twice, and deleted records from being stored again.
"""
RESCUE_TABLES = ("kept_record", "kept_block", "kept_copy")
"""Tables that keep the user's own text after other people erased it. No peer has that text any more."""
_BATCH_SIZE = 500
_MAX_SKIPPED_ROWS = 2**40
"""Most rowids to skip in the search for the end of a damaged range. No table has this many rows.

If the damage reaches this far, the rest of the table is unreadable.
"""
_DAMAGE_ERRORS = (sqlite3.Error, RecordError, BadEncoding, CannotOpen, ValueError, TypeError, OverflowError)


@dataclass(slots=True)
class SalvageResult:
    """The result of a salvage."""

    records: int = 0
    """Number of salvaged records that the backup did not have."""
    refused: Counter[bytes] = field(default_factory=Counter)
    """For each author, the number of records that were readable but that the new database rejected."""
    damaged_tables: set[str] = field(default_factory=set)
    """Names of the tables that have unreadable rows."""


def salvage(
    source: sqlite3.Connection, target: sqlite3.Connection, files: BlockFiles, *, now: int
) -> SalvageResult:
    """Copy all readable data from the damaged database `source` into `target`, unless `target` has it.

    `now` is in ms since 1970.
    """
    result = SalvageResult()
    with target:
        target.execute("BEGIN IMMEDIATE")
        for table in (*SETUP_TABLES, *MERGED_TABLES):
            _copy_table(source, target, table, result)
        if "cleanup" in result.damaged_tables:
            # The damaged database may be of a release that had none of these steps.
            target.execute("DELETE FROM cleanup")
        _reapply_departures(target)
        _remove_retracted_records(target)
    block_copier = _BlockCopier(source, target, files)
    with target:
        target.execute("BEGIN IMMEDIATE")
        _copy_rescued_own_texts(source, target, block_copier, result)
    epochs = {tag: EpochKey(secret) for tag, secret in target.execute("SELECT tag, secret FROM epoch")}
    # Devices go first, since ingesting their records needs them.
    for devices in (True, False):
        rows = _read_unknown_records(source, target, result, devices=devices)
        while batch := list(islice(rows, _BATCH_SIZE)):
            with target:
                target.execute("BEGIN IMMEDIATE")
                _ingest_records(target, batch, epochs, block_copier, result, now)
    with target:
        _copy_delivery_stages(source, target)
        _copy_own_deletions(source, target)
    return result


def _copy_delivery_stages(source: sqlite3.Connection, target: sqlite3.Connection) -> None:
    """Mark as undelivered only the records that were undelivered in the damaged database.

    A record that lay with a helper counts as only here, until the next meeting shows its parcel.
    """
    target.execute("UPDATE undelivered SET stage = 0")
    with suppress(*_DAMAGE_ERRORS):
        target.executemany(
            "UPDATE undelivered SET stage = ? WHERE record = (SELECT rowid FROM record WHERE id = ?)",
            source.execute(
                "SELECT iif(stage = ?, ?, stage), id FROM undelivered"
                " JOIN record ON record.rowid = undelivered.record WHERE stage",
                (DeliveryStage.HELPER, DeliveryStage.LOCAL),
            ),
        )


def _copy_own_deletions(source: sqlite3.Connection, target: sqlite3.Connection) -> None:
    """Keep track of the user's deletions. Ingesting does not recognise a public one, as its item is gone."""
    with suppress(*_DAMAGE_ERRORS):
        target.executemany(
            "INSERT OR IGNORE INTO own_deletion SELECT rowid FROM record WHERE id = ?",
            source.execute("SELECT id FROM own_deletion JOIN record ON record.rowid = own_deletion.record"),
        )


def readable_rows(
    db: sqlite3.Connection, table: str, columns: str, damaged_tables: set[str]
) -> Iterator[tuple[object, ...]]:
    """Yield a table's readable rows, each with its rowid first.

    Damaged rows are skipped. If there are any, the table's name is added to `damaged_tables`.
    """
    query = f"SELECT rowid, {columns} FROM {table} NOT INDEXED WHERE rowid >= ? ORDER BY rowid"  # noqa: S608
    next_rowid: int | None = 0
    while next_rowid is not None:
        try:
            for row in db.execute(query, (next_rowid,)):
                next_rowid = int(row[0]) + 1
                yield row
            return
        except sqlite3.Error, ValueError, OverflowError:
            damaged_tables.add(table)
            next_rowid = _next_readable_rowid(db, f"{query} LIMIT 1", next_rowid)


def _next_readable_rowid(db: sqlite3.Connection, query: str, bad_rowid: int) -> int | None:
    """Return the first readable rowid after damage, or None."""

    def is_readable(number: int) -> bool:
        try:
            db.execute(query, (number,)).fetchone()
        except sqlite3.Error, ValueError, OverflowError:
            return False
        return True

    step = 1
    while not is_readable(bad_rowid + step):
        step *= 2
        if step > _MAX_SKIPPED_ROWS:
            return None
    low = bad_rowid + step // 2
    high = bad_rowid + step
    while high - low > 1:
        middle = (low + high) // 2
        low, high = (low, middle) if is_readable(middle) else (middle, high)
    return high


def _copy_table(
    source: sqlite3.Connection, target: sqlite3.Connection, table: str, result: SalvageResult
) -> None:
    rows, columns, is_intact = _read_from_both_ends(source, target, table)
    if not is_intact:
        result.damaged_tables.add(table)
    elif table in SETUP_TABLES:
        target.execute(f"DELETE FROM {table}")  # noqa: S608
    names = ", ".join(columns)
    placeholders = ", ".join("?" * len(columns))
    for row in rows:
        # This counter is valid only for its own database's index.
        if table == "setting" and row[columns.index("key")] == INDEX_CHANGES.key:
            continue
        try:
            target.execute(f"INSERT OR REPLACE INTO {table} ({names}) VALUES ({placeholders})", row)  # noqa: S608
        except sqlite3.IntegrityError:
            # A damaged row can be anything.
            result.damaged_tables.add(table)


def _read_from_both_ends(
    source: sqlite3.Connection, target: sqlite3.Connection, table: str
) -> tuple[list[tuple[object, ...]], list[str], bool]:
    """Read a table from its start up to any damage, and then backwards from its end.

    Return the rows, the names of the columns, and whether the table is intact.
    """
    table_info = target.execute("SELECT name, pk FROM pragma_table_info(?)", (table,)).fetchall()
    keys = sorted((pk, name) for name, pk in table_info if pk)
    rows_by_key: dict[tuple[object, ...], tuple[object, ...]] = {}
    columns = [name for name, _ in table_info]
    for direction in ("ASC", "DESC"):
        order = ", ".join(f"{name} {direction}" for _, name in keys)
        try:
            source_columns = {
                name for (name,) in source.execute("SELECT name FROM pragma_table_info(?)", (table,))
            }
            columns = [name for name, _ in table_info if name in source_columns]
            if not columns:
                return [], columns, False
            key_positions = [columns.index(name) for _, name in keys]
            for row in source.execute(f"SELECT {', '.join(columns)} FROM {table} ORDER BY {order}"):  # noqa: S608
                rows_by_key.setdefault(tuple(row[position] for position in key_positions), row)
            return list(rows_by_key.values()), columns, direction == "ASC"
        except sqlite3.Error, ValueError, OverflowError:
            continue
    return list(rows_by_key.values()), columns, False


def _reapply_departures(target: sqlite3.Connection) -> None:
    """Apply the departures of former team members to the new database before records are salvaged.

    A retraction that a former member wrote after leaving must not take effect, because its deletion could not
    be undone.
    """
    # `former_member` may be the damaged table, and the lists of their work in `listed_record` name them too.
    target.execute(
        "INSERT OR IGNORE INTO former_member SELECT DISTINCT author, circle, x'', 0 FROM listed_record"
    )
    # The backup may be from before a departure.
    for person, circle in former_members(target):
        remove_unlisted_effects(target, circle, person)
    # The daemon applies all departures again.
    target.execute("UPDATE former_member SET parts = x''")


def _copy_rescued_own_texts(
    source: sqlite3.Connection, target: sqlite3.Connection, block_copier: _BlockCopier, result: SalvageResult
) -> None:
    with suppress(sqlite3.Error):
        if not has_rescue_tables(source):
            # An earlier program wrote the database.
            return
    for table in RESCUE_TABLES:
        _copy_table(source, target, table, result)
    for cid, block in target.execute("SELECT id, block FROM kept_record").fetchall():
        if not (isinstance(cid, bytes) and isinstance(block, bytes) and matches(Cid(cid), block)):
            result.damaged_tables.add("kept_record")
            target.execute("DELETE FROM kept_record WHERE id IS ?", (cid,))
    target.execute("DELETE FROM kept_block WHERE version NOT IN (SELECT id FROM kept_record)")
    for (cid,) in target.execute("SELECT DISTINCT cid FROM kept_block").fetchall():
        block_copier.copy_unused_block(Cid(cid))


def _remove_retracted_records(target: sqlite3.Connection) -> None:
    """Apply retractions that are newer than the backup."""
    rows = target.execute("SELECT rowid FROM record WHERE id IN (SELECT id FROM retracted_record)").fetchall()
    if rows:
        remove_records(target, [row for (row,) in rows])
        schedule_erasure(target)
    items = target.execute(
        "SELECT DISTINCT item FROM source WHERE record IN (SELECT id FROM retracted_record)"
    ).fetchall()
    for (item,) in items:
        forget_sources(target, Cid(item))


@value_class
class _SalvagedRecord:
    """A record that was read from the damaged database."""

    block: bytes
    """The signed record, encoded as peers exchange it."""
    content_rowid: int
    """The rowid under which the damaged database stores the record's content."""


def _read_unknown_records(
    source: sqlite3.Connection, target: sqlite3.Connection, result: SalvageResult, *, devices: bool
) -> Iterator[_SalvagedRecord]:
    for number, cid, kind, is_wire_record, inner, block in readable_rows(
        source, "record", "id, kind, wire, inner, block", result.damaged_tables
    ):
        if not is_wire_record or not isinstance(block, bytes) or (kind == "device") is not devices:
            continue
        if target.execute("SELECT 1 FROM record WHERE id = ?", (cid,)).fetchone() is None:
            yield _SalvagedRecord(block, inner if isinstance(inner, int) else int(str(number)))


def _ingest_records(
    target: sqlite3.Connection,
    rows: Sequence[_SalvagedRecord],
    epochs: Mapping[bytes, EpochKey],
    block_copier: _BlockCopier,
    result: SalvageResult,
    now: int,
) -> None:
    arrivals: list[tuple[IncomingRecord, int]] = []
    for row in rows:
        try:
            record = decode_record(row.block)
            verify_record(record)
            if not isinstance(record.body, Sealed):
                arrivals.append((IncomingRecord(record), row.content_rowid))
            elif (epoch := epochs.get(record.body.tag)) is not None:
                # Records are opened only on arrival. One without its key must be fetched again later.
                arrivals.append((IncomingRecord(record, open_sealed(record, epoch)), row.content_rowid))
        except _DAMAGE_ERRORS:
            result.damaged_tables.add("record")
    outcomes = ingest_many(target, [arrival for arrival, _ in arrivals], now=now)
    for (arrival, content_rowid), outcome in zip(arrivals, outcomes, strict=True):
        pending_rowid = store_rejected_as_pending(target, arrival.record, arrival.inner, outcome, now=now)
        if pending_rowid or outcome.status is IngestStatus.ADDED:
            result.records += 1
            block_copier.copy_record_blocks(content_rowid, pending_rowid or outcome.rowid)
        elif outcome.status is not IngestStatus.KNOWN:
            result.refused[arrival.record.author] += 1


class _BlockCopier:
    """Copier of records' blocks from the damaged database to the new one."""

    def __init__(self, source: sqlite3.Connection, target: sqlite3.Connection, files: BlockFiles) -> None:
        self._source = source
        self._target = target
        self._files = files
        # Avoid the index, which may be damaged even if the blocks are intact.
        self._rowids_by_cid = {cid: number for number, cid in readable_rows(source, "block", "cid", set())}

    def copy_record_blocks(self, source_rowid: int, target_rowid: int) -> None:
        """Copy the readable blocks of one record."""
        payload = self._target.execute(
            "SELECT cid, size FROM payload WHERE record = ?", (target_rowid,)
        ).fetchone()
        if payload is None:
            return
        try:
            was_complete = self._source.execute(
                "SELECT complete FROM payload WHERE record = ?", (source_rowid,)
            ).fetchone()
            used_cid_rows = self._source.execute(
                "SELECT cid FROM block_use WHERE record = ?", (source_rowid,)
            ).fetchall()
        except sqlite3.Error:
            # A short text is one block, named in the record.
            was_complete, used_cid_rows = (True,), [(payload[0],)]
        copy_success_flags = [self._copy_block(Cid(cid), target_rowid) for (cid,) in used_cid_rows]
        if was_complete is not None and was_complete[0] and copy_success_flags and all(copy_success_flags):
            set_complete(self._target, target_rowid)

    def copy_unused_block(self, cid: Cid) -> None:
        """Copy the row of a block that no record uses.

        The block is not verified here, since every later read checks the block against its CID.
        """
        with suppress(*_DAMAGE_ERRORS):
            size, place, data, own_file, position = self._source.execute(
                "SELECT size, place, data, own_file, position FROM block WHERE rowid = ?",
                (self._rowids_by_cid.get(cid),),
            ).fetchone()
            if own_file is None:
                query = "INSERT OR IGNORE INTO block (cid, size, place, data) VALUES (?, ?, ?, ?)"
                self._target.execute(query, (cid, size, place, data))
            else:
                self._reference_own_file(cid, size, place, own_file_row(self._source, own_file), position)

    def _copy_block(self, cid: Cid, record: int) -> bool:
        number = self._rowids_by_cid.get(cid)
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
                return bool(register_block_files(self._target, self._files, [(cid, size)], record=record))
            self._reference_own_file(cid, size, place, own_file_row(self._source, own_file), position)
            self._target.execute("INSERT OR IGNORE INTO block_use (cid, record) VALUES (?, ?)", (cid, record))
        except _DAMAGE_ERRORS:
            return False
        return True

    def _reference_own_file(
        self, cid: Cid, size: int, place: int, original: OwnFileRow, position: int
    ) -> None:
        """Add the row of a block that is read from a user's original file.

        The block is not verified here, since every later read checks the block against its CID.
        """
        same_file_sql = "path = ? AND size = ? AND mtime_ns = ? AND key IS ? AND pieces IS ?"
        own_file = self._target.execute(
            f"SELECT rowid FROM own_file WHERE {same_file_sql}",  # noqa: S608
            original,
        ).fetchone()
        if own_file is None:
            insert_cursor = self._target.execute(
                "INSERT INTO own_file (path, size, mtime_ns, key, pieces) VALUES (?, ?, ?, ?, ?)", original
            )
            own_file = (insert_cursor.lastrowid,)
        self._target.execute(
            "INSERT OR IGNORE INTO block (cid, size, place, own_file, position) VALUES (?, ?, ?, ?, ?)",
            (cid, size, place, own_file[0], position),
        )
