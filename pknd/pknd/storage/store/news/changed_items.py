"""Log of the items whose news may have changed. Triggers write it, and keep its latest rows."""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.ids import Cid


def last_change_seq(db: sqlite3.Connection) -> int:
    return int(db.execute("SELECT coalesce(max(seq), 0) FROM news_change").fetchone()[0])


def changed_since(db: sqlite3.Connection, seq: int) -> set[Cid] | None:
    """Return the items that changed after a number from `last_change_seq`, or None if any item may have."""
    rows = db.execute("SELECT seq, item FROM news_change WHERE seq > ? ORDER BY seq", (seq,)).fetchall()
    items = {item for _, item in rows}
    return None if None in items or (rows and rows[0][0] != seq + 1) else items
