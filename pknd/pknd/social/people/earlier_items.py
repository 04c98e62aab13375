"""Items that a person published before the user trusted them."""

from __future__ import annotations

import sqlite3

from pkn_protocol.records.ids import AuthorId
from pknd.storage.store.news.arrivals import note_arrivals
from pknd.storage.store.records.lookup import Filter, listed

TOLD_AT_FIRST = 5
"""Items; `pkn news` prints a line for each of so many by one person."""


def trust_ended(db: sqlite3.Connection, author: AuthorId) -> int:
    """Return when the user stopped trusting a person (ms); 0 if that is unknown or never happened."""
    row = db.execute("SELECT since FROM person WHERE author = ? AND trust = 'none'", (author,)).fetchone()
    return 0 if row is None else int(row[0])


def tell_newest(db: sqlite3.Connection, author: AuthorId, *, after: int, now: int) -> None:
    """Make the newest items of a person news, as if they had just arrived; times in ms.

    Items from before `after` were news already, while the person was trusted.
    """
    found = listed(db, Filter(author=author, since=after or None, now=now), limit=TOLD_AT_FIRST)
    note_arrivals(db, [held.rowid for held in reversed(found)])
