"""Erasure of deleted data from the write-ahead log, unused page space, block files and backups.

SQLite's secure delete overwrites only the row itself. The log keeps earlier images of the page. Splitting and
merging pages also leaves copies of rows in unused space: in a trial, of 1 in 1,500 deleted rows.

So after a retraction, an erasure pass zeroes all unused space, truncates the log and replaces the backups.
The pass runs in small steps between writes. The deleting transaction notes the pending work in the table
`erasure`, so the work survives a crash.
"""

import sqlite3
from collections.abc import Callable, Iterable
from concurrent.futures import Future
from pathlib import Path

from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.ids import Cid
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.storage.store.block_places import IN_BLOCK_FILE
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.engine.checkpoints import checkpoint
from pknd.storage.store.engine.corruption import CorruptionState
from pknd.storage.store.engine.maintenance import Maintenance
from pknd.storage.store.engine.page_file import PageFile
from pknd.storage.store.engine.pages import PageDamaged
from pknd.storage.store.engine.traces import (
    BACKUP_TRACES,
    DEFERRED_TRACES,
    PAGE_TRACES,
    PASS_IN_PROGRESS,
    STRAY_FILES,
)
from pknd.storage.store.errors import StoreDamaged
from pknd.storage.store.index.index import purge_removed_documents

_COOLDOWN_TO_PASS_TIME_RATIO, _MAX_COOLDOWN_SECONDS = 100, 3600.0
"""Spacing of the erasure passes that other people's deletions cause.

The time from the start of one pass to the start of the next is the last pass's duration times
`_COOLDOWN_TO_PASS_TIME_RATIO`, but at most `_MAX_COOLDOWN_SECONDS`.
"""
IDLE_SECONDS = 0.5
"""Idle time before erasing, so that a series of retractions shares one pass."""
_PAUSE_SECONDS = 0.02
"""Pause between two steps of an erasure, in which waiting writes can run."""
_READER_RETRY_SECONDS = 0.25
"""Delay before a checkpoint is tried again, when an open read still needs the write-ahead log."""
_MAX_WAITS_FOR_READER = 8
_PAGES_FREED_PER_STEP = 1024
"""Pages returned to the system per step."""


def schedule_erasure(db: sqlite3.Connection, *, may_wait: bool = False) -> None:
    """Schedule an erasure pass. Call this within the transaction that deletes retracted data.

    With `may_wait`, the pass may be delayed, so that one pass covers many deletions. Callers allow that for
    deletions by other people, except for erasures in a team.
    """
    # REPLACE announces `Topic.ERASURES` also while an earlier erasure is pending.
    db.executemany(
        "REPLACE INTO erasure (cid) VALUES (?)",
        [(DEFERRED_TRACES,)] if may_wait else [(PAGE_TRACES,), (STRAY_FILES,)],
    )


def schedule_file_deletion(db: sqlite3.Connection, cid: bytes) -> None:
    """Schedule the deletion of a block's file."""
    db.execute("INSERT OR IGNORE INTO erasure (cid) VALUES (?)", (cid,))


def release_database_pages(db: sqlite3.Connection, limit: int = 4 * _PAGES_FREED_PER_STEP) -> None:
    """Shrink the database file by up to `limit` free pages, in the caller's transaction."""
    # Each step of the statement frees one page, and some Pythons step it only once.
    for _ in range(min(limit, db.execute("PRAGMA freelist_count").fetchone()[0])):
        db.execute("PRAGMA incremental_vacuum(1)").fetchall()


