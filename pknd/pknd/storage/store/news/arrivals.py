"""Queue of arrivals: the new items and comments that are not yet checked for news (SPEC, On disk).

The queue has its own sequence numbers. The records' rowids cannot give the order of arrival, since SQLite
reuses the highest rowid after a deletion.
"""

import sqlite3
from collections.abc import Sequence

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.values import value_class
from pknd.storage.store.records.lookup import StoredRecord, get_by_rowid
from pknd.storage.store.rows import insert_rows

IS_IN_MERGE_VERSION = (
    "EXISTS (SELECT 1 FROM replaced CROSS JOIN record AS later ON later.rowid = replaced.record"
    " WHERE replaced.old = record.id AND later.head AND later.is_join)"
)
"""SQL condition: the version was replaced by a merge version that is still current.

A merge version is written automatically, and only holds the merged text of concurrent
versions. The merge version itself is not news, so the versions that it merged remain news.
"""


def queue_arrivals(db: sqlite3.Connection, rowids: Sequence[int]) -> None:
    """Queue items or comments in order, within the transaction that stores them."""
    insert_rows(db, "INSERT INTO arrival (record)", 1, [(rowid,) for rowid in rowids])


def last_arrival_seq(db: sqlite3.Connection) -> int:
    """Return the highest arrival number ever used, or 0."""
    row = db.execute("SELECT seq FROM sqlite_sequence WHERE name = 'arrival'").fetchone()
    return 0 if row is None else int(row[0])


def take_arrival_seq(db: sqlite3.Connection) -> int:
    """Use up the next arrival number, for news of a record that is not queued."""
    # The queue ignores the unopened records of leads, so the number cannot come from an insertion.
    seq = last_arrival_seq(db) + 1
    if not db.execute("UPDATE sqlite_sequence SET seq = ? WHERE name = 'arrival'", (seq,)).rowcount:
        db.execute("INSERT INTO sqlite_sequence VALUES ('arrival', ?)", (seq,))
    return seq


@value_class
class QueuedArrival:
    """A queued item or comment that is not yet checked for news, with columns of its record."""

    seq: int
    rowid: int
    author: AuthorId
    kind: str
    item: Cid
    time: int
    audience: str | None
    is_later_version: bool
    is_head: bool
    """Whether the version is current. Also true if a current merge version has merged it."""
    is_shown: bool
    is_cutting: bool = False
    """Whether the item is derived from another item, as an excerpt or fork is."""
    has_mentions: bool = False
    is_merge_version: bool = False
    """Whether the version is a merge version, which only holds the merged text of concurrent versions."""
    is_text: bool = False
    """Whether the record is queued a second time, because the index has now read the record's text."""


def arrivals_after(db: sqlite3.Connection, seq: int, *, limit: int) -> list[QueuedArrival]:
    """List the remaining arrivals after `seq`, in order."""
    rows = db.execute(
        "SELECT seq, record, author, kind, item, time, audience, item <> id, head OR "  # noqa: S608
        f"{IS_IN_MERGE_VERSION}, shown,"
        " is_derived, has_mentions, is_join, is_text FROM arrival"
        " JOIN record ON record.rowid = arrival.record WHERE seq > ? ORDER BY seq LIMIT ?",
        (seq, limit),
    )
    return [
        QueuedArrival(number, rowid, AuthorId(author), kind, Cid(item), time, audience, *map(bool, flags))
        for number, rowid, author, kind, item, time, audience, *flags in rows
    ]


def delete_arrivals(db: sqlite3.Connection, last_seq: int) -> None:
    """Delete the checked arrivals, up to and including `last_seq`."""
    db.execute("DELETE FROM arrival WHERE seq <= ?", (last_seq,))


def previous_arrival(db: sqlite3.Connection, arrival: QueuedArrival) -> StoredRecord | None:
    """Return the version of the same item that was stored last before this one."""
    query = "SELECT max(record) FROM version WHERE item = ? AND record < ?"
    [rowid] = db.execute(query, (arrival.item, arrival.rowid)).fetchone()
    return None if rowid is None else get_by_rowid(db, rowid)
