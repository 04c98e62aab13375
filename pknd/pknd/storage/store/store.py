"""The database of one data folder, with one writer thread and a few reader threads.

No database work runs on the event loop.

`write(work)` runs `work(connection)` in a savepoint of a transaction that many writes share. It returns once
that transaction is synced to disk. So a thousand concurrent writes cost about ten fsyncs, and no write is
acknowledged before it is on disk.
"""

import asyncio
import sqlite3
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from pathlib import Path

from pkn_protocol.control.status import LogLevel
from pknd.base import (
    log,
    machine,  # noqa: TID251 - for programs that have no environment
)
from pknd.base.errors import DomainError
from pknd.base.tasks import record_failure
from pknd.base.threads import release_free_memory
from pknd.storage.store.changes import ChangeNotifier, Topic
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.engine.backups import BACKUP_INTERVAL_MS, is_backup_due, remove_unfinished_backups
from pknd.storage.store.engine.checkpoints import checkpoint
from pknd.storage.store.engine.corruption import CorruptionState
from pknd.storage.store.engine.database import (
    ALWAYS_CHECKED_BYTES,
    APPLICATION_ID,
    DATABASE_NAME,
    empty_caches,
    open_database,
)
from pknd.storage.store.engine.erasure import IDLE_SECONDS, Eraser
from pknd.storage.store.engine.maintenance import Maintenance, StoreClosing
from pknd.storage.store.engine.page_file import PageFile
from pknd.storage.store.engine.readers import ReaderPool
from pknd.storage.store.engine.writer import GroupWriter, Work
from pknd.storage.store.errors import StoreDamaged, StoreReplaced, translate_error
from pknd.storage.store.index import index
from pknd.storage.store.pause import SharingPause
from pknd.storage.store.records.deleting.rescued_records import saved_items
from pknd.storage.store.records.items.versions import refresh_stale_items
from pknd.storage.store.records.sync.row_feed import RowFeed
from pknd.storage.store.room import RoomWatch

BLOCKS_NAME = "blocks"
INDEX_TIDY_PAUSE_SECONDS = 0.02
"""Pause between steps of tidying the index while the writer is idle."""
MAX_AWAITED_ERASURE_BYTES = 64 * 1024 * 1024
"""Largest database size at which a retracting command waits until the data is erased from disk."""
MAX_IDLE_LOG_BYTES = 4 * 1024 * 1024
"""Size above which an idle writer empties the write-ahead log. SQLite itself never shrinks that file."""
_LOG_RETRY_SECONDS = 3.0
_OWN_TEXT_RESCUE_WAIT_SECONDS = 3.0
"""Longest wait, before an erasure, for the user's own words to be saved from the erased items."""
ERASURE_TIMEOUT_SECONDS = 20.0
"""Longest wait for erasure."""
_CHANGES_PER_MEMORY_RELEASE = 4_000
"""Number of changed rows after which the idle store releases memory.

The last batch of a long sync changes this many rows. Saving a note with hundreds of links changes fewer.
"""


