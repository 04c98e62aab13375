"""A counter of index changes, for invalidating derived results."""

from __future__ import annotations

import sqlite3

from pknd.storage.store.settings import INDEX_CHANGES


def index_change_count(db: sqlite3.Connection) -> int:
    """Return the counter, which starts at 0."""
    return INDEX_CHANGES.get(db) or 0


def record_index_change(db: sqlite3.Connection) -> None:
    """Increment the counter, in the transaction of the change."""
    db.execute(
        "INSERT INTO setting (key, value) VALUES (?, 1) ON CONFLICT (key) DO UPDATE SET value = value + 1",
        (INDEX_CHANGES.key,),
    )
