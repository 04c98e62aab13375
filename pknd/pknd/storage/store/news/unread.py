"""Unseen news, their history, and the time of the last look (SPEC, On disk; Search, News)."""

from __future__ import annotations

import math
import sqlite3
from collections import defaultdict
from collections.abc import Sequence

from pkn_protocol.control.news import (
    ERASED,
    LATE,
    MOVED_IN,
    MOVED_OUT,
    OWN_REVIVED,
    REFILED,
    RESTORED,
    REVIVED,
    TRASHED,
)
from pkn_protocol.reconciliation.sums import MAX_AHEAD_MS
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.search.news import PERSONAL, NewsPiece, Reason
from pkn_protocol.values import value_class
from pknd.storage.store.news.arrivals import IN_JOIN, forget_arrivals, last_arrival
from pknd.storage.store.records.lookup import (
    BY_COLLEAGUE,
    IN_CIRCLE,
    NO_ATTACHMENT,
    Filter,
    StoredRecord,
    filter_clauses,
)
from pknd.storage.store.records.relayed import PASSED_ON_BY_NEAR
from pknd.storage.store.rows import insert_found, parts, select_in
from pknd.storage.store.settings import ENTRIES_COUNTED, NEWS_LOOKED

MAX_NEWS = 10_000
"""Most unseen news kept. The oldest are dropped: watched changes late, and other personal ones last."""
MAX_SEEN_NEWS = 1_000
"""Personal news in the history, and as many others."""
_AT_ONCE = 500
_LATEST_VERSIONS = 20
"""So many versions of an item keep their entries, since a join or a removal can show them again."""
_WATCHED = "watched"
"""The stored reason of a change that the user watches. It is told as a `version` or a `comment`."""
_PERSONAL = "coalesce(reason, '') IN ({})".format(
    ", ".join(f"'{one}'" for one in sorted({*PERSONAL, _WATCHED}))
)
_IS_REMARK = "record.kind IN ('comment', 'rating', 'share')"
_FOR = "coalesce(? = coalesce(record.audience, 'public'), 1)"
"""SQL for records of one audience, or of any if the value is NULL."""
_FEED = "(SELECT min(feed) FROM feed_entry WHERE feed_entry.item = record.item)"
# Published items are news while their author is trusted. Personal news stay while their author or
# relayer is within the horizon. All members of a circle count. Matches are news from any author.
# Outside a circle, a colleague counts for personal news and for items addressed to the user.
_STILL = (
    "CASE WHEN news.reason IN ('version', 'watched') OR record.author IN"  # noqa: S608
    f" (SELECT author FROM person WHERE trust = 'trusted') OR {IN_CIRCLE}"
    " OR (news.reason IN ('comment', 'cutting', 'answer', 'mention', 'question')"
    f" AND (record.author IN (SELECT author FROM near) OR {PASSED_ON_BY_NEAR}))"
    f" OR ({BY_COLLEAGUE} AND (news.reason NOT IN ('published', 'feed') OR record.audience LIKE 'did:%'))"
    f" OR (news.reason = 'feed' AND {_FEED} IS NOT NULL) THEN news.reason END"
)
_IS_NEW_PAGE = (
    "(since IS 0 AND EXISTS (SELECT 1 FROM record AS one WHERE one.id = record.item"
    " AND one.author = record.author))"
)
"""SQL for the entry of a watched new page that is still by its first writer."""
# A later version counts as a change if the first was seen, or is by another author. Remarks never do.
_CHANGED = (
    f"news.event IS NULL AND NOT {_IS_NEW_PAGE} AND (record.head OR {IN_JOIN})"  # noqa: S608
    " AND record.item <> record.id AND NOT EXISTS (SELECT 1 FROM record AS one JOIN news AS too"
    " ON too.record = one.rowid WHERE one.id = record.item AND one.author = record.author)"
)
_OF_TRASH = (TRASHED, RESTORED, REVIVED, OWN_REVIVED)
_OF_MOVES = (MOVED_IN, MOVED_OUT, REFILED)
_HAS_STATE = "EXISTS (SELECT 1 FROM item_state WHERE item_state.item = record.item AND ({}))"
_IS_THERE = _HAS_STATE.format("live OR trashed NOT NULL OR ended NOT NULL")
_IS_ERASED = (
    "EXISTS (SELECT 1 FROM news AS too"  # noqa: S608
    f" WHERE too.about = record.item AND too.event = '{ERASED}' AND too.actor = record.author)"
)
# An event is news while it is true. An erasure stands for the trash that goes with it.
_IS_TRUE = (
    f"CASE news.event WHEN '{LATE}' THEN {_IS_THERE} WHEN '{ERASED}' THEN {_IS_THERE}"
    f" WHEN '{TRASHED}' THEN {_HAS_STATE.format('trashed = record.time')} AND NOT {_IS_ERASED}"
    f" ELSE {_HAS_STATE.format('live')} END"
)
_IS_PLAIN = "(news.reason IS 'published' OR (news.reason IS 'watched' AND news.event IS NULL))"
# This omits news from people no longer trusted, matches of removed questions, and attachments.
_TOLD = (
    f"({_STILL} IS NOT NULL OR record.rowid IN"  # noqa: S608
    " (SELECT record FROM watch_match JOIN watch ON watch.number = watch_match.watch))"
    f" AND (NOT {_IS_PLAIN} OR {_IS_REMARK} OR {NO_ATTACHMENT}"
    " OR record.rowid IN (SELECT record FROM watch_match))"
    # An unread mention stands for the later versions of its text too.
    f" AND NOT ({_IS_PLAIN} AND record.head AND EXISTS"
    " (SELECT 1 FROM news AS too CROSS JOIN record AS one ON one.rowid = too.record"
    " WHERE too.about = record.item AND too.reason = 'mention' AND one.kind <> 'comment'))"
)


