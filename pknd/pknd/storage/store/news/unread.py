"""Storage of unseen news, of the history of seen news, and of the time when the user last read the news.

Personal news are those that concern the user, such as mentions and replies. See SPEC, On disk; Search, News.
"""

import math
import sqlite3
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from itertools import batched

from pkn_protocol.control.news import (
    ARRIVED,
    ERASED,
    LATE,
    MISSED_TRASH,
    MOVED_IN,
    MOVED_OUT,
    OWN_REVIVED,
    REFILED,
    RESTORED,
    REVIVED,
    TRASHED,
    NewsReason,
)
from pkn_protocol.reconciliation.sums import MAX_AHEAD_MS
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.referrals import CLOSED
from pkn_protocol.search.news import NewsPiece
from pkn_protocol.values import value_class
from pknd.storage.store.news.arrivals import (
    IS_IN_MERGE_VERSION,
    delete_arrivals,
    last_arrival_seq,
    take_arrival_seq,
)
from pknd.storage.store.news.rules import (
    FEED_NUMBER_SQL,
    IS_PERSONAL_SQL,
    IS_REMARK_SQL,
    VALID_REASON_SQL,
    shown_reason,
)
from pknd.storage.store.records.items.hidden_trash import IS_IN_OTHERS_TRASH
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import ItemFilter, StoredRecord, filter_clauses
from pknd.storage.store.records.visibility import (
    no_attachment_sql,
    no_hidden_lead_sql,
    not_blocked_sql,
)
from pknd.storage.store.rows import insert_from_values, select_in
from pknd.storage.store.settings import ENTRIES_COUNTED, NEWS_SEEN_AT

