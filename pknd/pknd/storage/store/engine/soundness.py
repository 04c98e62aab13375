"""Whether the database is whole, as far as this run has found out."""

from __future__ import annotations

import sqlite3
from pathlib import Path

from pkn_protocol.control.status import LogLevel
from pknd.base import log
from pknd.storage.store.errors import StoreDamaged, translated


class Soundness:
    """What all threads of a store know of damage: one that meets it ends writing for all."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self.damage: StoreDamaged | None = None

    def translated(self, error: BaseException) -> BaseException:
        """The typed error for a failure around the database; damage is remembered."""
        told = translated(error, self._path)
        if isinstance(told, StoreDamaged):
            self.found(told)
        return told

    def found(self, damage: StoreDamaged) -> None:
        if self.damage is None:
            self.damage = damage
            log.event("store.damaged", LogLevel.ERROR, error=str(damage), hint=damage.hint)

    def check(self) -> None:
        """
        Raises:
            StoreDamaged: nothing may be written any more.
        """
        if self.damage is not None:
            raise self.damage.again()


def problem_of(connection: sqlite3.Connection) -> str | None:
    """What is wrong with the structure of a database, by reading all of it; None when it is whole.

    Raises:
        sqlite3.Error: it cannot even be begun.
    """
    try:
        found = str(connection.execute("PRAGMA quick_check(1)").fetchone()[0])
    except sqlite3.DatabaseError as error:
        if getattr(error, "sqlite_errorcode", 0) & 0xFF in (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB):
            return str(error)
        raise
    return None if found == "ok" else found.strip().splitlines()[-1]