@value_class
class FoundNews:
    """An arrival that is news. Without a `reason` it only matches the numbered `watches`.

    `covered` are the rows of versions that it tells of, and that need no entry of their own. `actor` caused
    the `event`. `since` is as in the table.
    """

    seq: int
    rowid: int
    reason: Reason | None
    watches: tuple[int, ...] = ()
    covered: tuple[int, ...] = ()
    event: str | None = None
    actor: AuthorId | None = None
    is_watched: bool = False
    since: int | None = None


@value_class
class Unseen:
    """News with its record's row. In the history, `seen` is when it was read (ms)."""

    piece: NewsPiece
    rowid: int
    seen: int | None = None
    audience: str | None = None
    is_watched: bool = False
    since: int | None = None


def put_news(db: sqlite3.Connection, found: Sequence[FoundNews], *, upto: int) -> None:
    """Store the news found through arrival `upto`, and drop those arrivals."""
    # Since the check, a record may have been retracted, its row reused, or a question removed.
    insert_found(
        db,
        "INSERT OR IGNORE INTO news (seq, record, reason, event, actor, since, about)",
        "SELECT seq, record, column3, column4, column5, column6, item FROM found"
        " JOIN arrival ON (seq, record) = (column1, column2) CROSS JOIN record ON record.rowid = column2",
        [
            (one.seq, one.rowid, _WATCHED if one.is_watched else one.reason, one.event, one.actor, one.since)
            for one in found
        ],
    )
    for one in found:
        if one.event is not None and one.event != LATE:
            sort = next((some for some in (_OF_TRASH, _OF_MOVES) if one.event in some), (one.event,))
            _forget_earlier(db, one.seq, sort)
    insert_found(
        db,
        "INSERT OR IGNORE INTO watch_match (watch, record)",
        "SELECT number, news.record FROM found JOIN watch ON number = column1"
        " JOIN news ON news.record = column2",
        [(number, one.rowid) for one in found for number in one.watches],
    )
    db.executemany(
        "UPDATE news SET reason = NULL, since = NULL WHERE record = ? AND reason IN ('version', 'watched')",
        [(row,) for one in found for row in one.covered],
    )
    _forget_outdated(db, [one.seq for one in found])
    _join_edits(db, [one.seq for one in found if one.since is not None])
    forget_arrivals(db, upto)
    [count] = db.execute("SELECT count(*) FROM news").fetchone()
    if count > MAX_NEWS:
        db.execute(
            "DELETE FROM news WHERE seq IN"  # noqa: S608
            f" (SELECT seq FROM news ORDER BY {_PERSONAL}, reason IS NOT ?, seq LIMIT ?)",
            (_WATCHED, count - MAX_NEWS),
        )
        _forget_matches(db)