MAX_NEWS = 10_000
"""Limit on the stored unseen news.

Over the limit, ordinary news are dropped first. Changes to watched pages go next, and the other personal news
(the inbox) go last. Within each group, the oldest are dropped first.
"""
MAX_SEEN_NEWS = 1_000
"""Limit on the history of seen news. It applies once to personal news (the inbox), and once to the rest."""
_ITEMS_PER_BATCH = 500
_MAX_VERSIONS_WITH_NEWS = 20
"""Number of an item's latest versions that keep their news entries although they were replaced.

Such an entry can be shown again, after an automatic merge or the removal of a later
version.
"""
_IS_QUESTION = "(record.kind = 'question' AND event IS NULL)"
_SPEAKER = "iif(event IS NULL, record.speaker, NULL)"
"""SQL for the person whose words a news entry brings, if its author only passed them on or kept them."""
_MATCHES_AUDIENCE_SQL = "coalesce(? = coalesce(record.audience, 'public'), 1)"
"""SQL condition for records of one audience, or of any audience if the parameter is NULL."""
_IS_NEW_PAGE = (
    "(since IS 0 AND EXISTS (SELECT 1 FROM record AS one WHERE one.id = record.item"
    " AND one.author = record.author))"
)
"""SQL condition: the news entry reports a new page that the user watches.

The condition holds only if the entry's version is by the author who created the page.
"""
# A later version counts as a change if the first was seen, or is by another author. Remarks never do.
_IS_CHANGE = (
    f"news.event IS NULL AND NOT {_IS_NEW_PAGE} AND (record.head OR {IS_IN_MERGE_VERSION})"  # noqa: S608
    " AND record.item <> record.id AND NOT EXISTS (SELECT 1 FROM record AS one JOIN news AS too"
    " ON too.record = one.rowid WHERE one.id = record.item AND one.author = record.author)"
)
_TRASH_EVENTS = (TRASHED, RESTORED, REVIVED, OWN_REVIVED, MISSED_TRASH)
_MOVE_EVENTS = (MOVED_IN, MOVED_OUT, REFILED)
_HAS_STATE = "EXISTS (SELECT 1 FROM item_state WHERE item_state.item = record.item AND ({}))"
_ITEM_EXISTS = _HAS_STATE.format(f"live OR ended NOT NULL OR (trashed NOT NULL AND NOT {IS_IN_OTHERS_TRASH})")
_HAS_VERSION = _HAS_STATE.format(
    "(SELECT kind FROM record AS one WHERE one.rowid = item_state.record) <> 'drop'"
)
"""SQL condition: a line can show the item. A former member gets an erasure, but no page "Erased"."""
_IS_COMMENT_ON_MOVED_ITEM = (
    "(record.kind = 'comment'"  # noqa: S608
    " AND EXISTS (SELECT 1 FROM record AS one WHERE one.item = record.item AND one.is_notice AND +one.shown)"
    " AND NOT EXISTS (SELECT 1 FROM record AS one WHERE one.item = record.item AND one.head)"
    f" AND NOT {_HAS_STATE.format(IS_IN_OTHERS_TRASH)})"
)
"""SQL condition: a comment stays with an item that has got more readers, so only the news leads to it."""
_IS_ERASED = (
    "EXISTS (SELECT 1 FROM news AS too"  # noqa: S608
    f" WHERE too.about = record.item AND too.event = '{ERASED}' AND too.actor = record.author)"
)
# An event is news only while it still holds. An erasure also covers the move to the trash that goes with it.
_EVENT_STILL_APPLIES = (
    f"CASE news.event WHEN '{LATE}' THEN {_ITEM_EXISTS}"
    f" WHEN '{ERASED}' THEN {_ITEM_EXISTS} AND {_HAS_VERSION}"
    f" WHEN '{TRASHED}' THEN {_HAS_STATE.format('trashed = record.time')} AND NOT {_IS_ERASED}"
    f" WHEN '{MISSED_TRASH}' THEN {_HAS_STATE.format('trash AND trashed NOT NULL')}"
    f" ELSE {_HAS_STATE.format('live')} END"
)
"""SQL condition: the entry's event still applies. For example, a trashed page is still in the trash."""
_IS_PUBLICATION_OR_EDIT_SQL = (
    "(news.reason IS 'published' OR news.reason IS 'addressed' OR (news.is_watched AND news.event IS NULL))"
)
"""SQL condition: the entry reports an ordinary publication, or a watched change without an event."""
# This omits news from people no longer trusted, matches of removed questions, and attachments.
_SHOULD_REPORT_NEWS_SQL = (
    f"({VALID_REASON_SQL} IS NOT NULL OR record.rowid IN"  # noqa: S608
    " (SELECT record FROM watch_match JOIN watch ON watch.number = watch_match.watch))"
    f" AND (NOT {_IS_PUBLICATION_OR_EDIT_SQL} OR {IS_REMARK_SQL} OR {no_attachment_sql()}"
    " OR record.rowid IN (SELECT record FROM watch_match))"
    # An unread mention stands for the later versions of its text too.
    f" AND NOT ({_IS_PUBLICATION_OR_EDIT_SQL} AND record.head AND EXISTS"
    " (SELECT 1 FROM news AS too CROSS JOIN record AS one ON one.rowid = too.record"
    " WHERE too.about = record.item AND too.reason = 'mention' AND one.kind <> 'comment'))"
    # Nobody waits for the answer to a question that was closed before it arrived.
    f" AND NOT ({_IS_QUESTION} AND EXISTS (SELECT 1 FROM record AS one INDEXED BY record_marked"
    f" WHERE one.item = record.item AND one.author = record.author AND one.mark = '{CLOSED}'"
    " AND one.shown AND one.time < record.received))"
)


@value_class
class FoundNews:
    """An arrival (a newly stored item or comment) that counts as news."""

    seq: int
    rowid: int
    reason: NewsReason | None
    """Why the arrival is news. None means that it only matches the saved searches in `watches`."""
    watches: tuple[int, ...] = ()
    covered_rows: tuple[int, ...] = ()
    """Rowids of other versions that this entry also reports, so that they need no entry of their own."""
    event: str | None = None
    actor: AuthorId | None = None
    """The person who caused the `event`."""
    is_watched: bool = False
    since: int | None = None
    """For a watched page, the number of its last version before the unread edits. 0 means a new page."""


@value_class
class NewsEntry:
    """A piece of news, with the rowid of its record."""

    piece: NewsPiece
    rowid: int
    seen_at: int | None = None
    """For an entry in the history, the time at which the user read it (ms)."""
    audience: str | None = None
    is_watched: bool = False
    since: int | None = None


