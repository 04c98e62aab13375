"""Reading of the database. Each read borrows a connection, and sees one snapshot."""

import asyncio
import sqlite3
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from functools import partial
from pathlib import Path

from pknd.storage.store.engine.connections import configure_for_queries
from pknd.storage.store.engine.corruption import CorruptionState
from pknd.storage.store.errors import StoreReplaced

READER_THREADS = 2
MAX_WAITING_READS = 256
"""Maximum number of queued reads. Further callers wait."""
MAX_IDLE_CONNECTIONS = 4
"""Number of connections that stay open between reads. Each takes two descriptors and a cache."""
_RETURN_TIMEOUT_SECONDS = 2.0
"""Longest wait for another read's connection, if no new one can be opened."""
BUSY_TIMEOUT_MS = 10_000
_READER_CACHE_KIB = 4 * 1024


def open_reader(path: Path) -> sqlite3.Connection:
    """Open a read-only connection. Only one thread at a time may use it."""
    connection = sqlite3.connect(path, isolation_level=None, check_same_thread=False)
    try:
        connection.execute(f"PRAGMA busy_timeout = {BUSY_TIMEOUT_MS}")
        connection.execute(f"PRAGMA cache_size = -{_READER_CACHE_KIB}")
        connection.execute("PRAGMA temp_store = MEMORY")
        connection.execute("PRAGMA query_only = ON")
        configure_for_queries(connection)
    except sqlite3.Error:  # a damaged schema
        connection.close()
        raise
    return connection


def open_checked_reader(path: Path, corruption: CorruptionState) -> sqlite3.Connection:
    """Open a read-only connection to a database that this process also has open for writing.

    Raises StoreReplaced if another program has replaced one of the database's files.
    """
    corruption.check_before_opening()
    return open_reader(path)


class ReaderPool:
    """Threads that read the database, and connections that any thread may borrow.

    A read that finds no idle connection opens one instead of waiting, since another read may hang for ever
    on a network drive. So there is one connection for each running read, and a few idle ones.
    """

    def __init__(self, path: Path, corruption: CorruptionState) -> None:
        self._path = path
        self._corruption = corruption
        self._executor = ThreadPoolExecutor(READER_THREADS, "pkn-read")
        self._queue_slots = asyncio.Semaphore(MAX_WAITING_READS)
        self._local = threading.local()
        self._idle_connections: list[sqlite3.Connection] = []
        self._state_changed = threading.Condition()
        self._closed = False
        self._active_reads = 0

    async def read[T](self, work: Callable[[sqlite3.Connection], T]) -> T:
        async with self._queue_slots:
            # The work sees its request's variables, such as the user's time zone.
            run = partial(copy_context().run, self._run, work)
            return await asyncio.get_running_loop().run_in_executor(self._executor, run)

    def read_blocking[T](self, work: Callable[[sqlite3.Connection], T]) -> T:
        """Run `work` in the calling thread, which must not be the thread of the event loop."""
        return self._run(work)

    def release_memory(self) -> None:
        """Close the idle connections to free their caches. Later reads open new ones."""
        with self._state_changed:
            while self._idle_connections:
                self._idle_connections.pop().close()

    def close(self) -> None:
        """Block until accepted reads finish, then close the connections."""
        self._executor.shutdown()
        with self._state_changed:
            self._closed = True
            self._state_changed.wait_for(lambda: self._active_reads == 0)
        self.release_memory()

    def _run[T](self, work: Callable[[sqlite3.Connection], T]) -> T:
        with self._state_changed:
            if self._closed:
                raise RuntimeError("the store is closed")
            self._active_reads += 1
        try:
            return self._run_in_snapshot(work)
        except (sqlite3.Error, OSError) as error:
            if getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_READONLY:
                raise  # the work tried to write, which is a bug and not damage
            raise self._corruption.translate_error(error) from error
        finally:
            with self._state_changed:
                self._active_reads -= 1
                self._state_changed.notify_all()

    def _run_in_snapshot[T](self, work: Callable[[sqlite3.Connection], T]) -> T:
        connection: sqlite3.Connection | None = getattr(self._local, "connection", None)
        if connection is not None:
            # A read within a read has the same snapshot.
            return work(connection)
        connection = self._borrow_connection()
        self._local.connection = connection
        try:
            connection.execute("BEGIN")
            return work(connection)
        finally:
            self._local.connection = None
            self._return_connection(connection)

    def _borrow_connection(self) -> sqlite3.Connection:
        with self._state_changed:
            if self._idle_connections:
                # The last one has the warmest cache.
                return self._idle_connections.pop()
        try:
            return open_checked_reader(self._path, self._corruption)
        except sqlite3.Error, StoreReplaced:
            # Open connections still read when descriptors have run out, or the file was replaced.
            with self._state_changed:
                self._state_changed.wait_for(
                    lambda: self._idle_connections or self._active_reads == 1, _RETURN_TIMEOUT_SECONDS
                )
                if self._idle_connections:
                    return self._idle_connections.pop()
            raise

    def _return_connection(self, connection: sqlite3.Connection) -> None:
        try:
            connection.rollback()
        except sqlite3.Error:
            connection.close()
            raise
        with self._state_changed:
            self._idle_connections.append(connection)
            if len(self._idle_connections) > MAX_IDLE_CONNECTIONS:
                self._idle_connections.pop(0).close()
