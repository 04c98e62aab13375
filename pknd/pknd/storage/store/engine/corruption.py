"""Tracking of database damage found in this run."""

from __future__ import annotations

import os
import sqlite3
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from pkn_protocol.control.status import LogLevel
from pknd.base import log
from pknd.storage.store.errors import StoreDamaged, StoreReplaced, translated


class CorruptionState:
    """Damage state shared by a store's threads. Any finding stops all writes."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self.damage: StoreDamaged | None = None
        self._log = path.with_name(f"{path.name}-wal")
        self._files = {file: _stat(file) for file in (path, self._log)}
        # A reader must not compare the files with a state that the writer has since replaced.
        self._comparing = threading.Lock()

    def translated(self, error: BaseException) -> BaseException:
        """Return the typed error for a failure, and remember damage."""
        if isinstance(self.damage, StoreReplaced) and isinstance(error, sqlite3.Error):
            return self.damage.again()
        told = translated(error, self._path)
        if isinstance(told, StoreDamaged):
            self.found(told)
        return told

    def found(self, damage: StoreDamaged) -> None:
        if self.damage is None:
            self.damage = damage
            log.event("store.damaged", LogLevel.ERROR, error=str(damage), hint=damage.hint)

    def check(self) -> None:
        """Raise StoreDamaged if damage is known."""
        if self.damage is not None:
            raise self.damage.again()

    @contextmanager
    def writing(self, connection: sqlite3.Connection) -> Iterator[None]:
        """Guard a turn of the writer. SQLite itself goes on writing to a file that has lost its name."""
        self.check()
        self._accept_files(has_written=self._was_log_folded(connection))
        try:
            yield
        finally:
            self.note_written()

    def note_written(self) -> None:
        """Accept the files as the writer has left them, unless they were replaced meanwhile."""
        self._accept_files(has_written=True)

    def _was_log_folded(self, connection: sqlite3.Connection) -> bool:
        """Tell whether another program has emptied the log by a checkpoint, which loses nothing."""
        before, now = self._files[self._log], _stat(self._log)
        if before is None or now is None or not os.path.samestat(before, now):
            return False
        if now.st_size or not before.st_size:
            return False
        try:
            _, frames, _ = connection.execute("PRAGMA wal_checkpoint(PASSIVE)").fetchone()
        except sqlite3.Error:  # it misses pages of the log
            return False
        return bool(frames == 0)

    def _accept_files(self, *, has_written: bool) -> None:
        with self._comparing:
            self._files = self._compared_files(has_written=has_written)

    def _compared_files(self, *, has_written: bool) -> dict[Path, os.stat_result | None]:
        """Return the present state of the files. Raises StoreReplaced."""
        files = {path: _stat(path) for path in self._files}
        for path, before in self._files.items():
            if before is not None and not _is_same(before, files[path], has_written=has_written):
                self.found(error := StoreReplaced(path))
                raise error
        return files

    def check_before_opening(self) -> None:
        """Refuse a further connection to a replaced file, since it would spoil the log of the others."""
        if isinstance(self.damage, StoreReplaced):
            self.check()
        with self._comparing:
            self._compared_files(has_written=True)


def _is_same(before: os.stat_result, now: os.stat_result | None, *, has_written: bool) -> bool:
    if now is None:
        return False
    if has_written:
        # On FAT a file gets another inode when it is emptied or filled.
        return os.path.samestat(before, now) or bool(before.st_size) != bool(now.st_size)
    # An earlier copy that was written over the file keeps its inode.
    return os.path.samestat(before, now) and now.st_size >= before.st_size


def _stat(path: Path) -> os.stat_result | None:
    try:
        return path.stat()
    except FileNotFoundError:
        return None


def problem_of(connection: sqlite3.Connection) -> str | None:
    """Check a database's whole structure, and return its problem, if any.

    Raises sqlite3.Error if the check cannot start.
    """
    try:
        found = str(connection.execute("PRAGMA quick_check(1)").fetchone()[0])
    except sqlite3.DatabaseError as error:
        if getattr(error, "sqlite_errorcode", 0) & 0xFF in (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB):
            return str(error)
        raise
    return None if found == "ok" else found.strip().splitlines()[-1]
