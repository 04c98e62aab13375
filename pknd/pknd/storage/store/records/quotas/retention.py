"""Accounting and eviction of the data stored for other people (SPEC, On disk, Room)."""

import sqlite3
from collections.abc import Callable, Collection, Mapping

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.trust.quotas import Quota, QuotaEntry
from pkn_protocol.trust.quotas import floor_of as lowest_that_fits
from pkn_protocol.values import value_class
from pknd.storage.store.contents.blocks import MAX_IN_ROW_BYTES
from pknd.storage.store.records.deleting.removal import drop_payload
from pknd.storage.store.records.lookup import PENDING
from pknd.storage.store.records.quotas.floors import Floor, raise_author_floor
from pknd.storage.store.records.sync.sums import quota_usage_of

BEYOND_HORIZON = 4
"""The trust distance that is assigned to strangers. People within the horizon have 1 to 3."""


@value_class
class DiskUsage:
    """Bytes on disk for the user's records and blocks, and for the rest."""

    own: int
    others: int


@value_class
class Stranger:
    """An author beyond the user's trust horizon, as a candidate for eviction."""

    author: AuthorId
    last_seen: int
    """The time of the last record from the author or contact with the author, in ms since 1970."""
    bytes: int
    """The size of the data that is stored for the author."""
    is_involved: bool
    """Whether the stranger has had to do with the user or with known people.

    That is so if the stranger has sealed a record for the user. It is also so if a known person has written
    on, or linked to, one of the stranger's items.
    """


def disk_usage(db: sqlite3.Connection, me: AuthorId) -> DiskUsage:
    own_bytes = bytes_of_author(db, me)
    return DiskUsage(own_bytes, max(0, _disk_bytes(db) - own_bytes))


def old_file_bytes(db: sqlite3.Connection, me: AuthorId) -> int:
    """Sum the sizes of the contents that only earlier versions of the user's files have."""
    [old_bytes] = db.execute(
        "SELECT coalesce(sum(size), 0) FROM (SELECT DISTINCT old.cid, old.size FROM record"
        " CROSS JOIN payload AS old ON old.record = record.rowid"
        " WHERE kind = 'file' AND author = ? AND NOT head AND complete AND NOT EXISTS (SELECT 1 FROM payload"
        " CROSS JOIN record ON record.rowid = payload.record WHERE payload.cid = old.cid AND head)"
        " AND NOT EXISTS (SELECT 1 FROM block_use CROSS JOIN block USING (cid)"
        " WHERE block_use.record = old.record AND own_file NOT NULL))",
        (me,),
    ).fetchone()
    return int(old_bytes)


def index_bytes(db: sqlite3.Connection) -> int:
    """Measure the disk space that the home uses beyond its records and blocks."""
    [content_bytes] = db.execute("SELECT coalesce(sum(bytes), 0) FROM author_total").fetchone()
    return max(0, _disk_bytes(db) - int(content_bytes))


def _disk_bytes(db: sqlite3.Connection) -> int:
    return database_bytes(db) + block_file_bytes(db)


def block_file_bytes(db: sqlite3.Connection) -> int:
    """Sum the sizes of the blocks that are files beside the database."""
    [file_bytes] = db.execute("SELECT coalesce(sum(size), 0) FROM block WHERE place = 1").fetchone()
    return int(file_bytes)


def database_bytes(db: sqlite3.Connection) -> int:
    """Count the bytes of the SQLite pages that are in use."""
    pages, free_pages, page_size = (
        db.execute(f"PRAGMA {name}").fetchone()[0] for name in ("page_count", "freelist_count", "page_size")
    )
    return int((pages - free_pages) * page_size)


def bytes_of_author(db: sqlite3.Connection, author: AuthorId) -> int:
    """Sum the sizes of an author's records and stored blocks."""
    row = db.execute("SELECT bytes FROM author_total WHERE author = ?", (author,)).fetchone()
    return 0 if row is None else int(row[0])


def strangers_to_evict(
    db: sqlite3.Connection,
    known: Collection[AuthorId],
    mark_bytes: Mapping[AuthorId, int],
    *,
    excluded: Collection[AuthorId] = (),
) -> list[Stranger]:
    """List the strangers who use disk space, in the order in which their data should be evicted.

    `mark_bytes` has further bytes to count for each author, such as those of tombstones. The authors in
    `known` and `excluded` are left out.

    A relayed remark counts for the person who relays it, not for its author.
    """
    query = (
        "SELECT author, max(received), sum(length(block)),"
        " coalesce((SELECT max(last_seen) FROM peer WHERE peer.author = record.author), 0)"
        " FROM record WHERE wire AND author = ? GROUP BY author"
    )
    spared = {*known, *excluded}
    others = [author for (author,) in db.execute("SELECT author FROM author_total") if author not in spared]
    rows = (row for author in others for row in db.execute(query, (author,)))
    activity = {author: (max(received, last_contact), size) for author, received, size, last_contact in rows}
    last_confirmed = dict(
        db.execute("SELECT author, max(confirmed) FROM supplied WHERE opened GROUP BY author")
    )
    candidates = [
        Stranger(
            author,
            max(last_seen, last_confirmed.get(author, 0)),
            size + mark_bytes.get(author, 0),
            _is_involved(db, author, known),
        )
        for author, (last_seen, size) in (dict.fromkeys(mark_bytes, (0, 0)) | activity).items()
        if author not in spared
    ]
    return sorted(
        candidates, key=lambda stranger: (stranger.is_involved, stranger.last_seen, stranger.author)
    )


