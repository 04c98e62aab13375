"""What this computer remembers of a followed feed's past, beyond its stored entries (SPEC, On disk)."""

import sqlite3
from dataclasses import asdict

from pkn_protocol.chunks import split_bytes
from pkn_protocol.values import value_class
from pknd.storage.store.settings import FEED_FAILING_SINCE, FEED_HISTORY

MARK_BYTES = 8
_MAX_MARKS = 40_000
"""How many marks are kept for one feed. An entry has two, so they last long after the feed has dropped it."""


@value_class
class FeedHistory:
    """The entries that a feed has listed so far, including those that were cut or have expired."""

    packed_marks: bytes = b""
    """Short digests of these entries, the most recently listed last."""
    floor: int = 0
    """The time in ms before which the marks may have gaps, so that an older entry is never new."""

    @property
    def marks(self) -> list[bytes]:
        return split_bytes(self.packed_marks, MARK_BYTES)

    def with_listed(self, listed_marks: list[bytes], *, floor: int) -> FeedHistory:
        """Return the history after a reading that found entries with these marks."""
        listed = dict.fromkeys(listed_marks)
        marks = [*(mark for mark in self.marks if mark not in listed), *listed]
        return FeedHistory(b"".join(marks[-_MAX_MARKS:]), max(self.floor, floor))


def history_of(db: sqlite3.Connection, feed: int) -> FeedHistory | None:
    """Return a feed's history, or None if this computer has not read the feed since it keeps histories."""
    fields = FEED_HISTORY.of(feed).get(db)
    return None if fields is None else FeedHistory(**fields)


def put_history(db: sqlite3.Connection, feed: int, history: FeedHistory) -> None:
    """Store a feed's history, unless the feed was removed meanwhile."""
    is_followed = db.execute("SELECT 1 FROM feed WHERE number = ?", (feed,)).fetchone() is not None
    if is_followed and history != history_of(db, feed):
        FEED_HISTORY.of(feed).put(db, asdict(history))


def forget_history(db: sqlite3.Connection, feed: int) -> None:
    FEED_HISTORY.of(feed).remove(db)
    FEED_FAILING_SINCE.of(feed).remove(db)
