"""Removal of the paths of uploaded files, which exist only while they are imported."""

from __future__ import annotations

import sqlite3
from pathlib import Path

from pknd.storage.store.sources.source_files import places_below


def forget_uploaded(db: sqlite3.Connection, folder: Path) -> None:
    """Forget the files below a folder. Their items stay, also as those of the last import."""
    db.executemany("DELETE FROM source WHERE path = ?", [(path,) for path in places_below(db, folder)])
    db.execute("UPDATE import_run SET paths = '[]' WHERE instr(paths, ?)", (folder.name,))