def _forget_outdated(db: sqlite3.Connection, new: Sequence[int]) -> None:
    """Drop the entries of long replaced versions, which are never shown, from the items of new entries."""
    rows = select_in(db, "SELECT DISTINCT about FROM news WHERE seq IN", new)
    db.executemany(
        "DELETE FROM news WHERE about = ?1 AND reason IN ('version', 'published') AND event IS NULL"
        " AND EXISTS (SELECT 1 FROM version WHERE version.record = news.record AND NOT is_distinct"
        " AND number <= (SELECT max(number) FROM version WHERE item = ?1) - ?2)"
        " AND NOT EXISTS (SELECT 1 FROM watch_match WHERE watch_match.record = news.record)",
        [(item, _LATEST_VERSIONS) for (item,) in rows],
    )


def _join_edits(db: sqlite3.Connection, new: Sequence[int]) -> None:
    """Let the latest entry of a watched page's current text stand for all its unread edits."""
    items = list(select_in(db, "SELECT DISTINCT about FROM news WHERE seq IN", new))
    db.executemany(
        "UPDATE news SET since = (SELECT min(since) FROM news WHERE about = ?1)"
        " WHERE about = ?1 AND since NOT NULL",
        items,
    )
    db.executemany(
        "DELETE FROM news WHERE about = ?1 AND since NOT NULL AND seq <> (SELECT max(seq) FROM news"  # noqa: S608
        " CROSS JOIN record ON record.rowid = news.record"
        f" WHERE about = ?1 AND since NOT NULL AND (head OR {IN_JOIN}))"
        " AND NOT EXISTS (SELECT 1 FROM watch_match WHERE watch_match.record = news.record)",
        items,
    )


def _forget_earlier(db: sqlite3.Connection, seq: int, events: Sequence[str]) -> None:
    """Let an event replace the unseen ones of its sort about the same item."""
    db.execute(
        f"DELETE FROM news WHERE event IN ({', '.join('?' * len(events))}) AND seq < ?"  # noqa: S608
        " AND about = (SELECT about FROM news WHERE seq = ?)",
        (*events, seq, seq),
    )


def unseen(db: sqlite3.Connection, *, now: int, item: Cid | None = None) -> list[Unseen]:
    """List the news that are visible at `now` (ms), in order of arrival: all, or those about one item."""
    clause, values = _visible(now)
    which, about = _about(item)
    rows = db.execute(
        "SELECT news.seq, record.rowid, coalesce(actor, record.author), record.time, record.item,"  # noqa: S608
        f" CASE WHEN {_IS_REMARK} THEN record.kind ELSE '' END, {_STILL}, {_CHANGED}, {_FEED},"
        " coalesce(event, ''), coalesce(audience, 'public'), news.since"
        " FROM news CROSS JOIN record ON record.rowid = news.record"
        f" WHERE {which} AND {clause} AND {_TOLD} ORDER BY news.seq",
        (*about, *values),
    ).fetchall()
    names: dict[int, list[str]] = defaultdict(list)
    for record, name in db.execute(
        "SELECT record, name FROM news JOIN watch_match USING (record)"  # noqa: S608
        f" JOIN watch ON watch.number = watch_match.watch WHERE {which} ORDER BY name",
        about,
    ):
        names[record].append(name)
    found = []
    for seq, rowid, author, time, cid, remark, reason, changed, feed, event, audience, since in rows:
        why = _told_as(reason, remark)
        if why in (Reason.PUBLISHED, Reason.FEED) and rowid in names:
            why = Reason.MATCH
        watches = tuple(names[rowid])
        piece = NewsPiece(seq, author, time, why, watches, remark, cid, feed or 0, bool(changed), event)
        found.append(Unseen(piece, rowid, None, audience, reason == _WATCHED, since))
    return found