class Store:
    """A home's database and block files. Use `open` and `close`."""

    def __init__(
        self,
        home: Path,
        connection: sqlite3.Connection,
        max_checked_bytes: int,
        now: Callable[[], int],
        monotonic: Callable[[], float],
    ) -> None:
        self._now = now
        self.home = home
        self.path = home / DATABASE_NAME
        self.room = RoomWatch(home)
        self.files = BlockFiles(home / BLOCKS_NAME)
        self.files.remove_unfinished()
        remove_unfinished_backups(home)
        self._connection = connection
        self._corruption = CorruptionState(self.path)
        self._page_file = PageFile(self.path)
        self._maintenance = Maintenance(self.path, self._page_file, self._corruption, now)
        self._readers = ReaderPool(self.path, self._corruption)
        self._eraser = Eraser(
            connection,
            self.path,
            self.files,
            self._page_file,
            self._corruption,
            self._maintenance,
            monotonic,
        )
        self.rows = RowFeed(connection)
        self.changes = ChangeNotifier(connection)
        self.pause = SharingPause(self.write)
        self._automatic_backup: Future[Path] | None = None
        self._max_bytes_checked_on_open = max_checked_bytes
        self._initial_check: Future[None] | None = None
        self._closed = False
        self._last_sweep_ms = -BACKUP_INTERVAL_MS
        self._change_count_to_free_memory = _CHANGES_PER_MEMORY_RELEASE
        self._writer = GroupWriter(
            connection,
            self._corruption,
            before_commit=self._before_commit,
            on_rollback=self.rows.after_rollback,
            after_commit=self._after_commit,
            announce=self.changes.announce,
            on_idle=self._on_idle,
        )

    @classmethod
    def open(
        cls,
        home: Path,
        *,
        max_checked_bytes: int = ALWAYS_CHECKED_BYTES,
        now: Callable[[], int] = machine.now,
        monotonic: Callable[[], float] = machine.monotonic,
    ) -> Store:
        """Open or create a home's store. This blocks, so call it before the loop has work.

        A database up to `max_checked_bytes` is checked now, and a larger one by `start_damage_check`. Raises
        StoreDamaged, StoreTooNew, StoreUnreadable or DiskFull.
        """
        home.mkdir(mode=0o700, parents=True, exist_ok=True)
        connection = open_database(home / DATABASE_NAME, max_checked_bytes=max_checked_bytes, now=now)
        try:
            return cls(home, connection, max_checked_bytes, now, monotonic)
        except BaseException as error:
            connection.close()
            if isinstance(error, sqlite3.Error | OSError):
                raise translate_error(error, home / DATABASE_NAME) from error
            raise

    async def write[T](self, work: Work[T], *, large: bool = False, quiet: bool = False) -> T:
        """Run `work` in the writer's thread, and return its result once the changes are on disk.

        Queued work runs even if its caller is cancelled. An error from `work` undoes only the changes that
        `work` made.

        Pass `large` to give the work its own transaction, since a savepoint slows down with each changed
        database page.

        Pass `quiet` for work that only notes what the user has read. Such work is not announced as
        `Topic.COMMITS`, which would make each open view reload its data.

        Raises StoreDamaged or DiskFull. After DiskFull none of the changes are kept, and writing works again
        once the disk has room.
        """
        return await self._writer.write(work, large=large, quiet=quiet)

    async def read[T](self, work: Work[T]) -> T:
        """Run `work` on one read-only snapshot in a reader's thread."""
        if self._closed:
            raise RuntimeError("the store is closed")
        return await self._readers.read(work)

    def read_blocking[T](self, work: Work[T]) -> T:
        """Like `read`, but in the calling thread, which must be off the event loop."""
        return self._readers.read_blocking(work)

    def start_damage_check(self) -> None:
        """Start a background check for damage if the database was too large to check on opening."""
        if self._page_file.size > self._max_bytes_checked_on_open:
            self._initial_check = self._maintenance.start_damage_check()

    async def wait_for_initial_check(self) -> None:
        """Wait for the first second or two of the check that `start_damage_check` began."""
        if self._initial_check is not None:
            await asyncio.wrap_future(self._initial_check)

    @property
    def is_damaged(self) -> bool:
        """Whether this run found damage, which stops all writes."""
        return self._corruption.damage is not None

    async def find_damage(self) -> StoreDamaged | None:
        """Return the known damage. This notices a replaced file even before a write has failed."""
        with suppress(StoreReplaced):
            await asyncio.to_thread(self._corruption.check_before_opening)
        return self._corruption.damage

    @property
    def write_refusal(self) -> DomainError | None:
        """The reason why an undamaged database refused the last write, if it did."""
        return self._writer.refusal

    @property
    def needs_repair(self) -> bool:
        return self.is_damaged and not isinstance(self._corruption.damage, StoreReplaced)

    @property
    def problems(self) -> tuple[str, ...]:
        """Messages about the problems that the user must always see. Each says what to do next."""
        damage = self._corruption.damage
        candidates = (None if damage is None else damage.line(), self._eraser.problem)
        return tuple(problem for problem in candidates if problem is not None)

    async def erase_traces(self) -> bool:
        """Erase retracted data from all files of the data folder, and tell whether the erasure finished.

        Without this call, erasure starts within a second after the store becomes idle. A large database or
        another reader delays the erasure.

        Data that other people have deleted is erased at its scheduled time, even with this call.
        """
        # The library needs a moment to pick the user's own words from an erased item.
        await self.changes.wait_until(
            lambda: self.read(lambda db: not saved_items(db)),
            Topic.COMMITS,
            seconds=_OWN_TEXT_RESCUE_WAIT_SECONDS,
        )
        loop = asyncio.get_running_loop()
        deadline = loop.time() + ERASURE_TIMEOUT_SECONDS
        while loop.time() < deadline:
            delay = await self._writer.write(lambda _: self._eraser.step(), outside_transaction=True)
            if delay is None:
                return await self._writer.write(lambda _: self._eraser.is_done, outside_transaction=True)
            if self._page_file.size > MAX_AWAITED_ERASURE_BYTES:
                return False
            await asyncio.sleep(delay)
        return False

    async def back_up(self) -> Path:
        """Write a backup while other work continues.

        Raises DiskFull, StoreDamaged or BackupFailed. The earlier backups are then kept.
        """
        return await asyncio.wrap_future(self._maintenance.back_up())

    async def maintain(self, *, now: int) -> None:
        """Retry writing and erasure. Once a day, delete stray files and make a backup.

        The daemon calls this every few minutes, with `now` in ms. Failures are logged and retried by the next
        call.
        """

        def tidy(_: sqlite3.Connection) -> None:
            # This lists all block files.
            if abs(now - self._last_sweep_ms) >= BACKUP_INTERVAL_MS:
                self._eraser.remove_stray_files()
                self._last_sweep_ms = now
            self._eraser.retry()

        try:
            if self.write_refusal is not None:
                # An idle daemon would never learn that writing works again.
                await self.write(_rewrite_header, quiet=True)
                self._writer.refusal = None
            await self._writer.write(tidy, outside_transaction=True)
            await self.erase_traces()
            if await asyncio.to_thread(is_backup_due, self.home, now=now, size=self._page_file.size):
                await self.back_up()
        except Exception as error:
            log.event("store.maintenance_failed", LogLevel.WARNING, error=str(error))
            record_failure("daily copy", error)

    async def close(self) -> None:
        """Finish all accepted writes, then close."""
        if self._closed:
            return
        self._closed = True
        await self.room.close()
        await asyncio.to_thread(self._close)
        self.changes.cancel_timer()

    def _close(self) -> None:
        self._writer.close()
        self._maintenance.close()
        self._readers.close()
        self.files.close()
        self._connection.close()
        self._page_file.close()

    def _before_commit(self) -> None:
        refresh_stale_items(self._connection)
        self.rows.before_commit()

    def _after_commit(self, is_commit: bool) -> float | None:
        self.rows.after_commit()
        self.changes.collect(is_commit=is_commit)
        return IDLE_SECONDS

    def _on_idle(self) -> float | None:
        """Do one step of erasing retracted data, or of tidying the search index if no erasure is due.

        The steps are small, so that writes need not wait.
        """
        try:
            if self._eraser.is_due:
                return self._eraser.step() or INDEX_TIDY_PAUSE_SECONDS
            if not index.is_tidy(self._connection):
                with self._connection:
                    self._connection.execute("BEGIN IMMEDIATE")
                    index.tidy_one_step(self._connection)
                return INDEX_TIDY_PAUSE_SECONDS
            is_log_small = self._shrink_log()
            self._back_up_if_due()
            self._release_memory()
            return self._eraser.seconds_until_due if is_log_small else _LOG_RETRY_SECONDS
        except (sqlite3.Error, OSError) as error:
            # The postings stay searchable, and the next write triggers a retry.
            translated_error = self._corruption.translate_error(error)
            log.event("store.tidying_failed", LogLevel.WARNING, error=str(translated_error))
        return None

    def _shrink_log(self) -> bool:
        """Give back the log's disk space after an import or a sync. Return False if a reader needs it."""
        log_bytes = self.path.with_name(f"{DATABASE_NAME}-wal").stat().st_size
        return log_bytes <= MAX_IDLE_LOG_BYTES or checkpoint(self._connection, "TRUNCATE")

    def _release_memory(self) -> None:
        """Give back the memory that an import or a long sync has taken."""
        if self._connection.total_changes >= self._change_count_to_free_memory:
            self._change_count_to_free_memory = self._connection.total_changes + _CHANGES_PER_MEMORY_RELEASE
            empty_caches(self._connection)
            self._readers.release_memory()
            release_free_memory()

    def _back_up_if_due(self) -> None:
        """Start a backup early, once the first items are stored or after an import.

        Such data should not have to wait for the daily backup.
        """
        if self._automatic_backup is not None and (
            not self._automatic_backup.done() or self._automatic_backup.exception() is not None
        ):
            # After a failure only `maintain` retries.
            return
        has_items = self._connection.execute("SELECT 1 FROM document LIMIT 1").fetchone() is not None
        if has_items and is_backup_due(self.home, now=self._now(), size=self._page_file.size):
            self._automatic_backup = self._maintenance.back_up()
            self._automatic_backup.add_done_callback(_log_backup_failure)


def _rewrite_header(db: sqlite3.Connection) -> None:
    """Write a page to the disk, and change nothing."""
    db.execute(f"PRAGMA application_id = {APPLICATION_ID}")


def _log_backup_failure(backup: Future[Path]) -> None:
    error = backup.exception()
    if error is not None and not isinstance(error, StoreClosing):
        log.event("store.backup_failed", LogLevel.WARNING, error=str(error))
