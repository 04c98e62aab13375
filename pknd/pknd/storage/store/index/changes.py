"""A counter of index changes, for invalidating derived results."""

from __future__ import annotations

import sqlite3

_KEY = "index-changes"


def changes(db: sqlite3.Connection) -> int:
    """Return the counter, which starts at 0."""
    row = db.execute("SELECT value FROM setting WHERE key = ?", (_KEY,)).fetchone()
    return 0 if row is None else int(row[0])


def count_change(db: sqlite3.Connection) -> None:
    """Increment the counter, in the transaction of the change."""
    db.execute(
        "INSERT INTO setting (key, value) VALUES (?, 1) ON CONFLICT (key) DO UPDATE SET value = value + 1",
        (_KEY,),
    )