def _is_involved(db: sqlite3.Connection, author: AuthorId, known: Collection[AuthorId]) -> bool:
    if db.execute("SELECT 1 FROM record WHERE author = ? AND NOT wire LIMIT 1", (author,)).fetchone():
        return True
    if db.execute(
        "SELECT 1 FROM ongoing_result CROSS JOIN supplied USING (item) WHERE author = ?", (author,)
    ).fetchone():
        return True
    rows = db.execute(
        "WITH theirs AS (SELECT item FROM record WHERE author = ?)"
        " SELECT author FROM record WHERE item IN theirs"
        " UNION SELECT author FROM link JOIN record ON record.rowid = link.record"
        " WHERE target IN (SELECT item FROM theirs UNION SELECT substr(item, 5, 8) FROM theirs)",
        (author,),
    ).fetchall()
    return any(other in known for (other,) in rows)


def drop_payloads(
    db: sqlite3.Connection, me: AuthorId, distances: Mapping[AuthorId, int], *, surplus: int, limit: int
) -> int:
    """Delete the contents of other people's items, and return the bytes freed.

    The authors at the greatest trust distance lose their contents first. At each distance files go before
    texts, and older items before newer ones. Short pending texts go last, since they may be the only copies.

    Stop once `surplus` bytes are free or `limit` items are done. The contents can be fetched again.
    """
    rows = db.execute(
        "SELECT payload.record, record.author, record.kind <> 'file', record.received,"
        " record.kind = ? AND size <= ? FROM payload"
        " JOIN record ON record.rowid = payload.record WHERE record.author <> ?"
        " AND EXISTS (SELECT 1 FROM block_use WHERE block_use.record = payload.record)",
        (PENDING, MAX_IN_ROW_BYTES, me),
    ).fetchall()
    rows.sort(key=lambda row: (row[4], -distances.get(AuthorId(row[1]), BEYOND_HORIZON), *row[2:4], row[0]))
    freed_bytes = 0
    for rowid, *_ in rows[:limit]:
        if freed_bytes >= surplus:
            break
        freed_bytes += drop_payload(db, rowid)
    return freed_bytes


def delete_older_half(db: sqlite3.Connection, author: AuthorId) -> int:
    """Delete the older half of an author's records, measured in bytes. Return the number deleted."""
    return trim_to_quota(db, author, Quota(quota_usage_of(db, author).bytes // 2))


def trim_to_quota(db: sqlite3.Connection, author: AuthorId, quota: Quota) -> int:
    """Keep only the newest of an author's records that fit into a quota. Return the number deleted."""
    rows = db.execute(
        "SELECT time, id, length(block) FROM record WHERE author = ? AND wire AND period <> 0"
        " AND coalesce(inner, rowid) NOT IN (SELECT record FROM withheld_record) ORDER BY time DESC, id DESC",
        (author,),
    ).fetchall()
    entries = [QuotaEntry(time, Cid(cid), size) for time, cid, size in rows]
    floor = lowest_that_fits(entries, quota)
    return 0 if floor is None else raise_author_floor(db, author, Floor(*floor)).records


def lift_floors(
    db: sqlite3.Connection,
    quota_of: Callable[[AuthorId], Quota | None],
    *,
    excluded: Collection[AuthorId] = (),
) -> bool:
    """Remove the floors of authors who use less than half their quota. Return whether any was removed.

    A floor is the point below which an author's older records are not kept. An author's quota may have grown
    because the author has gained trust.
    """
    authors_to_lift = []
    for (author,) in db.execute("SELECT author FROM floor").fetchall():
        if author in excluded:
            continue
        quota = quota_of(AuthorId(author))
        usage = quota_usage_of(db, AuthorId(author))
        if quota is None or (
            2 * usage.bytes < quota.bytes and (quota.records is None or 2 * usage.records < quota.records)
        ):
            authors_to_lift.append((author,))
    db.executemany("DELETE FROM floor WHERE author = ?", authors_to_lift)
    return bool(authors_to_lift)
