"""The answers that the store takes from running totals, held against a count of all rows."""

import json
import sqlite3
from collections import Counter
from collections.abc import Iterator
from typing import Any

from pkn_protocol.records.ids import AuthorId
from pknd.storage.store.records import visibility as sql
from pknd.storage.store.records.folders.trees import TreeReader
from pknd.storage.store.records.item_facts import TAGGINGS
from pknd.storage.store.records.items.places import count_in_circle, count_notes_by_author
from pknd.storage.store.records.lookup import ItemFilter, filter_clauses, list_items
from pknd.storage.store.records.sync.deliveries import DeliveryStage, count_undelivered, local_contents
from pknd.storage.store.records.sync.marks import last_serial
from pknd.storage.store.records.sync.only_here import ComparedSerials, count_items_only_here
from pknd.storage.store.records.tags import tag_counts, tag_counts_by_author
from pknd.storage.store.settings import OWNER_SQL

_Answer = tuple[str, object, object]
"""A name, the store's answer, and the counted one."""
_ALL = 10**9
_STATES = "item_state CROSS JOIN record ON record.rowid = item_state.record"
_IS_BLANK = (
    "name IS 'README.md' AND ifnull(folder, '/') <> '/'"
    " AND EXISTS (SELECT 1 FROM payload WHERE payload.record = item_state.record AND size <= 1)"
)


def wrong_totals(db: sqlite3.Connection, now: int) -> dict[str, tuple[object, object]]:
    """Map the name of each wrong answer to that answer and the right one."""
    return {name: (kept, counted) for name, kept, counted in _answers(db, now) if kept != counted}


