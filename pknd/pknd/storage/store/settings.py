"""The daemon's internal key-value state, separate from `pkn config`."""

from __future__ import annotations

import sqlite3


def get_setting(db: sqlite3.Connection, key: str) -> bytes | None:
    row = db.execute("SELECT value FROM setting WHERE key = ?", (key,)).fetchone()
    return None if row is None else bytes(row[0])


def put_setting(db: sqlite3.Connection, key: str, value: bytes) -> None:
    db.execute("INSERT OR REPLACE INTO setting (key, value) VALUES (?, ?)", (key, value))


def remove_setting(db: sqlite3.Connection, key: str) -> None:
    db.execute("DELETE FROM setting WHERE key = ?", (key,))


def settings_below(db: sqlite3.Connection, prefix: str) -> list[tuple[str, bytes]]:
    """List (suffix, value) of settings whose keys are the prefix plus hexadecimal digits."""
    rows = db.execute("SELECT key, value FROM setting WHERE key >= ? AND key < ?", (prefix, prefix + "g"))
    return [(key.removeprefix(prefix), bytes(value)) for key, value in rows]