def put_news(db: sqlite3.Connection, found_news: Sequence[FoundNews], *, last_seq: int) -> None:
    """Store the news found in the arrivals up to `last_seq`, and remove those arrivals from the queue."""
    # Since the check, a record may have been retracted, its row reused, or a question removed.
    insert_from_values(
        db,
        "INSERT OR IGNORE INTO news (seq, record, reason, event, actor, since, is_watched, about)",
        "SELECT seq, record, column3, column4, column5, column6, column7, item FROM found"
        " JOIN arrival ON (seq, record) = (column1, column2) CROSS JOIN record ON record.rowid = column2",
        [
            (news.seq, news.rowid, news.reason, news.event, news.actor, news.since, news.is_watched)
            for news in found_news
        ],
    )
    for news in found_news:
        if news.event is not None and news.event != LATE:
            related_events = next(
                (events for events in (_TRASH_EVENTS, _MOVE_EVENTS) if news.event in events), (news.event,)
            )
            _drop_superseded_events(db, news.seq, related_events)
    insert_from_values(
        db,
        "INSERT OR IGNORE INTO watch_match (watch, record)",
        "SELECT number, news.record FROM found JOIN watch ON number = column1"
        " JOIN news ON news.record = column2",
        [(number, news.rowid) for news in found_news for number in news.watches],
    )
    db.executemany(
        "UPDATE news SET reason = NULL, since = NULL, is_watched = 0 WHERE record = ? AND reason = 'version'",
        [(row,) for news in found_news for row in news.covered_rows],
    )
    _drop_outdated_entries(db, [news.seq for news in found_news])
    _coalesce_edits(db, [news.seq for news in found_news if news.since is not None])
    delete_arrivals(db, last_seq)
    [count] = db.execute("SELECT count(*) FROM news").fetchone()
    if count > MAX_NEWS:
        db.execute(
            "DELETE FROM news WHERE seq IN"  # noqa: S608
            f" (SELECT seq FROM news ORDER BY {IS_PERSONAL_SQL}, NOT is_watched, seq LIMIT ?)",
            (count - MAX_NEWS,),
        )
        _drop_orphaned_matches(db)


def report_text_arrived(db: sqlite3.Connection, version: Cid) -> None:
    """Add the news that a version's text has come. It takes the place of other news of that version."""
    for row, author, item in db.execute(
        "SELECT rowid, author, item FROM record WHERE id = ?", (version,)
    ).fetchall():
        db.execute("DELETE FROM news WHERE record = ?", (row,))
        db.execute(
            "INSERT INTO news (seq, record, reason, event, actor, about) VALUES (?, ?, ?, ?, ?, ?)",
            (take_arrival_seq(db), row, NewsReason.VERSION, ARRIVED, author, item),
        )


def _drop_outdated_entries(db: sqlite3.Connection, new_seqs: Sequence[int]) -> None:
    """Delete the news entries of versions that were replaced long ago, since they are never shown.

    Only the items that have one of the entries `new_seqs` are checked.
    """
    rows = select_in(db, "SELECT DISTINCT about FROM news WHERE seq IN", new_seqs)
    db.executemany(
        "DELETE FROM news WHERE about = ?1 AND reason IN ('version', 'published', 'addressed')"
        " AND event IS NULL AND NOT is_watched"
        " AND EXISTS (SELECT 1 FROM version WHERE version.record = news.record AND NOT is_distinct"
        " AND number <= (SELECT max(number) FROM version WHERE item = ?1) - ?2)"
        " AND NOT EXISTS (SELECT 1 FROM watch_match WHERE watch_match.record = news.record)",
        [(item, _MAX_VERSIONS_WITH_NEWS) for (item,) in rows],
    )


def _coalesce_edits(db: sqlite3.Connection, new_seqs: Sequence[int]) -> None:
    """Merge the news entries for a watched page's unread edits into one entry.

    The entry that stays is the latest one whose version is part of the page's current text.
    """
    items = list(select_in(db, "SELECT DISTINCT about FROM news WHERE seq IN", new_seqs))
    db.executemany(
        "UPDATE news SET since = (SELECT min(since) FROM news WHERE about = ?1)"
        " WHERE about = ?1 AND since NOT NULL",
        items,
    )
    db.executemany(
        "DELETE FROM news WHERE about = ?1 AND since NOT NULL AND seq <> (SELECT max(seq) FROM news"  # noqa: S608
        " CROSS JOIN record ON record.rowid = news.record"
        f" WHERE about = ?1 AND since NOT NULL AND (head OR {IS_IN_MERGE_VERSION}))"
        " AND NOT EXISTS (SELECT 1 FROM watch_match WHERE watch_match.record = news.record)",
        items,
    )


