"""The store of one home: one writer with group commit, a few readers, nothing on the event loop.

`write(work)` runs `work(connection)` in a savepoint of a transaction that it may share with other writes; it
returns when that transaction is committed and synced. So a thousand concurrent writes cost some ten fsyncs,
and none is acknowledged before it is on disk.
"""

from __future__ import annotations

import asyncio
import sqlite3
import time
from collections.abc import Callable
from concurrent.futures import Future
from pathlib import Path
from typing import TypeVar

from pkn_protocol.control.status import LogLevel
from pknd.base import log
from pknd.base.threads import release_free_memory
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.engine.backups import backup_is_due, remove_unfinished_backups
from pknd.storage.store.engine.database import (
    ALWAYS_CHECKED_BYTES,
    DATABASE_NAME,
    empty_caches,
    open_database,
)
from pknd.storage.store.engine.erasure import IDLE_SECONDS, Eraser
from pknd.storage.store.engine.maintenance import Closing, Maintenance
from pknd.storage.store.engine.page_file import PageFile
from pknd.storage.store.engine.readers import ReaderPool
from pknd.storage.store.engine.soundness import Soundness
from pknd.storage.store.engine.writer import GroupWriter
from pknd.storage.store.errors import translated
from pknd.storage.store.index import index
from pknd.storage.store.index.unread_feed import UnreadFeed
from pknd.storage.store.news.arrivals import ArrivalFeed
from pknd.storage.store.pause import Pause
from pknd.storage.store.records.row_feed import RowFeed

T = TypeVar("T")
Work = Callable[[sqlite3.Connection], T]

BLOCKS_NAME = "blocks"
TIDY_SECONDS = 0.02
"""Between two steps of tidying the index while nothing else is to be written."""
AT_ONCE_BYTES = 64 * 1024 * 1024
"""A command that retracts waits until the traces are gone from a database of up to this size."""
ERASE_SECONDS = 20.0
"""And no longer than this."""
_MANY_CHANGES = 2000
"""Changed rows, of some 200 items."""