def _answers(db: sqlite3.Connection, now: int) -> Iterator[_Answer]:
    def rows(query: str, *values: object) -> list[tuple[Any, ...]]:
        return sorted(db.execute(query, values), key=repr)

    yield (
        "authors",
        rows("SELECT author, records, items FROM author_total"),
        rows("SELECT author, count(*), sum(head AND shown) FROM record GROUP BY author"),
    )
    yield (
        "states",
        rows("SELECT item, head_author, head_time, head_received, head_is_file, is_blank FROM item_state"),
        rows(f"SELECT record.item, author, time, received, kind = 'file', {_IS_BLANK} FROM {_STATES}"),
    )
    yield (
        "batches",
        rows("SELECT batch, sum(items) FROM item_total WHERE batch <> x'' GROUP BY batch"),
        rows("SELECT batch, count(*) FROM item_state WHERE batch NOT NULL GROUP BY batch"),
    )
    yield (
        "languages",
        rows("SELECT author, lang, documents, length FROM public_document_total"),
        rows(
            "SELECT author, lang, count(*), sum(length) FROM document JOIN record ON record.rowid = doc"
            " WHERE public GROUP BY 1, 2"
        ),
    )
    notes = rows(
        "SELECT ifnull(owner, x''), count(*) FROM item_state WHERE live AND NOT attached"
        " AND ifnull(owner, x'') NOT IN (SELECT author FROM person WHERE trust = 'blocked') GROUP BY 1"
    )
    yield "notes by author", count_notes_by_author(db), dict(notes)
    for (circle,) in rows("SELECT DISTINCT circle FROM item_state WHERE circle NOT NULL"):
        [counted] = rows(
            f"SELECT total(NOT attached), total(NOT (attached OR kind = 'file' OR {_IS_BLANK})),"
            f" total(kind = 'file') FROM {_STATES} WHERE live AND circle = ?",
            circle,
        )
        yield f"items of {circle}", count_in_circle(db, circle), counted
        local_rows = db.execute(
            "SELECT record FROM undelivered JOIN record ON record.rowid = record"
            " WHERE audience = ? AND stage = ? AND (head OR kind = 'comment') ORDER BY 1 DESC",
            (circle, DeliveryStage.LOCAL),
        ).fetchall()
        newest = [row for (row,) in local_rows[:20]]
        yield f"only here of {circle}", local_contents(db, circle, limit=20), (newest, len(local_rows))
        yield from _lists(db, ItemFilter(now=now, audience=circle), None)
    yield "tags", tag_counts(db, None, limit=_ALL), _count_tags(db, None)
    authors = [author for (author,) in rows("SELECT author FROM author_total")]
    tags_by_author = tag_counts_by_author(db, authors, limit=_ALL)
    for author in authors:
        yield f"tags of {author.hex()} among all", tags_by_author[author], _count_tags(db, author)
        yield f"tags of {author.hex()}", tag_counts(db, author, limit=_ALL), _count_tags(db, author)
        yield from _lists(db, ItemFilter(now=now), author)
    yield "undelivered", sorted(count_undelivered(db)), _count_undelivered(db)
    last = last_serial(db)
    for after, own, public in ((0, 0, 0), (last // 3, 0, 0), (0, last // 2, 0), (last // 4, last // 2, last)):
        yield (
            f"only here after {after}, {own} and {public}",
            count_items_only_here(db, ComparedSerials(own, public), after=after),
            _count_only_here(db, after, own, public),
        )


def _lists(db: sqlite3.Connection, item_filter: ItemFilter, owner: AuthorId | None) -> Iterator[_Answer]:
    clause, values = filter_clauses(item_filter)
    folders = db.execute(
        f"SELECT folder FROM {_STATES} WHERE live AND NOT attached AND folder NOT NULL AND {clause}"
        " AND (? IS NULL OR owner = ?)",
        (*values, owner, owner),
    )
    name = owner.hex() if owner else item_filter.audience
    counted = Counter(folder[:-1] or "/" for (folder,) in folders)
    yield f"folders of {name}", TreeReader(db, item_filter, owner).item_counts("/"), dict(counted)
    item_filter = ItemFilter(now=item_filter.now, audience=item_filter.audience, owner=owner)
    clause, values = filter_clauses(item_filter)
    listed = {stored.rowid for stored in list_items(db, item_filter, limit=_ALL)}
    counted_rows = db.execute(f"SELECT rowid FROM record WHERE {clause}", values)
    yield f"list of {name}", listed, {row for (row,) in counted_rows}


def _count_tags(db: sqlite3.Connection, author: bytes | None) -> list[tuple[str, int]]:
    feed_tags = [tag.casefold() for (tag,) in db.execute("SELECT value FROM feed, json_each(tags)")]
    is_shown = (
        f"record.head AND record.shown AND {sql.no_hidden_lead_sql()} AND {sql.not_carried_copy_sql()}"
        f" AND {sql.no_feed_duplicate_sql()} AND (?1 IS NULL OR record.author = ?1)"
    )
    own_tags = (
        f"tag JOIN record ON record.rowid = tag.record WHERE {is_shown} AND (record.kind <> 'bookmark'"
        f" OR {sql.no_feed_entry_sql()} OR tag.tag IN (SELECT value FROM json_each(?2)))"
    )
    return db.execute(
        f"SELECT tag, count(*) AS n FROM (SELECT tag.tag, {sql.by_known_sql()} AS known FROM {own_tags}"
        f" UNION ALL SELECT tag, 1 FROM (SELECT DISTINCT tag.tag, said.item FROM {TAGGINGS}) AS other"
        f" WHERE EXISTS (SELECT 1 FROM record WHERE record.item = other.item AND {is_shown})"
        f" AND NOT EXISTS (SELECT 1 FROM {own_tags} AND record.item = other.item AND tag.tag = other.tag)"
        ") GROUP BY tag ORDER BY ifnull(max(known), 0) DESC, n DESC, tag",
        (author, json.dumps(feed_tags)),
    ).fetchall()


def _count_undelivered(db: sqlite3.Connection) -> list[tuple[Any, ...]]:
    is_text = "kind NOT IN ('file', 'comment', 'retraction', 'drop', 'departure')"
    is_blank = f"EXISTS (SELECT 1 FROM item_state WHERE item_state.record = record.rowid AND {_IS_BLANK})"
    return db.execute(
        f"SELECT ifnull(audience, 'public'), stage, max(sum({is_text} AND NOT {is_blank}), min({is_text})),"
        " sum(kind = 'file'), sum(kind = 'comment'),"
        " count(DISTINCT ifnull(item, id)) FILTER (WHERE kind IN ('retraction', 'drop')),"
        " count(DISTINCT time) FILTER (WHERE kind = 'departure')"
        " FROM undelivered JOIN record ON record.rowid = undelivered.record"
        f" WHERE stage AND (head OR NOT ({is_text} OR kind = 'file')) GROUP BY 1, 2 ORDER BY 1, 2"
    ).fetchall()


def _count_only_here(db: sqlite3.Connection, after: int, own: int, public: int) -> int:
    is_on_own = "record.rowid <= ?2 AND ifnull(size, 0) <= 1048576"
    is_at_peer = "audience IS NULL AND record.rowid <= ?3 AND ifnull(size, 0) <= 65536"
    is_read_by_helper = (
        "EXISTS (SELECT 1 FROM record AS sealed JOIN left_record ON left_record.record = sealed.rowid"
        " WHERE sealed.inner = record.rowid AND reader IS NULL)"
    )
    [count] = db.execute(
        "SELECT count(DISTINCT item) FROM record LEFT JOIN payload ON payload.record = record.rowid"
        " LEFT JOIN undelivered ON undelivered.record = record.rowid"
        f" WHERE author = {OWNER_SQL} AND record.rowid > ?1 AND head AND shown AND NOT has_feed"
        " AND expires IS NULL AND complete IS NOT 0 AND CASE WHEN audience <> 'private'"
        f" THEN stage = 1 OR (stage = 4 AND NOT ({is_on_own}) AND NOT {is_read_by_helper})"
        f" ELSE NOT ({is_on_own}) AND NOT ({is_at_peer}) END",
        (after, own, public),
    ).fetchone()
    return int(count)