def _drop_superseded_events(db: sqlite3.Connection, seq: int, events: Sequence[str]) -> None:
    """Delete the unseen entries that the news entry `seq` supersedes.

    These are the earlier entries that are about the same item and report one of the `events`.
    """
    db.execute(
        f"DELETE FROM news WHERE event IN ({', '.join('?' * len(events))}) AND seq < ?"  # noqa: S608
        " AND about = (SELECT about FROM news WHERE seq = ?)",
        (*events, seq, seq),
    )


def unseen_news(db: sqlite3.Connection, *, now: int, item: Cid | None = None) -> list[NewsEntry]:
    """List the news that are visible at `now` (ms), in order of arrival: all, or those about one item."""
    clause, values = _visibility_clause(now)
    condition, item_values = _item_clause(item)
    rows = db.execute(
        "SELECT news.seq, record.rowid, coalesce(actor, record.author), record.time, record.item,"  # noqa: S608
        f" CASE WHEN {IS_REMARK_SQL} THEN record.kind ELSE '' END, {VALID_REASON_SQL}, {_IS_CHANGE}, "
        f"{FEED_NUMBER_SQL},"
        f" coalesce(event, ''), coalesce(audience, 'public'), news.since, {_SPEAKER}, {_IS_QUESTION},"
        " is_watched"
        " FROM news CROSS JOIN record ON record.rowid = news.record"
        f" WHERE {condition} AND {clause} AND {_SHOULD_REPORT_NEWS_SQL} ORDER BY news.seq",
        (*item_values, *values),
    ).fetchall()
    watch_names: dict[int, list[str]] = defaultdict(list)
    for record, name in db.execute(
        "SELECT record, name FROM news JOIN watch_match USING (record)"  # noqa: S608
        f" JOIN watch ON watch.number = watch_match.watch WHERE {condition} ORDER BY name",
        item_values,
    ):
        watch_names[record].append(name)
    entries = []
    for seq, rowid, author, time, cid, remark, reason, is_edit, feed, event, *further_columns in rows:
        audience, since, speaker, is_question, is_watched = further_columns
        watches = tuple(watch_names[rowid])
        piece = NewsPiece(
            seq,
            author,
            time,
            shown_reason(reason, has_matches=bool(watches)),
            watches,
            remark,
            cid,
            feed or 0,
            bool(is_edit),
            event,
            speaker,
            is_question=bool(is_question),
        )
        piece = _with_folder(db, piece)
        entries.append(NewsEntry(piece, rowid, None, audience, bool(is_watched), since))
    return entries


def _with_folder(db: sqlite3.Connection, piece: NewsPiece) -> NewsPiece:
    """Give an addressed item its import or its folder, by which a whole folder becomes one line."""
    if piece.reason is not NewsReason.ADDRESSED or piece.remark or piece.item is None:
        return piece
    row = db.execute(
        "SELECT batch FROM item_state WHERE item = ? AND batch NOT NULL", (piece.item,)
    ).fetchone()
    if row:
        return replace(piece, batch=row[0])
    path = state_of(db, piece.item).path or ""
    return replace(piece, folder=path[1:].partition("/")[0])


def next_change_by_time(db: sqlite3.Connection, *, now: int, item: Cid | None = None) -> float:
    """Return the next time (ms) at which the visible news change merely because time passes.

    That happens when a record expires, or when a future-dated record becomes visible. Return infinity if
    there is no such time.
    """
    condition, item_values = _item_clause(item)
    times = db.execute(
        "SELECT min(iif(expires > ?, expires, NULL)), min(iif(time - ? > ?, time - ?, NULL))"  # noqa: S608
        f" FROM record WHERE rowid IN (SELECT record FROM news WHERE {condition} UNION ALL"
        f" SELECT one.rowid FROM (SELECT DISTINCT about FROM news WHERE {condition})"
        " CROSS JOIN record AS one ON one.item = about AND one.head)",
        (now, MAX_AHEAD_MS, now, MAX_AHEAD_MS, *item_values, *item_values),
    ).fetchone()
    return float(min((time for time in times if time is not None), default=math.inf))