def _told_as(reason: str | None, remark: str) -> Reason:
    if reason == _WATCHED:
        return Reason.COMMENT if remark else Reason.VERSION
    return Reason.MATCH if reason is None else Reason(reason)


def next_change_by_time(db: sqlite3.Connection, *, now: int, item: Cid | None = None) -> float:
    """Find when news next expire, or stop lying in the future. That may be never."""
    which, about = _about(item)
    times = db.execute(
        "SELECT min(iif(expires > ?, expires, NULL)), min(iif(time - ? > ?, time - ?, NULL))"  # noqa: S608
        f" FROM record WHERE rowid IN (SELECT record FROM news WHERE {which} UNION ALL"
        f" SELECT one.rowid FROM (SELECT DISTINCT about FROM news WHERE {which})"
        " CROSS JOIN record AS one ON one.item = about AND one.head)",
        (now, MAX_AHEAD_MS, now, MAX_AHEAD_MS, *about, *about),
    ).fetchone()
    return float(min((one for one in times if one is not None), default=math.inf))


def _about(item: Cid | None) -> tuple[str, tuple[Cid, ...]]:
    return ("1", ()) if item is None else ("about = ?", (item,))


def seen_news(db: sqlite3.Connection, *, now: int, audience: str | None = None) -> list[Unseen]:
    """List the history, the latest first. An entry stays when its record is edited."""
    clause, values = _on_visible_item(now)
    rows = db.execute(
        "SELECT seq, record.rowid, coalesce(actor, author), time, item,"  # noqa: S608
        f" CASE WHEN {_IS_REMARK} THEN kind ELSE '' END, reason,"
        f" item <> id AND NOT {_IS_REMARK} AND event IS NULL AND NOT {_IS_NEW_PAGE},"
        f" coalesce({_FEED}, 0), seen, coalesce(event, ''), since"
        " FROM seen_news CROSS JOIN record ON record.rowid = seen_news.record"
        f" WHERE understood AND iif(event IS NULL, {clause}, {_IS_THERE}) AND {_FOR} ORDER BY seen DESC",
        (*values, audience),
    )
    return [
        Unseen(
            NewsPiece(seq, who, time, _told_as(why, remark), (), remark, item, feed, bool(changed), event),
            row,
            seen,
            None,
            why == _WATCHED,
            since,
        )
        for seq, row, who, time, item, remark, why, changed, feed, seen, event, since in rows
    ]


def was_seen(db: sqlite3.Connection, records: Sequence[StoredRecord]) -> bool:
    """Tell whether one of these records was read, or was here at the last look and is not unread."""

    def is_in(table: str, one: StoredRecord) -> bool:
        return bool(db.execute(f"SELECT 1 FROM {table} WHERE record = ?", (one.rowid,)).fetchone())  # noqa: S608

    return any(
        is_in("seen_news", one) or (one.received <= (last_look(db) or 0) and not is_in("news", one))
        for one in records
    )


def count_unseen(db: sqlite3.Connection, *, now: int) -> int:
    """Count the `unseen` news at `now` (ms)."""
    clause, values = _visible(now)
    [count] = db.execute(
        "SELECT count(*) FROM news JOIN record ON record.rowid = news.record"  # noqa: S608
        f" WHERE {clause} AND {_TOLD} AND (reason IS NOT 'feed' OR seq > ?)",
        (*values, ENTRIES_COUNTED.get(db) or 0),
    ).fetchone()
    return int(count)


