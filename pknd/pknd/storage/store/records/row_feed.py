"""Notification of each commit's changes to period sums, for the kept roots.

Triggers on the writer's connection save a row's old value, which is compared with the new one before the
commit. The listener gets the changes before any other notice of that commit.
"""

from __future__ import annotations

import asyncio
import contextlib
import sqlite3
import time
from collections.abc import Callable
from hashlib import sha256

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.sync.facts import RowChange, RowName
from pkn_protocol.values import value_class

_TRIES = 25
_PAUSE_SECONDS = 0.004
"""A commit's fsync takes a few milliseconds, so a retry soon falls between two."""

_NOTES = (
    "CREATE TEMP TABLE row_before (scope, author, period, count, value, PRIMARY KEY (scope, author, period))",
    # BEFORE INSERT, since OR REPLACE deletes without a trigger. Conditions replace OR IGNORE, which the
    # triggering statement would override.
    """CREATE TEMP TRIGGER row_inserted BEFORE INSERT ON main.period_sum
        WHEN NOT EXISTS (SELECT 1 FROM row_before
                         WHERE (scope, author, period) = (NEW.scope, NEW.author, NEW.period))
        BEGIN
            INSERT INTO row_before
                SELECT NEW.scope, NEW.author, NEW.period, coalesce(max(count), 0), max(value)
                FROM main.period_sum WHERE (scope, author, period) = (NEW.scope, NEW.author, NEW.period);
        END""",
    """CREATE TEMP TRIGGER row_updated BEFORE UPDATE ON main.period_sum
        WHEN NOT EXISTS (SELECT 1 FROM row_before
                         WHERE (scope, author, period) = (OLD.scope, OLD.author, OLD.period))
        BEGIN INSERT INTO row_before VALUES (OLD.scope, OLD.author, OLD.period, OLD.count, OLD.value); END""",
    """CREATE TEMP TRIGGER row_deleted BEFORE DELETE ON main.period_sum
        WHEN NOT EXISTS (SELECT 1 FROM row_before
                         WHERE (scope, author, period) = (OLD.scope, OLD.author, OLD.period))
        BEGIN INSERT INTO row_before VALUES (OLD.scope, OLD.author, OLD.period, OLD.count, OLD.value); END""",
)


@value_class
class RowNews:
    """One commit's changes. `version` counts the commits that changed rows since the store was opened."""

    version: int
    rows: tuple[RowChange, ...]


class RowFeed:
    """Notifier in the writer's thread. Other threads may call `watch` and `version_of`."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._connection = connection
        for statement in _NOTES:
            connection.execute(statement)
        # The last started and finished commits. While they differ, a snapshot's version is uncertain.
        self._begun = 0
        self._done = 0
        self._news: RowNews | None = None
        self._tell: Callable[[RowNews], None] | None = None
        self._at: Callable[[], int] = int

    def watch(self, listener: Callable[[RowNews], None], at: Callable[[], int]) -> None:
        """Call `listener` in this event loop after each commit that changed rows; `at` gives the
        instant (ms) that comparisons name now."""
        loop = asyncio.get_running_loop()

        def tell(news: RowNews) -> None:
            with contextlib.suppress(RuntimeError):  # a closed loop has no listener
                loop.call_soon_threadsafe(listener, news)

        self._at, self._tell = at, tell

    def before_commit(self) -> None:
        """Collect the changes within the transaction. Raises sqlite3.Error."""
        db = self._connection
        touched = db.execute(
            "SELECT b.scope, b.author, b.period, b.count, b.value, coalesce(s.count, 0), s.value"
            " FROM temp.row_before AS b LEFT JOIN main.period_sum AS s"
            " ON (s.scope, s.author, s.period) = (b.scope, b.author, b.period)"
        ).fetchall()
        if touched:
            db.execute("DELETE FROM temp.row_before")
            self._begun += 1
            if self._tell is not None:
                at = self._at()
                self._news = RowNews(self._begun, tuple(_change(db, row, at) for row in touched))

    def after_commit(self) -> None:
        self._done = self._begun
        news, self._news = self._news, None
        if news is not None and self._tell is not None:
            self._tell(news)

    def failed(self) -> None:
        """Discard the changes of a rolled-back transaction."""
        self._begun, self._news = self._done, None

    def version_of(self, db: sqlite3.Connection) -> int | None:
        """Return a snapshot's version, renewing it while that is uncertain. Call this before any read."""
        for _ in range(_TRIES):
            done = self._done
            db.execute("SELECT 1 FROM period_sum LIMIT 1").fetchone()
            if self._begun == done:
                return done
            db.execute("ROLLBACK")
            time.sleep(_PAUSE_SECONDS)
            db.execute("BEGIN")
        return None


def _change(
    db: sqlite3.Connection, row: tuple[bytes, bytes, int, int, bytes | None, int, bytes | None], at: int
) -> RowChange:
    scope, author, period, old_count, old, new_count, new = row
    (uneven,) = db.execute(
        "SELECT EXISTS (SELECT 1 FROM record WHERE wire AND scope = ?1 AND author = ?2 AND period = ?3"
        " AND time > ?4) OR EXISTS (SELECT 1 FROM record WHERE author = ?2 AND expires IS NOT NULL"
        " AND expires <= ?4 AND wire AND scope = ?1 AND period = ?3)",
        (scope, author, period, at),
    ).fetchone()
    return RowChange(
        RowName(scope, AuthorId(author), period),
        None if old is None else (old_count, sha256(old).digest()),
        None if new is None else (new_count, sha256(new).digest()),
        even=not uneven,
    )
