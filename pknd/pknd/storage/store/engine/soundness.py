"""Tracking of database damage found in this run."""

from __future__ import annotations

import sqlite3
from pathlib import Path

from pkn_protocol.control.status import LogLevel
from pknd.base import log
from pknd.storage.store.errors import StoreDamaged, translated


class Soundness:
    """Damage state shared by a store's threads. Any finding stops all writes."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self.damage: StoreDamaged | None = None

    def translated(self, error: BaseException) -> BaseException:
        """Return the typed error for a failure, and remember damage."""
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