def _item_clause(item: Cid | None) -> tuple[str, tuple[Cid, ...]]:
    return ("1", ()) if item is None else ("about = ?", (item,))


def seen_news(db: sqlite3.Connection, *, now: int, audience: str | None = None) -> list[NewsEntry]:
    """List the history of seen news, the latest first. An entry stays when its record is edited."""
    clause, values = _visible_item_clause(now, leads=True)
    rows = db.execute(
        "SELECT seq, record.rowid, coalesce(actor, author), time, item,"  # noqa: S608
        f" CASE WHEN {IS_REMARK_SQL} THEN kind ELSE '' END, reason,"
        f" item <> id AND NOT {IS_REMARK_SQL} AND event IS NULL AND NOT {_IS_NEW_PAGE},"
        f" coalesce({FEED_NUMBER_SQL}, 0), seen, coalesce(event, ''), since,"
        f" {_SPEAKER}, {_IS_QUESTION}, is_watched"
        " FROM seen_news CROSS JOIN record ON record.rowid = seen_news.record"
        f" WHERE understood AND iif(event IS NULL, {clause}, {_ITEM_EXISTS}) AND {_MATCHES_AUDIENCE_SQL} "
        "ORDER BY seen DESC",
        (*values, audience),
    )
    entries = []
    for seq, row, actor, time, item, remark, reason, is_edit, feed, *further_columns in rows:
        seen_at, event, since, speaker, is_question, is_watched = further_columns
        piece = NewsPiece(
            seq,
            actor,
            time,
            NewsReason(reason),
            (),
            remark,
            item,
            feed,
            bool(is_edit),
            event,
            speaker,
            is_question=bool(is_question),
        )
        piece = _with_folder(db, piece)
        entries.append(NewsEntry(piece, row, seen_at, None, bool(is_watched), since))
    return entries


def was_seen(db: sqlite3.Connection, records: Sequence[StoredRecord]) -> bool:
    """Tell whether the user has seen any of the records.

    A record counts as seen if it is in the history of seen news. It also counts as seen if it has no unread
    entry and arrived before the user last marked the news as seen.
    """

    def is_record_in_table(table: str, stored: StoredRecord) -> bool:
        return bool(db.execute(f"SELECT 1 FROM {table} WHERE record = ?", (stored.rowid,)).fetchone())  # noqa: S608

    return any(
        is_record_in_table("seen_news", stored)
        or (stored.received <= (last_seen_time(db) or 0) and not is_record_in_table("news", stored))
        for stored in records
    )


def _visibility_clause(now: int) -> tuple[str, list[object]]:
    """Build the SQL condition, with its parameters, for news about visible items and remarks on them."""
    item_clause, values = filter_clauses(ItemFilter(now=now, leads=True))
    item_clause += f" AND ({no_hidden_lead_sql()} OR record.rowid IN (SELECT record FROM watch_match))"  # noqa: S608
    item_is_visible, visible_item_values = _visible_item_clause(now)
    # A mention is reported only once, so its entry must outlast its version.
    other_news = (
        f"({IS_REMARK_SQL} OR news.reason = 'mention' OR {IS_IN_MERGE_VERSION})"
        f" AND record.shown AND {item_is_visible}"
    )
    is_visible = f"iif(news.event IS NULL, ({item_clause}) OR ({other_news}), {_EVENT_STILL_APPLIES})"
    # A blocked person's pages stay in teams, but are no news.
    is_visible += f" AND {not_blocked_sql()}"
    return f"(+record.time <= ? AND {is_visible})", [now + MAX_AHEAD_MS, *values, *visible_item_values]