class Store:
    """Opened with `open`; closed with `close`, which finishes what was accepted."""

    def __init__(self, home: Path, connection: sqlite3.Connection, checked_bytes: int) -> None:
        self.home = home
        self.path = home / DATABASE_NAME
        self.files = BlockFiles(home / BLOCKS_NAME)
        self.files.remove_unfinished()
        remove_unfinished_backups(home)
        self._connection = connection
        self._soundness = Soundness(self.path)
        self._pages = PageFile(self.path)
        self._maintenance = Maintenance(self.path, self._pages, self._soundness)
        self._readers = ReaderPool(self.path, self._soundness)
        self._eraser = Eraser(
            connection,
            self.path,
            self.files,
            self._pages,
            self._soundness,
            self._maintenance,
        )
        self.rows = RowFeed(connection)
        self.arrivals = ArrivalFeed(connection)
        self.unread = UnreadFeed(connection)
        self.pause = Pause(self.write)
        self._daily: Future[Path] | None = None
        self._checked_bytes = checked_bytes
        self._looked: Future[None] | None = None
        self._closed = False
        self._release_at = _MANY_CHANGES
        self._writer = GroupWriter(
            connection,
            self._soundness,
            before_commit=self.rows.before_commit,
            undone=self.rows.failed,
            after_commit=self._committed,
            when_idle=self._when_idle,
        )

    @classmethod
    def open(cls, home: Path, *, checked_bytes: int = ALWAYS_CHECKED_BYTES) -> Store:
        """Open or create the store of a home; blocking, for use before the loop has work.

        A database of up to `checked_bytes` is read whole before, a larger one afterwards (`look_through`).

        Raises:
            StoreDamaged, StoreTooNew, StoreUnreadable, DiskFull.
        """
        home.mkdir(mode=0o700, parents=True, exist_ok=True)
        connection = open_database(home / DATABASE_NAME, checked_bytes=checked_bytes)
        try:
            return cls(home, connection, checked_bytes)
        except BaseException as error:
            connection.close()
            if isinstance(error, sqlite3.Error | OSError):
                raise translated(error, home / DATABASE_NAME) from error
            raise

    @property
    def commits(self) -> int:
        """Transactions that were committed since the store was opened."""
        return self._writer.commits

    async def write(self, work: Work[T], *, large: bool = False) -> T:
        """Run `work` in the writer's thread; returns its result once it is on disk.

        Work that was handed over is done even if its caller is cancelled. `large` work gets a transaction of
        its own: in a savepoint each statement takes longer the more pages were changed before it.

        Raises:
            DiskFull: nothing was kept, and the store goes on once there is room. StoreDamaged. Whatever
                `work` raises: its own changes were undone, others' not.
        """
        return await self._writer.write(work, large=large)

    async def read(self, work: Work[T]) -> T:
        """Run `work` over one snapshot in a reader's thread, on a connection that cannot write."""
        if self._closed:
            raise RuntimeError("the store is closed")
        return await self._readers.read(work)

    def read_now(self, work: Work[T]) -> T:
        """As `read`, in the calling thread: for steps of a longer work that runs off the event loop."""
        return self._readers.read_now(work)

    def look_through(self) -> None:
        """Begin to look for damage in a database that was too large to be read before the start."""
        if self._pages.size > self._checked_bytes:
            self._looked = self._maintenance.look_through()

    async def looked(self) -> None:
        """Wait until the first part of that is done, a second or two after the start."""
        if self._looked is not None:
            await asyncio.wrap_future(self._looked)

    @property
    def is_damaged(self) -> bool:
        """Whether damage was found in this run: nothing is written any more."""
        return self._soundness.damage is not None

    @property
    def problems(self) -> tuple[str, ...]:
        """What the user has to know, whatever they ask for: a sentence each with what to do."""
        damage = self._soundness.damage
        found = (None if damage is None else damage.line(), self._eraser.problem)
        return tuple(problem for problem in found if problem is not None)

    async def erase_traces(self) -> bool:
        """After a retraction: see to it that no file of the home holds what was deleted.

        Left alone it happens within a second of quiet. False where it is not finished yet: a large database
        takes a while, and one that somebody else reads waits for them.
        """
        deadline = time.monotonic() + ERASE_SECONDS
        while time.monotonic() < deadline:
            pause = await self._writer.write(lambda _: self._eraser.step(), alone=True)
            if pause is None:
                return await self._writer.write(lambda _: self._eraser.is_done, alone=True)
            if self._pages.size > AT_ONCE_BYTES:
                return False
            await asyncio.sleep(pause)
        return False

    async def back_up(self) -> Path:
        """Write a backup now, beside work that goes on.

        Raises:
            DiskFull, StoreDamaged, BackupFailed: there is no new backup; the earlier ones are kept.
        """
        return await asyncio.wrap_future(self._maintenance.back_up())

    async def maintain(self, *, now: int) -> None:
        """What is to be done now and then (the daemon calls this every few minutes; `now` in ms): a backup
        a day, and what erasure could not do. A failure is logged; the next call tries again."""

        def tidy(_: sqlite3.Connection) -> None:
            self._eraser.remove_stray_files()
            self._eraser.retry()

        try:
            await self._writer.write(tidy, alone=True)
            await self.erase_traces()
            if await asyncio.to_thread(backup_is_due, self.home, now=now, size=self._pages.size):
                await self.back_up()
        except Exception as error:
            log.event("store.maintenance_failed", LogLevel.WARNING, error=str(error))

    async def close(self) -> None:
        """Finish all accepted writes, then close."""
        if self._closed:
            return
        self._closed = True
        await asyncio.to_thread(self._close)

    def _close(self) -> None:
        self._writer.close()
        self._maintenance.close()
        self._readers.close()
        self.files.close()
        self._connection.close()
        self._pages.close()

    def _committed(self) -> float | None:
        self.rows.after_commit()
        self.arrivals.after_commit()
        self.unread.after_commit()
        return IDLE_SECONDS

    def _when_idle(self) -> float | None:
        """Erase what is noted, then tidy the index, little by little: a write may come at any time."""
        if self._soundness.damage is not None:
            return None
        try:
            if self._eraser.is_due:
                return self._eraser.step() or TIDY_SECONDS
            if not index.is_tidy(self._connection):
                with self._connection:
                    self._connection.execute("BEGIN IMMEDIATE")
                    index.tidy_some(self._connection)
                return TIDY_SECONDS
            self._back_up_growth()
            self._release_memory()
        except (sqlite3.Error, OSError) as error:
            # Nothing was lost: the postings are found where they are, and the next write calls again.
            told = self._soundness.translated(error)
            log.event("store.tidying_failed", LogLevel.WARNING, error=str(told))
        return None

    def _release_memory(self) -> None:
        """Give back the memory that an import or a long sync has taken."""
        if self._connection.total_changes >= self._release_at:
            self._release_at = self._connection.total_changes + _MANY_CHANGES
            empty_caches(self._connection)
            self._readers.release_memory()
            release_free_memory()

    def _back_up_growth(self) -> None:
        """A backup when the first items are in, and after an import: not only the next day."""
        if self._daily is not None and (not self._daily.done() or self._daily.exception() is not None):
            # After a failure `maintain` tries again, and not each write.
            return
        has_items = self._connection.execute("SELECT 1 FROM document LIMIT 1").fetchone() is not None
        if has_items and backup_is_due(self.home, now=int(time.time() * 1000), size=self._pages.size):
            self._daily = self._maintenance.back_up()
            self._daily.add_done_callback(_log_failure)


def _log_failure(made: Future[Path]) -> None:
    error = made.exception()
    if error is not None and not isinstance(error, Closing):
        log.event("store.backup_failed", LogLevel.WARNING, error=str(error))