def _visible(now: int) -> tuple[str, list[object]]:
    """Build SQL for visible items and remarks on them."""
    items, values = filter_clauses(Filter(now=now))
    about, more = _on_visible_item(now)
    # A mention is told once, so it must outlast its version.
    others = f"({_IS_REMARK} OR news.reason = 'mention' OR {IN_JOIN}) AND record.shown AND {about}"
    told = f"iif(news.event IS NULL, ({items}) OR ({others}), {_IS_TRUE})"
    return f"(+record.time <= ? AND {told})", [now + MAX_AHEAD_MS, *values, *more]


def _on_visible_item(now: int) -> tuple[str, list[object]]:
    about, values = filter_clauses(Filter(now=now, carried=True))
    shown = about.replace("record.", "one.")
    clause = (
        "(record.expires IS NULL OR record.expires > ?) AND record.time <= ?"  # noqa: S608
        " AND record.author NOT IN (SELECT author FROM person WHERE trust = 'blocked')"
        f" AND EXISTS (SELECT 1 FROM record AS one WHERE one.item = record.item AND {shown})"
    )
    return clause, [now, now + MAX_AHEAD_MS, *values]


def has_news(db: sqlite3.Connection, item: Cid, *, now: int) -> bool:
    found = "SELECT 1 FROM news CROSS JOIN record ON news.record = record.rowid WHERE about = ? AND time <= ?"
    return db.execute(found, (item, now + MAX_AHEAD_MS)).fetchone() is not None


def mark_items_seen(db: sqlite3.Connection, items: Sequence[Cid], *, now: int) -> None:
    for part in parts(items, _AT_ONCE):
        _move_to_history(db, f"about IN ({', '.join('?' * len(part))})", part, now)


def _move_to_history(db: sqlite3.Connection, which: str, values: Sequence[object], now: int) -> None:
    chosen = f"FROM news CROSS JOIN record ON record.rowid = news.record WHERE {which} AND +record.time <= ?"
    values = [*values, now + MAX_AHEAD_MS]
    clause, more = _visible(now)
    db.execute(
        "INSERT OR REPLACE INTO seen_news (seq, record, reason, seen, event, actor, since)"
        f" SELECT seq, record.rowid, coalesce(reason, 'published'), ?, event, actor, since {chosen}"
        f" AND {clause} AND {_TOLD}",
        (now, *values, *more),
    )
    db.execute(f"DELETE FROM news WHERE seq IN (SELECT seq {chosen})", values)  # noqa: S608
    db.executemany(
        f"DELETE FROM seen_news WHERE seq IN (SELECT seq FROM seen_news WHERE ({_PERSONAL}) = ?"  # noqa: S608
        " ORDER BY seen DESC, seq DESC LIMIT -1 OFFSET ?)",
        [(True, MAX_SEEN_NEWS), (False, MAX_SEEN_NEWS)],
    )
    _forget_matches(db)


def mark_seen(
    db: sqlite3.Connection,
    *,
    upto: int,
    now: int,
    audience: str | None = None,
    entries: Sequence[Cid] | None = None,
) -> None:
    """Mark news through `upto` as seen, except hidden ones dated in the future.

    If `entries` are given, the other entries of feeds were only counted. They stay unread.
    """
    counted = ENTRIES_COUNTED.get(db) or 0
    if entries is not None and audience in (None, "private"):
        ENTRIES_COUNTED.put(db, counted := max(counted, min(upto, last_arrival(db))))
        mark_items_seen(db, entries, now=now)
        db.execute(
            "DELETE FROM watch_match WHERE record IN"
            " (SELECT record FROM news WHERE reason = 'feed' AND seq <= ?)",
            (counted,),
        )
    which = f"seq <= ? AND (reason IS NOT 'feed' OR seq > ?) AND {_FOR}"
    _move_to_history(db, which, [upto, counted, audience], now)
    if audience is None:
        NEWS_LOOKED.put(db, now)


def last_look(db: sqlite3.Connection) -> int | None:
    """Return when news were last marked seen (ms)."""
    return NEWS_LOOKED.get(db)


def _forget_matches(db: sqlite3.Connection) -> None:
    db.execute("DELETE FROM watch_match WHERE record NOT IN (SELECT record FROM news)")
