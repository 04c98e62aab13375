"""Texts and comments that the search index has not read yet (`pknd.library.search.reading`)."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable

from pknd.base.threads import from_any_thread


class UnreadFeed:
    """Notifier of commits that leave unread texts. `after_commit` runs in the writer's thread."""

    def __init__(
        self, connection: sqlite3.Connection, has_work: Callable[[sqlite3.Connection], bool]
    ) -> None:
        self._has_work = has_work
        self._connection = connection
        self._tell: Callable[[], None] | None = None

    def watch(self, listener: Callable[[], None]) -> None:
        """Call `listener` in this event loop after each commit that leaves something unread."""
        self._tell = from_any_thread(listener)

    def after_commit(self) -> None:
        if self._tell is not None and self._has_work(self._connection):
            self._tell()


def has_unread(db: sqlite3.Connection) -> bool:
    [unread] = db.execute(
        "SELECT EXISTS (SELECT 1 FROM unread_document) OR EXISTS (SELECT 1 FROM unread_comment)"
    ).fetchone()
    return bool(unread)
