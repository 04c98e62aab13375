"""Saved questions, matched against arrivals (SPEC, On disk; Search, Standing queries)."""

from __future__ import annotations

import json
import sqlite3

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.values import value_class
from pknd.storage.store.engine.erasure import erasure_needed
from pknd.storage.store.news.arrivals import last_arrival


@value_class
class SavedWatch:
    """A saved question for arrivals later than `after`.

    `query` is as typed. The filter fields were resolved when it was saved. Times are in ms.
    """

    name: str
    query: str
    tags: tuple[str, ...] = ()
    author: AuthorId | None = None
    kind: str | None = None
    since: int | None = None
    made: int = 0
    after: int = 0
    number: int = 0


_COLUMNS = "name, query, tags, author, kind, since, made, after, number"


def saved_watches(db: sqlite3.Connection) -> list[SavedWatch]:
    """List all saved questions, oldest first."""
    return [_watch(row) for row in db.execute(f"SELECT {_COLUMNS} FROM watch ORDER BY number")]  # noqa: S608


def find_watch(db: sqlite3.Connection, name: str) -> SavedWatch | None:
    row = db.execute(f"SELECT {_COLUMNS} FROM watch WHERE name = ?", (name,)).fetchone()  # noqa: S608
    return None if row is None else _watch(row)


def save_watch(db: sqlite3.Connection, watch: SavedWatch) -> None:
    """Save a question for future arrivals, under an unused name."""
    db.execute(
        "INSERT INTO watch (name, query, tags, author, kind, since, made, after)"
        " VALUES (?, ?, ?, ?, ?, ?, ?, ?)",
        (
            watch.name,
            watch.query,
            json.dumps(watch.tags),
            watch.author,
            watch.kind,
            watch.since,
            watch.made,
            last_arrival(db),
        ),
    )


def remove_watch(db: sqlite3.Connection, name: str) -> None:
    """Remove a question and the news that only it caused."""
    db.execute("DELETE FROM watch WHERE name = ?", (name,))
    # Questions are private, so erase this one from SQLite's pages and backups too.
    erasure_needed(db)
    db.execute(
        "DELETE FROM news WHERE reason IS NULL"
        " AND NOT EXISTS (SELECT 1 FROM watch_match WHERE watch_match.record = news.record)"
    )


def _watch(row: tuple[str, str, str, bytes | None, str | None, int | None, int, int, int]) -> SavedWatch:
    name, query, tags, author, kind, since, made, after, number = row
    who = None if author is None else AuthorId(author)
    return SavedWatch(name, query, tuple(json.loads(tags)), who, kind, since, made, after, number)
