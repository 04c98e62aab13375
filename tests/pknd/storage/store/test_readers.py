"""Readers give back their memory without disturbing a read."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from pknd.storage.store.engine.corruption import CorruptionState
from pknd.storage.store.engine.readers import ReaderPool


def test_only_idle_connections_are_closed(tmp_path: Path) -> None:
    path = tmp_path / "pkn.db"
    with closing(ReaderPool(path, CorruptionState(path))) as readers:

        def read(db: sqlite3.Connection) -> sqlite3.Connection:
            readers.release_memory()
            assert db.execute("SELECT 1").fetchone() == (1,)
            return db

        first = readers.read_blocking(read)
        readers.release_memory()
        with pytest.raises(sqlite3.ProgrammingError, match="closed"):
            first.execute("SELECT 1")
        assert readers.read_blocking(read) is not first
