"""Empty databases for tests, migrated once: that takes longer than most tests."""

from __future__ import annotations

import sqlite3
import tempfile
from functools import cache
from pathlib import Path

from pknd.storage.store.engine.database import open_database


def new_database(path: Path) -> sqlite3.Connection:
    path.touch(mode=0o600, exist_ok=False)
    path.write_bytes(_migrated())
    return open_database(path, checked_bytes=0)


@cache
def _migrated() -> bytes:
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "pkn.db"
        open_database(path).close()
        return path.read_bytes()
