"""Erasure of deleted data from the log, unused page space, block files and backups.

Secure delete overwrites only the row itself. The log keeps earlier page images, and page splits and merges
leave copies in unused space (1 of 1,500 deleted rows in a trial). So a retraction zeroes all unused space,
truncates the log and replaces the backups, in small steps between writes. Pending work is noted in table
`erasure` within the deleting transaction, so it survives a crash.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterable
from concurrent.futures import Future
from pathlib import Path

from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.ids import Cid
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.engine.corruption import CorruptionState
from pknd.storage.store.engine.maintenance import Maintenance
from pknd.storage.store.engine.page_file import PageFile
from pknd.storage.store.engine.pages import PageDamaged
from pknd.storage.store.engine.traces import BACKUPS, PAGES, STRAYS, UNDER_WAY, WAITING
from pknd.storage.store.errors import StoreDamaged
from pknd.storage.store.index.index import tidy_now

IN_FILE = 1
"""The `place` of a block that is stored as a file (SPEC, On disk)."""
_REST_FACTOR, _MAX_COOLDOWN_SECONDS = 100, 3600.0
"""Passes for other people's deletions begin so many of their durations apart, but within an hour."""
IDLE_SECONDS = 0.5
"""Idle time before erasing, so that a series of retractions shares one pass."""
_PAUSE_SECONDS = 0.02
"""Pause between steps, for writes."""
_READ_SECONDS = 0.25
"""Retry delay while a reader's snapshot pins the log."""
_MAX_TRIES = 8
_FREE_PAGES = 1024
"""Pages returned to the system per step."""


def erasure_needed(db: sqlite3.Connection, *, may_wait: bool = False) -> None:
    """Schedule erasure, within the transaction that deletes retracted data.

    Other people's deletions `may_wait` for a shared pass, unless they are a team's erasures.
    """
    # REPLACE announces `Topic.ERASURES` also while an earlier erasure is pending.
    db.executemany(
        "REPLACE INTO erasure (cid) VALUES (?)", [(WAITING,)] if may_wait else [(PAGES,), (STRAYS,)]
    )


def file_unneeded(db: sqlite3.Connection, cid: bytes) -> None:
    """Schedule the deletion of a block's file."""
    db.execute("INSERT OR IGNORE INTO erasure (cid) VALUES (?)", (cid,))


def release_database_pages(db: sqlite3.Connection, most: int = 4 * _FREE_PAGES) -> None:
    """Shrink the database file by up to `most` free pages, in the caller's transaction."""
    # Each step of the statement frees one page, and some Pythons step it only once.
    for _ in range(min(most, db.execute("PRAGMA freelist_count").fetchone()[0])):
        db.execute("PRAGMA incremental_vacuum(1)").fetchall()


