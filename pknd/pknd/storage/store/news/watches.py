"""Saved searches, which are matched against arrivals (SPEC, On disk; Search, Standing queries)."""

from __future__ import annotations

import json
import sqlite3
from dataclasses import asdict, fields, replace
from typing import Any

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.values import value_class
from pknd.storage.store.engine.erasure import schedule_erasure
from pknd.storage.store.news.arrivals import last_arrival_seq


@value_class
class SavedWatch:
    """A saved search, which is matched against newly arrived items.

    The fields have the names of the columns of the table `watch`. Names in the filters were resolved when the
    search was saved. Times are in ms.
    """

    name: str
    query: str
    """The query as the user typed it."""
    tags: tuple[str, ...] = ()
    author: AuthorId | None = None
    kind: str | None = None
    since: int | None = None
    made: int = 0
    """The time at which the search was saved."""
    after: int = 0
    """The last number in the queue of arrivals when the search was saved. Only later arrivals match."""
    number: int = 0
    audience: str | None = None
    folder: str | None = None
    dated_from: str | None = None
    dated_until: str | None = None
    sections: bool = False
    """Whether the search also covers the sections (restricted parts) of the team in `audience`."""
    only_texts: bool = False


_COLUMN_NAMES = [column.name for column in fields(SavedWatch)]
_COLUMNS = ", ".join(_COLUMN_NAMES)


def saved_watches(db: sqlite3.Connection) -> list[SavedWatch]:
    """List all saved searches, oldest first."""
    return [_watch_from_row(row) for row in db.execute(f"SELECT {_COLUMNS} FROM watch ORDER BY number")]  # noqa: S608


def find_watch(db: sqlite3.Connection, name: str) -> SavedWatch | None:
    row = db.execute(f"SELECT {_COLUMNS} FROM watch WHERE name = ?", (name,)).fetchone()  # noqa: S608
    return None if row is None else _watch_from_row(row)


def save_watch(db: sqlite3.Connection, watch: SavedWatch) -> None:
    """Save a search for future arrivals. Its name must be unused."""
    values = asdict(watch) | {"tags": json.dumps(watch.tags), "after": last_arrival_seq(db), "number": None}
    db.execute(f"INSERT INTO watch ({_COLUMNS}) VALUES (:{', :'.join(_COLUMN_NAMES)})", values)  # noqa: S608


def remove_watch(db: sqlite3.Connection, name: str) -> None:
    """Remove a saved search, and the news entries that existed only because they matched that search."""
    db.execute("DELETE FROM watch WHERE name = ?", (name,))
    # Saved searches are private, so erase this one from SQLite's pages and backups too.
    schedule_erasure(db)
    db.execute(
        "DELETE FROM news WHERE reason IS NULL"
        " AND NOT EXISTS (SELECT 1 FROM watch_match WHERE watch_match.record = news.record)"
    )


def _watch_from_row(row: tuple[Any, ...]) -> SavedWatch:
    watch = SavedWatch(*row)
    return replace(
        watch,
        tags=tuple(json.loads(row[2])),
        sections=bool(watch.sections),
        only_texts=bool(watch.only_texts),
    )
