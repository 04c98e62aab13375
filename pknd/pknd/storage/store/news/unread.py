"""Unseen news, and the time of the last look (SPEC, On disk; Search, News)."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Sequence

from pkn_protocol.reconciliation.sums import MOST_AHEAD_MS
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.search.news import NewsPiece, Reason
from pkn_protocol.values import value_class
from pknd.storage.store.news.arrivals import forget_arrivals
from pknd.storage.store.records.lookup import IN_CIRCLE, Filter, filter_clauses
from pknd.storage.store.records.relayed import PASSED_ON_BY_NEAR
from pknd.storage.store.rows import insert_found
from pknd.storage.store.settings import get_setting, put_setting

MOST_NEWS = 10_000
"""Most unseen news kept. The oldest are dropped."""
_LOOKED = "news-looked"
_IS_REMARK = "record.kind IN ('comment', 'rating', 'share')"
_FOR = "coalesce(? = coalesce(record.audience, 'public'), 1)"
"""SQL for records of one audience, or of any if the value is NULL."""
_FEED = "(SELECT min(feed) FROM feed_entry WHERE feed_entry.item = record.item)"
# Published items are news while their author is trusted. Remarks and cuttings are news while their author or
# relayer is within the horizon. All members of a circle count. Matches are news from any author.
_STILL = (
    "CASE WHEN news.reason = 'version' OR record.author IN"  # noqa: S608
    f" (SELECT author FROM person WHERE trust = 'trusted') OR {IN_CIRCLE}"
    " OR (news.reason IN ('comment', 'cutting')"
    f" AND (record.author IN (SELECT author FROM near) OR {PASSED_ON_BY_NEAR}))"
    f" OR (news.reason = 'feed' AND {_FEED} IS NOT NULL) THEN news.reason END"
)
# A later version counts as a change only if the first was seen. Remarks never do.
_CHANGED = (
    "record.head AND record.item <> record.id"
    " AND NOT EXISTS (SELECT 1 FROM record AS one JOIN news AS too"
    " ON too.record = one.rowid WHERE one.id = record.item)"
)
# This omits news from people no longer trusted, and matches of removed questions.
_TOLD = (
    f"({_STILL} IS NOT NULL OR record.rowid IN"  # noqa: S608
    " (SELECT record FROM watch_match JOIN watch ON watch.number = watch_match.watch))"
)


@value_class
class FoundNews:
    """An arrival that is news. Without a `reason` it only matches the numbered `watches`."""

    seq: int
    rowid: int
    reason: Reason | None
    watches: tuple[int, ...] = ()


@value_class
class Unseen:
    """News with its record's row. `changed` marks a later version of a seen item."""

    piece: NewsPiece
    rowid: int
    changed: bool


def put_news(db: sqlite3.Connection, found: Sequence[FoundNews], *, upto: int) -> None:
    """Store the news found through arrival `upto`, and drop those arrivals."""
    # Since the check, a record may have been retracted, its row reused, or a question removed.
    insert_found(
        db,
        "INSERT OR IGNORE INTO news (seq, record, reason)",
        "SELECT seq, record, column3 FROM found JOIN arrival ON (seq, record) = (column1, column2)",
        [(one.seq, one.rowid, one.reason) for one in found],
    )
    insert_found(
        db,
        "INSERT OR IGNORE INTO watch_match (watch, record)",
        "SELECT number, news.record FROM found JOIN watch ON number = column1"
        " JOIN news ON news.record = column2",
        [(number, one.rowid) for one in found for number in one.watches],
    )
    forget_arrivals(db, upto)
    oldest = db.execute("SELECT seq FROM news ORDER BY seq DESC LIMIT 1 OFFSET ?", (MOST_NEWS,)).fetchone()
    if oldest is not None:
        db.execute("DELETE FROM news WHERE seq <= ?", oldest)
        _forget_matches(db)


def unseen(db: sqlite3.Connection, *, now: int, after: int = 0, audience: str | None = None) -> list[Unseen]:
    """List the news after number `after` that are visible at `now` (ms), in order of arrival."""
    clause, values = _visible(now)
    rows = db.execute(
        "SELECT news.seq, record.rowid, record.author, record.time, record.item,"  # noqa: S608
        f" CASE WHEN {_IS_REMARK} THEN record.kind ELSE '' END, {_STILL}, {_CHANGED}, {_FEED}"
        f" FROM news JOIN record ON record.rowid = news.record WHERE news.seq > ?"
        f" AND {clause} AND {_TOLD} AND {_FOR} ORDER BY news.seq",
        (after, *values, audience),
    ).fetchall()
    names: dict[int, list[str]] = defaultdict(list)
    for record, name in db.execute(
        "SELECT record, name FROM watch_match JOIN watch ON watch.number = watch_match.watch ORDER BY name"
    ):
        names[record].append(name)
    found = []
    for seq, rowid, author, time, item, remark, reason, changed, feed in rows:
        why = Reason.MATCH if reason is None else Reason(reason)
        if why in (Reason.PUBLISHED, Reason.FEED) and rowid in names:
            why = Reason.MATCH
        piece = NewsPiece(seq, AuthorId(author), time, why, tuple(names[rowid]), remark, Cid(item), feed or 0)
        found.append(Unseen(piece, rowid, bool(changed)))
    return found


def count_unseen(db: sqlite3.Connection, *, now: int) -> int:
    """Count the `unseen` news at `now` (ms)."""
    clause, values = _visible(now)
    [count] = db.execute(
        "SELECT count(*) FROM news JOIN record ON record.rowid = news.record"  # noqa: S608
        f" WHERE {clause} AND {_TOLD}",
        values,
    ).fetchone()
    return int(count)


def _visible(now: int) -> tuple[str, list[object]]:
    """Build SQL for visible items and remarks on them."""
    items, values = filter_clauses(Filter(now=now))
    about, more = filter_clauses(Filter(now=now))
    remarks = (
        f"{_IS_REMARK} AND record.shown AND (record.expires IS NULL OR record.expires > ?)"  # noqa: S608
        " AND record.time <= ? AND record.author NOT IN (SELECT author FROM person WHERE trust = 'blocked')"
        " AND EXISTS (SELECT 1 FROM record AS one WHERE one.item = record.item AND "
    )
    shown = about.replace("record.", "one.")
    return f"(({items}) OR ({remarks}{shown})))", [*values, now, now + MOST_AHEAD_MS, *more]


def mark_seen(db: sqlite3.Connection, *, upto: int, now: int, audience: str | None = None) -> None:
    """Mark news through `upto` as seen, except hidden ones dated in the future."""
    db.execute(
        "DELETE FROM news WHERE seq <= ?"  # noqa: S608
        f" AND EXISTS (SELECT 1 FROM record WHERE rowid = news.record AND time <= ? AND {_FOR})",
        (upto, now + MOST_AHEAD_MS, audience),
    )
    _forget_matches(db)
    if audience is None:
        put_setting(db, _LOOKED, str(now).encode("ascii"))


def last_look(db: sqlite3.Connection) -> int | None:
    """Return when news were last marked seen (ms)."""
    value = get_setting(db, _LOOKED)
    return None if value is None else int(value)


def _forget_matches(db: sqlite3.Connection) -> None:
    db.execute("DELETE FROM watch_match WHERE record NOT IN (SELECT record FROM news)")