class Eraser:
    """Erasure in the writer's thread, between transactions."""

    def __init__(
        self,
        connection: sqlite3.Connection,
        path: Path,
        files: BlockFiles,
        pages: PageFile,
        corruption: CorruptionState,
        maintenance: Maintenance,
        monotonic: Callable[[], float],
    ) -> None:
        self._monotonic = monotonic
        self._rest_until = monotonic()
        self._turn_began: float | None = None
        """The start of the pass in progress, if other people's deletions have caused it."""
        self._connection = connection
        self._path = path
        self._files = files
        self._pages = pages
        self._corruption = corruption
        self._maintenance = maintenance
        self._backup: Future[Path] | None = None
        self._next: int | None = None
        self._page_count = 0
        self._tries = 0
        self._put_off = False
        self.problem: str | None = None
        """The reason why backups may still hold retracted texts."""

    @property
    def is_due(self) -> bool:
        """Whether a step can run now."""
        return self.due_in == 0

    @property
    def due_in(self) -> float | None:
        """The seconds until a step can run, or None if the work is finished or postponed."""
        if self._put_off or self._corruption.damage is not None or not (noted := self._noted()):
            return None
        return max(0, self._rest_until - self._monotonic()) if noted == {WAITING} else 0

    @property
    def is_done(self) -> bool:
        """Whether no trace is left."""
        return not self._noted()

    def retry(self) -> None:
        """Allow postponed work again."""
        self._put_off, self._tries = False, 0

    def step(self) -> float | None:
        """Do one step. Return the seconds until the next, or None if finished or postponed.

        A failure, such as a full disk or another reader, is logged and leaves the work pending.
        """
        if not self.is_due:
            return None
        try:
            return self._step(self._noted())
        except PageDamaged as error:
            self._corruption.found(StoreDamaged(self._path, str(error)))
        except (sqlite3.Error, OSError, DomainError) as error:
            told = self._corruption.translated(error)
            log.event("store.erasure_failed", LogLevel.WARNING, error=str(told))
        self._put_off, self._next = True, None
        return None

    def remove_stray_files(self) -> None:
        """Delete block files without a row, left by a refused write or a crash.

        If a pending write needs one, `put_block` writes it again.
        """
        self._files.remove_all(self._unneeded(self._files.held()))

    def _noted(self) -> set[bytes]:
        return {bytes(cid) for (cid,) in self._connection.execute("SELECT cid FROM erasure")}

    def _step(self, noted: set[bytes]) -> float | None:
        if WAITING in noted and PAGES not in noted and (now := self._monotonic()) >= self._rest_until:
            self._change(done=[WAITING], then=[PAGES, STRAYS])
            self._turn_began, self._rest_until = now, now + _MAX_COOLDOWN_SECONDS
            return 0
        if {WAITING, PAGES} <= noted:
            self._change(done=[WAITING], then=[STRAYS])
            return 0
        files = noted - {PAGES, STRAYS, BACKUPS, UNDER_WAY, WAITING}
        if STRAYS in noted or files:
            if STRAYS in noted:
                self._files.partials.remove_all()
                self.remove_stray_files()
            self._files.remove_all(self._unneeded(map(Cid, files)))
            self._change(done=files | ({STRAYS} & noted))
            return 0
        if self._next is None and noted & {PAGES, UNDER_WAY}:
            self._begin()
            return _PAUSE_SECONDS
        if self._next is not None:
            return self._erase_pages(self._next)
        return self._renew_backups()

    def _change(self, *, done: Iterable[bytes], then: Iterable[bytes] = ()) -> None:
        with self._connection:
            self._connection.execute("BEGIN IMMEDIATE")
            self._connection.executemany("DELETE FROM erasure WHERE cid = ?", [(cid,) for cid in done])
            for cid in then:
                file_unneeded(self._connection, cid)

    def _begin(self) -> None:
        with self._connection:
            self._connection.execute("BEGIN IMMEDIATE")
            tidy_now(self._connection)
        self._change(done=[PAGES], then=[UNDER_WAY])
        self._next = 0
        self._page_count = self._pragma("page_count")

    def _erase_pages(self, begin: int) -> float | None:
        if begin == 0 and self._pragma("freelist_count"):
            with self._connection:
                self._connection.execute("BEGIN IMMEDIATE")
                release_database_pages(self._connection, _FREE_PAGES)
        # A page in the log would bring its unused bytes back.
        if not self._fold_log("PASSIVE"):
            return self._wait_for_reader()
        count, before = self._pragma("page_count"), self._page_count
        self._page_count = count
        if count < before:
            # Pages moved into the part that this pass has finished.
            self._next = 0
            return _PAUSE_SECONDS
        if begin < self._pages.size:
            self._next = self._pages.erase_unused(begin)
            # Cached pages would bring their unused bytes back too.
            self._connection.execute("PRAGMA shrink_memory")
            return _PAUSE_SECONDS
        self._pages.sync()
        if not self._fold_log("TRUNCATE"):
            return self._wait_for_reader()
        self._next, self._tries = None, 0
        # A backup in progress may predate the erasure.
        self._backup = None
        self._change(done=[UNDER_WAY], then=[BACKUPS])
        return 0

    def _renew_backups(self) -> float | None:
        if self._backup is None:
            self._backup = self._maintenance.back_up(replace_all=True)
        if not self._backup.done():
            return _PAUSE_SECONDS
        made, self._backup = self._backup, None
        try:
            made.result()
        except Exception as error:
            self.problem = f"backups still contain deleted texts, because no new backup can be made: {error}"
            raise
        self.problem = None
        self._change(done=[BACKUPS])
        if (began := self._turn_began) is not None:
            self._rest_until = min(self._rest_until, began + _REST_FACTOR * (self._monotonic() - began))
            self._turn_began = None
        return 0

    def _wait_for_reader(self) -> float | None:
        # Waiting for a backup does not count, since it ends.
        self._tries += not self._maintenance.is_backing_up
        if self._tries < _MAX_TRIES:
            return _READ_SECONDS
        log.event("store.erasure_delayed", LogLevel.WARNING, reason="the database is being read")
        self._put_off = True
        return None

    def _fold_log(self, how: str) -> bool:
        """Checkpoint without waiting for readers, and tell whether it was complete."""
        timeout = self._pragma("busy_timeout")
        self._connection.execute("PRAGMA busy_timeout = 0")
        try:
            busy, frames, folded = self._connection.execute(f"PRAGMA wal_checkpoint({how})").fetchone()
        finally:
            self._connection.execute(f"PRAGMA busy_timeout = {timeout}")
        # The log may be filled again within this turn, and then have another inode.
        self._corruption.note_written()
        return not busy and frames == folded

    def _pragma(self, name: str) -> int:
        return int(self._connection.execute(f"PRAGMA {name}").fetchone()[0])

    def _unneeded(self, cids: Iterable[Cid]) -> list[Cid]:
        in_file = "SELECT 1 FROM block WHERE cid = ? AND place = ?"
        return [c for c in cids if self._connection.execute(in_file, (c, IN_FILE)).fetchone() is None]