def _visible_item_clause(now: int, *, leads: bool = False) -> tuple[str, list[object]]:
    item_clause, values = filter_clauses(ItemFilter(now=now, in_transit=True, leads=leads), "one")
    is_listed = f"EXISTS (SELECT 1 FROM record AS one WHERE one.item = record.item AND {item_clause})"  # noqa: S608
    clause = (
        "(record.expires IS NULL OR record.expires > ?) AND record.time <= ?"
        f" AND {not_blocked_sql()} AND ({is_listed} OR {_IS_COMMENT_ON_MOVED_ITEM})"
    )
    return clause, [now, now + MAX_AHEAD_MS, *values]


def has_news(db: sqlite3.Connection, item: Cid, *, now: int) -> bool:
    query = "SELECT 1 FROM news CROSS JOIN record ON news.record = record.rowid WHERE about = ? AND time <= ?"
    return db.execute(query, (item, now + MAX_AHEAD_MS)).fetchone() is not None


def mark_items_seen(db: sqlite3.Connection, items: Sequence[Cid], *, now: int) -> None:
    for batch in batched(items, _ITEMS_PER_BATCH):
        _move_to_history(db, f"about IN ({', '.join('?' * len(batch))})", batch, now)


def _move_to_history(db: sqlite3.Connection, condition: str, values: Sequence[object], now: int) -> None:
    from_where = (
        f"FROM news CROSS JOIN record ON record.rowid = news.record WHERE {condition} AND +record.time <= ?"
    )
    values = [*values, now + MAX_AHEAD_MS]
    clause, more_values = _visibility_clause(now)
    db.execute(
        "INSERT OR REPLACE INTO seen_news (seq, record, reason, seen, event, actor, since, is_watched)"
        f" SELECT seq, record.rowid, coalesce(reason, 'published'), ?, event, actor, since, is_watched"
        f" {from_where} AND {clause} AND {_SHOULD_REPORT_NEWS_SQL}",
        (now, *values, *more_values),
    )
    db.execute(f"DELETE FROM news WHERE seq IN (SELECT seq {from_where})", values)  # noqa: S608
    if db.execute("SELECT count(*) FROM seen_news").fetchone()[0] > MAX_SEEN_NEWS:
        db.executemany(
            f"DELETE FROM seen_news WHERE seq IN (SELECT seq FROM seen_news WHERE ({IS_PERSONAL_SQL}) = ?"  # noqa: S608
            " ORDER BY seen DESC, seq DESC LIMIT -1 OFFSET ?)",
            [(True, MAX_SEEN_NEWS), (False, MAX_SEEN_NEWS)],
        )
    _drop_orphaned_matches(db)


def mark_seen(
    db: sqlite3.Connection,
    *,
    last_seq: int,
    now: int,
    audience: str | None = None,
    entries: Sequence[Cid] | None = None,
) -> None:
    """Mark the news up to `last_seq` as seen, except those that are hidden because of a future date.

    `entries` lists the feed entries that the user was shown. If `entries` is given, all other feed entries
    stay unread, because the user saw only their number.
    """
    counted_seq = ENTRIES_COUNTED.get(db) or 0
    if entries is not None and audience in (None, "private"):
        ENTRIES_COUNTED.put(db, counted_seq := max(counted_seq, min(last_seq, last_arrival_seq(db))))
        mark_items_seen(db, entries, now=now)
        db.execute(
            "DELETE FROM watch_match WHERE record IN"
            " (SELECT record FROM news WHERE reason = 'feed' AND seq <= ?)",
            (counted_seq,),
        )
    condition = f"seq <= ? AND (reason IS NOT 'feed' OR seq > ?) AND {_MATCHES_AUDIENCE_SQL}"
    _move_to_history(db, condition, [last_seq, counted_seq, audience], now)
    if audience is None:
        NEWS_SEEN_AT.put(db, now)


def last_seen_time(db: sqlite3.Connection) -> int | None:
    """Return when news were last marked seen (ms)."""
    return NEWS_SEEN_AT.get(db)


def _drop_orphaned_matches(db: sqlite3.Connection) -> None:
    db.execute("DELETE FROM watch_match WHERE record NOT IN (SELECT record FROM news)")


def has_unread_news(db: sqlite3.Connection, rowid: int) -> bool:
    return db.execute("SELECT 1 FROM news WHERE record = ?", (rowid,)).fetchone() is not None