class Eraser:
    """Eraser of the traces of deleted data. It works in the writer's thread, between transactions."""

    def __init__(
        self,
        connection: sqlite3.Connection,
        path: Path,
        files: BlockFiles,
        page_file: PageFile,
        corruption: CorruptionState,
        maintenance: Maintenance,
        monotonic: Callable[[], float],
    ) -> None:
        self._monotonic = monotonic
        self._cooldown_until = monotonic()
        self._pass_started_at: float | None = None
        """Monotonic time at which the current erasure pass began, if other people's deletions caused it."""
        self._connection = connection
        self._path = path
        self._files = files
        self._page_file = page_file
        self._corruption = corruption
        self._maintenance = maintenance
        self._backup_future: Future[Path] | None = None
        self._next_offset: int | None = None
        self._page_count = 0
        self._reader_wait_count = 0
        self._is_postponed = False
        self.problem: str | None = None
        """The reason why backups may still hold retracted texts."""

    @property
    def is_due(self) -> bool:
        """Whether a step can run now."""
        return self.seconds_until_due == 0

    @property
    def seconds_until_due(self) -> float | None:
        """The seconds until a step can run, or None if the work is finished or postponed."""
        if (
            self._is_postponed
            or self._corruption.damage is not None
            or not (pending_tasks := self._pending_tasks())
        ):
            return None
        return max(0, self._cooldown_until - self._monotonic()) if pending_tasks == {DEFERRED_TRACES} else 0

    @property
    def is_done(self) -> bool:
        """Whether all scheduled erasure work is done, so that no trace of deleted data is left."""
        return not self._pending_tasks()

    def retry(self) -> None:
        """Let erasure work run again that was postponed after a failure."""
        self._is_postponed = False
        self._reader_wait_count = 0

    def step(self) -> float | None:
        """Do one step of the erasure.

        Return the seconds until the next step, or None if the work is finished or postponed. A step can fail,
        for example on a full disk or because a reader blocks the checkpoint. The failure is logged, and the
        work stays pending.
        """
        if not self.is_due:
            return None
        try:
            return self._step(self._pending_tasks())
        except PageDamaged as error:
            self._corruption.report_damage(StoreDamaged(self._path, str(error)))
        except (sqlite3.Error, OSError, DomainError) as error:
            typed_error = self._corruption.translate_error(error)
            log.event("store.erasure_failed", LogLevel.WARNING, error=str(typed_error))
        self._is_postponed = True
        self._next_offset = None
        return None

    def remove_stray_files(self) -> None:
        """Delete the block files that have no row in the database. A refused write or a crash leaves them.

        If a pending write still needs such a file, `put_block` writes the file again.
        """
        self._files.remove_all(self._filter_unneeded_files(self._files.stored_cids()))

    def _pending_tasks(self) -> set[bytes]:
        return {bytes(cid) for (cid,) in self._connection.execute("SELECT cid FROM erasure")}

    def _step(self, pending: set[bytes]) -> float | None:
        if (
            DEFERRED_TRACES in pending
            and PAGE_TRACES not in pending
            and (now := self._monotonic()) >= self._cooldown_until
        ):
            self._update_tasks(done=[DEFERRED_TRACES], added=[PAGE_TRACES, STRAY_FILES])
            self._pass_started_at = now
            self._cooldown_until = now + _MAX_COOLDOWN_SECONDS
            return 0
        if {DEFERRED_TRACES, PAGE_TRACES} <= pending:
            self._update_tasks(done=[DEFERRED_TRACES], added=[STRAY_FILES])
            return 0
        file_cids = pending - {PAGE_TRACES, STRAY_FILES, BACKUP_TRACES, PASS_IN_PROGRESS, DEFERRED_TRACES}
        if STRAY_FILES in pending or file_cids:
            if STRAY_FILES in pending:
                self._files.partials.remove_all()
                self.remove_stray_files()
            self._files.remove_all(self._filter_unneeded_files(map(Cid, file_cids)))
            self._update_tasks(done=file_cids | ({STRAY_FILES} & pending))
            return 0
        if self._next_offset is None and pending & {PAGE_TRACES, PASS_IN_PROGRESS}:
            self._begin_page_pass()
            return _PAUSE_SECONDS
        if self._next_offset is not None:
            return self._erase_pages(self._next_offset)
        return self._renew_backups()

    def _update_tasks(self, *, done: Iterable[bytes], added: Iterable[bytes] = ()) -> None:
        with self._connection:
            self._connection.execute("BEGIN IMMEDIATE")
            self._connection.executemany("DELETE FROM erasure WHERE cid = ?", [(cid,) for cid in done])
            for cid in added:
                schedule_file_deletion(self._connection, cid)

    def _begin_page_pass(self) -> None:
        with self._connection:
            self._connection.execute("BEGIN IMMEDIATE")
            purge_removed_documents(self._connection)
        self._update_tasks(done=[PAGE_TRACES], added=[PASS_IN_PROGRESS])
        self._next_offset = 0
        self._page_count = self._read_pragma("page_count")

    def _erase_pages(self, offset: int) -> float | None:
        if offset == 0 and self._read_pragma("freelist_count"):
            with self._connection:
                self._connection.execute("BEGIN IMMEDIATE")
                release_database_pages(self._connection, _PAGES_FREED_PER_STEP)
        # A page in the log would bring its unused bytes back.
        if not self._checkpoint("PASSIVE"):
            return self._wait_for_reader()
        count = self._read_pragma("page_count")
        previous_count = self._page_count
        self._page_count = count
        if count < previous_count:
            # Pages moved into the part that this pass has finished.
            self._next_offset = 0
            return _PAUSE_SECONDS
        if offset < self._page_file.size:
            self._next_offset = self._page_file.erase_unused(offset)
            # Cached pages would bring their unused bytes back too.
            self._connection.execute("PRAGMA shrink_memory")
            return _PAUSE_SECONDS
        self._page_file.sync()
        if not self._checkpoint("TRUNCATE"):
            return self._wait_for_reader()
        self._next_offset = None
        self._reader_wait_count = 0
        # A backup in progress may predate the erasure.
        self._backup_future = None
        self._update_tasks(done=[PASS_IN_PROGRESS], added=[BACKUP_TRACES])
        return 0

    def _renew_backups(self) -> float | None:
        if self._backup_future is None:
            self._backup_future = self._maintenance.back_up(replace_all=True)
        if not self._backup_future.done():
            return _PAUSE_SECONDS
        backup = self._backup_future
        self._backup_future = None
        try:
            backup.result()
        except Exception as error:
            self.problem = f"backups still contain deleted texts, because no new backup can be made: {error}"
            raise
        self.problem = None
        self._update_tasks(done=[BACKUP_TRACES])
        if (began := self._pass_started_at) is not None:
            self._cooldown_until = min(
                self._cooldown_until, began + _COOLDOWN_TO_PASS_TIME_RATIO * (self._monotonic() - began)
            )
            self._pass_started_at = None
        return 0

    def _wait_for_reader(self) -> float | None:
        # Waiting for a backup does not count, since it ends.
        self._reader_wait_count += not self._maintenance.is_backing_up
        if self._reader_wait_count < _MAX_WAITS_FOR_READER:
            return _READER_RETRY_SECONDS
        log.event("store.erasure_delayed", LogLevel.WARNING, reason="the database is being read")
        self._is_postponed = True
        return None

    def _checkpoint(self, mode: str) -> bool:
        is_complete = checkpoint(self._connection, mode)
        # The log may be filled again within this turn, and then have another inode.
        self._corruption.record_write()
        return is_complete

    def _read_pragma(self, name: str) -> int:
        return int(self._connection.execute(f"PRAGMA {name}").fetchone()[0])

    def _filter_unneeded_files(self, cids: Iterable[Cid]) -> list[Cid]:
        in_file_sql = "SELECT 1 FROM block WHERE cid = ? AND place = ?"
        return [
            cid
            for cid in cids
            if self._connection.execute(in_file_sql, (cid, IN_BLOCK_FILE)).fetchone() is None
        ]
