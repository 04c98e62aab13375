"""Tracking of the database corruption that was detected since the store was opened."""

import os
import sqlite3
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from pkn_protocol.control.status import LogLevel
from pknd.base import log
from pknd.storage.store.errors import StoreDamaged, StoreReplaced, translate_error


class CorruptionState:
    """Record of detected database corruption, shared by a store's threads. Any damage stops all writes."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self.damage: StoreDamaged | None = None
        self._wal_path = path.with_name(f"{path.name}-wal")
        self._file_stats = {file: _stat(file) for file in (path, self._wal_path)}
        # A reader must not compare the files with a state that the writer has since replaced.
        self._stats_lock = threading.Lock()

    def translate_error(self, error: BaseException) -> BaseException:
        """Convert a SQLite or OS error to the store's own error type, and remember any damage."""
        if isinstance(self.damage, StoreReplaced) and isinstance(error, sqlite3.Error):
            return self.damage.copy()
        typed_error = translate_error(error, self._path)
        if isinstance(typed_error, StoreDamaged):
            self.report_damage(typed_error)
        return typed_error

    def report_damage(self, damage: StoreDamaged) -> None:
        """Remember and log the damage, unless earlier damage is already known."""
        if self.damage is None:
            self.damage = damage
            log.event("store.damaged", LogLevel.ERROR, error=str(damage), hint=damage.hint)

    def check(self) -> None:
        """Raise StoreDamaged if damage is known."""
        if self.damage is not None:
            raise self.damage.copy()

    @contextmanager
    def guard_write(self, connection: sqlite3.Connection) -> Iterator[None]:
        """Check before and after a write that the database's files were not replaced or deleted.

        SQLite itself would go on writing to a deleted or renamed file. The write is also refused if the
        database is known to be damaged.
        """
        self.check()
        self._update_file_stats(has_written=self._was_checkpointed(connection))
        try:
            yield
        finally:
            self.record_write()

    def record_write(self) -> None:
        """Remember the state of the database's files after a write.

        Raises StoreReplaced if a file was replaced meanwhile.
        """
        self._update_file_stats(has_written=True)

    def _was_checkpointed(self, connection: sqlite3.Connection) -> bool:
        """Tell whether another program has emptied the write-ahead log by a harmless checkpoint."""
        previous_stat = self._file_stats[self._wal_path]
        current_stat = _stat(self._wal_path)
        if previous_stat is None or current_stat is None or not os.path.samestat(previous_stat, current_stat):
            return False
        if current_stat.st_size or not previous_stat.st_size:
            return False
        try:
            _, frames, _ = connection.execute("PRAGMA wal_checkpoint(PASSIVE)").fetchone()
        except sqlite3.Error:  # it misses pages of the log
            return False
        return bool(frames == 0)

    def _update_file_stats(self, *, has_written: bool) -> None:
        with self._stats_lock:
            self._file_stats = self._verify_file_stats(has_written=has_written)

    def _verify_file_stats(self, *, has_written: bool) -> dict[Path, os.stat_result | None]:
        """Return the files' current `stat` results. Raises StoreReplaced if a file was replaced."""
        stats = {path: _stat(path) for path in self._file_stats}
        for path, before in self._file_stats.items():
            if before is not None and not _is_same_file(before, stats[path], has_written=has_written):
                self.report_damage(error := StoreReplaced(path))
                raise error
        return stats

    def check_before_opening(self) -> None:
        """Raise StoreReplaced if a file of the database was replaced. Call this before opening a connection.

        A new connection to the replacement would corrupt the write-ahead log of the existing connections.
        """
        if isinstance(self.damage, StoreReplaced):
            self.check()
        with self._stats_lock:
            self._verify_file_stats(has_written=True)


def _is_same_file(before: os.stat_result, current: os.stat_result | None, *, has_written: bool) -> bool:
    if current is None:
        return False
    if has_written:
        # On FAT a file gets another inode when it is emptied or filled.
        return os.path.samestat(before, current) or bool(before.st_size) != bool(current.st_size)
    # An earlier copy that was written over the file keeps its inode.
    return os.path.samestat(before, current) and current.st_size >= before.st_size


def _stat(path: Path) -> os.stat_result | None:
    try:
        return path.stat()
    except FileNotFoundError:
        return None


def check_integrity(connection: sqlite3.Connection) -> str | None:
    """Run SQLite's `quick_check` on a database, and return the problem that it finds, or None.

    Raises sqlite3.Error if the check cannot start.
    """
    try:
        verdict = str(connection.execute("PRAGMA quick_check(1)").fetchone()[0])
    except sqlite3.DatabaseError as error:
        if getattr(error, "sqlite_errorcode", 0) & 0xFF in (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB):
            return str(error)
        raise
    return None if verdict == "ok" else verdict.strip().splitlines()[-1]
