"""Background threads for backups and damage checks."""

from __future__ import annotations

import contextlib
import sqlite3
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from pathlib import Path

from pkn_protocol.control.status import LogLevel
from pkn_system import system
from pknd.base import log
from pknd.storage.store.engine.backups import make_backup
from pknd.storage.store.engine.corruption import CorruptionState, problem_of
from pknd.storage.store.engine.page_file import PageFile
from pknd.storage.store.engine.pages import PageDamaged
from pknd.storage.store.engine.readers import open_checked_reader
from pknd.storage.store.errors import StoreDamaged

_CLOSE_SECONDS = 1.0
_DUTY = 9
"""Ratio of pause to work, which leaves nine tenths of the disk's time to others."""
_MIN_PAUSE_SECONDS = 0.1
_FIRST_SECONDS = 1.0
"""There are no pauses in the first second, which is enough for most homes."""


class Closing(Exception):
    """The store is being closed."""


class Maintenance:
    """Backups, one at a time, and one search for damage after the start."""

    def __init__(
        self, path: Path, pages: PageFile, corruption: CorruptionState, now: Callable[[], int]
    ) -> None:
        self._now = now
        self._path = path
        self._pages = pages
        self._corruption = corruption
        self._one = threading.Lock()
        self._closing = threading.Event()
        self._threads: list[threading.Thread] = []
        self._beginning = threading.Lock()

    def back_up(self, *, replace_all: bool = False) -> Future[Path]:
        """Begin a backup of the database. The result raises what `make_backup` raises."""
        future: Future[Path] = Future()
        # The backup goes on if its caller is cancelled, and then sets its result.
        future.set_running_or_notify_cancel()

        def work() -> None:
            try:
                with self._one:
                    made = self._make(replace_all)
            except BaseException as error:
                future.set_exception(self._corruption.translated(error))
            else:
                future.set_result(made)

        self._begin(work, "pkn-backup")
        return future

    @property
    def is_backing_up(self) -> bool:
        return self._one.locked()

    def look_through(self) -> Future[None]:
        """Start an incremental damage check. The future resolves after its first second.

        Any damage stops all writes.
        """
        first: Future[None] = Future()
        first.set_running_or_notify_cancel()
        self._begin(lambda: self._look(first), "pkn-check")
        return first

    def close(self) -> None:
        """Ask the threads to end, and wait a moment. Unfinished files are deleted at the next start."""
        self._closing.set()
        deadline = time.perf_counter() + _CLOSE_SECONDS
        for thread in self._threads:
            thread.join(max(deadline - time.perf_counter(), 0))

    def _begin(self, work: Callable[[], None], name: str) -> None:
        def run() -> None:
            system.lower_thread_priority()
            work()

        thread = threading.Thread(target=run, name=name, daemon=True)
        # The writer and the loop both begin backups. A thread that `close` misses keeps the database open.
        with self._beginning:
            thread.start()
            self._threads = [*(other for other in self._threads if other.is_alive()), thread]

    def _go_on(self) -> None:
        if self._closing.is_set():
            raise Closing("the store is closed")

    def _make(self, replace_all: bool) -> Path:
        self._go_on()
        self._corruption.check()
        with contextlib.closing(open_checked_reader(self._path, self._corruption)) as connection:
            return make_backup(
                connection,
                self._path.parent,
                now=self._now(),
                replace_all=replace_all,
                go_on=self._go_on,
            )

    def _look(self, first: Future[None]) -> None:
        at, start = 0, time.perf_counter()
        try:
            while at < self._pages.size and self._corruption.damage is None:
                began = time.perf_counter()
                at = self._piece(at)
                pause = 0.0
                if began > start + _FIRST_SECONDS:
                    pause = max((time.perf_counter() - began) * _DUTY, _MIN_PAUSE_SECONDS)
                    if not first.done():
                        first.set_result(None)
                if self._closing.wait(pause):
                    return
        except Closing:
            return
        except (OSError, sqlite3.Error, StoreDamaged) as error:
            log.event("store.check_failed", LogLevel.WARNING, error=str(error))
        finally:
            if not first.done():
                first.set_result(None)

    def _piece(self, begin: int) -> int:
        try:
            return self._pages.check(begin)
        except PageDamaged:
            # The page may have been read while it was written, so SQLite decides.
            self._go_on()
            with contextlib.closing(open_checked_reader(self._path, self._corruption)) as connection:
                problem = problem_of(connection)
            if problem is not None:
                self._corruption.found(StoreDamaged(self._path, problem))
            return self._pages.after(begin)
