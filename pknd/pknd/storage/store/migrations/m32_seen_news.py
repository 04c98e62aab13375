"""The schema of the inbox's history."""

from __future__ import annotations

from sqlite_utils import Database


def seen_news(db: Database) -> None:
    """Add the table. It begins empty, since earlier programs deleted the news that were seen."""
    db.execute(
        """CREATE TABLE seen_news (
            seq INTEGER PRIMARY KEY,
            record INTEGER NOT NULL UNIQUE REFERENCES record(rowid) ON DELETE CASCADE,
            reason TEXT NOT NULL, seen INTEGER NOT NULL
        )"""
    )
