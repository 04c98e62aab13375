"""What was deleted is to be in no file: the log, free space inside pages, files of blocks, backups.

Secure delete overwrites a deleted row where it lies. That is not enough: the log holds earlier images of the
page, and when SQLite divides or joins pages it leaves copies of rows in the unused part of a page (1 of 1,500
deleted rows was found there). So after a retraction the unused parts of all pages are overwritten, the log is
folded in and cut to nothing, and a new backup takes the place of the others. All of it happens in small
pieces between writes. What is still to be done is a row of table `erasure`, written in the same transaction
as the deletion, so that it is finished after a crash as well.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable
from concurrent.futures import Future
from pathlib import Path

from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.ids import Cid
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.engine.maintenance import Maintenance
from pknd.storage.store.engine.page_file import PageFile
from pknd.storage.store.engine.pages import PageDamaged
from pknd.storage.store.engine.soundness import Soundness
from pknd.storage.store.errors import StoreDamaged
from pknd.storage.store.index.index import tidy_now

IN_FILE = 1
"""The place of a block that has a file (SPEC, On disk)."""
PAGES = b""
"""In place of a CID: unused parts of pages hold what was deleted."""
STRAYS = b"\x00"
"""In place of a CID: beginnings of blocks, and files that no row tells of."""
BACKUPS = b"\x01"
"""In place of a CID: the backups hold what was deleted, and the database does no more."""
UNDER_WAY = b"\x02"
"""In place of a CID: as PAGES, once the overwriting has begun. A retraction that comes meanwhile notes PAGES
again: it gets a round of its own."""
IDLE_SECONDS = 0.5
"""Retractions of others that arrive in a row are erased together, when the writer has nothing to do."""
_PAUSE_SECONDS = 0.02
"""Between two pieces: writes come first."""
_READ_SECONDS = 0.25
"""Until a reader is looked for again whose snapshot keeps the log."""
_MOST_TRIES = 8
_FREE_PAGES = 1024
"""Given back to the system at once."""


def erasure_needed(db: sqlite3.Connection) -> None:
    """Note, in the transaction that deletes something retracted, that its traces are to be erased."""
    db.executemany("INSERT OR IGNORE INTO erasure (cid) VALUES (?)", [(PAGES,), (STRAYS,)])


def file_unneeded(db: sqlite3.Connection, cid: bytes) -> None:
    """Note that the file of a block is to be deleted."""
    db.execute("INSERT OR IGNORE INTO erasure (cid) VALUES (?)", (cid,))


class Eraser:
    """Works in the writer's thread, between transactions."""

    def __init__(
        self,
        connection: sqlite3.Connection,
        path: Path,
        files: BlockFiles,
        pages: PageFile,
        soundness: Soundness,
        maintenance: Maintenance,
    ) -> None:
        self._connection = connection
        self._path = path
        self._files = files
        self._pages = pages
        self._soundness = soundness
        self._maintenance = maintenance
        self._backup: Future[Path] | None = None
        self._next: int | None = None
        self._page_count = 0
        self._tries = 0
        self._put_off = False
        self.problem: str | None = None
        """Why retracted texts may still be in the backups."""

    @property
    def is_due(self) -> bool:
        """Whether there is something that can be done now."""
        return not self._put_off and self._soundness.damage is None and bool(self._noted())

    @property
    def is_done(self) -> bool:
        """Whether no trace is left."""
        return not self._noted()

    def retry(self) -> None:
        """Look again at what could not be done."""
        self._put_off, self._tries = False, 0

    def step(self) -> float | None:
        """Do a piece of what is noted; after how many seconds the next may follow. None: nothing is left, or
        it cannot be done now.

        A failure (no room, somebody else reading the file) is logged, and the work stays noted.
        """
        if not self.is_due:
            return None
        try:
            return self._step(self._noted())
        except PageDamaged as error:
            self._soundness.found(StoreDamaged(self._path, str(error)))
        except (sqlite3.Error, OSError, DomainError) as error:
            told = self._soundness.translated(error)
            log.event("store.erasure_failed", LogLevel.WARNING, error=str(told))
        self._put_off, self._next = True, None
        return None

    def remove_stray_files(self) -> None:
        """Delete files of blocks that no row tells of: their write was refused, or a crash came before it.

        One that somebody is about to refer to is written again then (`put_block`).
        """
        self._files.remove_all(self._unneeded(self._files.held()))

    def _noted(self) -> set[bytes]:
        return {bytes(cid) for (cid,) in self._connection.execute("SELECT cid FROM erasure")}

    def _step(self, noted: set[bytes]) -> float | None:
        files = noted - {PAGES, STRAYS, BACKUPS, UNDER_WAY}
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

    def _change(self, *, done: Iterable[bytes], then: bytes | None = None) -> None:
        with self._connection:
            self._connection.execute("BEGIN IMMEDIATE")
            self._connection.executemany("DELETE FROM erasure WHERE cid = ?", [(cid,) for cid in done])
            if then is not None:
                file_unneeded(self._connection, then)

    def _begin(self) -> None:
        with self._connection:
            self._connection.execute("BEGIN IMMEDIATE")
            tidy_now(self._connection)
        self._change(done=[PAGES], then=UNDER_WAY)
        self._next = 0
        self._page_count = self._pragma("page_count")

    def _erase_pages(self, begin: int) -> float | None:
        if begin == 0 and self._pragma("freelist_count"):
            self._connection.execute(f"PRAGMA incremental_vacuum({_FREE_PAGES})").fetchall()
        # What a page in the log has in its unused part would come back with it.
        if not self._fold_log("PASSIVE"):
            return self._wait_for_reader()
        count, before = self._pragma("page_count"), self._page_count
        self._page_count = count
        if count < before:
            # Pages were moved to the front, where this round has been already.
            self._next = 0
            return _PAUSE_SECONDS
        if begin < self._pages.size:
            self._next = self._pages.erase_unused(begin)
            # And so would what a page has in the writer's own memory.
            self._connection.execute("PRAGMA shrink_memory")
            return _PAUSE_SECONDS
        self._pages.sync()
        if not self._fold_log("TRUNCATE"):
            return self._wait_for_reader()
        self._next, self._tries = None, 0
        # A backup that is being made may have begun before.
        self._backup = None
        self._change(done=[UNDER_WAY], then=BACKUPS)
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
            self.problem = (
                f"backups still contain retracted texts, because no new backup can be made: {error}"
            )
            raise
        self.problem = None
        self._change(done=[BACKUPS])
        return 0

    def _wait_for_reader(self) -> float | None:
        # A backup that is being made has an end.
        self._tries += not self._maintenance.is_backing_up
        if self._tries < _MOST_TRIES:
            return _READ_SECONDS
        log.event("store.erasure_delayed", LogLevel.WARNING, reason="the database is being read")
        self._put_off = True
        return None

    def _fold_log(self, how: str) -> bool:
        """Whether the whole log is in the file now; no reader is waited for."""
        timeout = self._pragma("busy_timeout")
        self._connection.execute("PRAGMA busy_timeout = 0")
        try:
            busy, frames, folded = self._connection.execute(f"PRAGMA wal_checkpoint({how})").fetchone()
        finally:
            self._connection.execute(f"PRAGMA busy_timeout = {timeout}")
        return not busy and frames == folded

    def _pragma(self, name: str) -> int:
        return int(self._connection.execute(f"PRAGMA {name}").fetchone()[0])

    def _unneeded(self, cids: Iterable[Cid]) -> list[Cid]:
        in_file = "SELECT 1 FROM block WHERE cid = ? AND place = ?"
        return [c for c in cids if self._connection.execute(in_file, (c, IN_FILE)).fetchone() is None]
