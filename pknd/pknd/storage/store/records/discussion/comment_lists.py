"""Paged lists and counts of an item's comments and backlinks. Only the requested page is decoded."""

import json
import sqlite3
from collections.abc import Iterator

from pkn_protocol.reconciliation.sums import MAX_AHEAD_MS
from pkn_protocol.records.ids import Cid, short_id
from pkn_protocol.records.model import Record
from pknd.storage.store.records.discussion.broken_threads import replies_without_thread
from pknd.storage.store.records.items.audience_changes import earlier_items
from pknd.storage.store.records.items.links import LINKS_TO_ITEM
from pknd.storage.store.records.items.version_list import VersionIds
from pknd.storage.store.records.lookup import COLUMNS, ITEM_KIND_LIST, StoredRecord, stored_from_row
from pknd.storage.store.records.visibility import by_known_sql, no_hidden_comment_sql, visible_sql

_IS_VISIBLE_COMMENT_SQL = (
    "item = :item AND kind = 'comment' AND shown AND time <= :latest AND (expires IS NULL OR expires > :now)"  # noqa: S608
    f" AND author NOT IN (SELECT author FROM person WHERE trust = 'blocked') AND {no_hidden_comment_sql()}"
    " AND record.rowid NOT IN (SELECT value FROM json_each(:without_thread))"
)
_FROM_SHOWN_COMMENTS_SQL = (
    "FROM record INDEXED BY record_about WHERE item = :item AND kind = 'comment' AND shown"
)


def marked_replies(db: sqlite3.Connection, item: Cid, comment: Cid) -> list[Record]:
    """List the replies to a comment that have a `mark`, such as "resolved" or "reopened"."""
    query = f"SELECT {COLUMNS} {_FROM_SHOWN_COMMENTS_SQL} AND subject = :id AND mark NOT NULL"
    return [stored_from_row(row).record for row in db.execute(query, {"item": item, "id": comment})]


def is_version_of_item(db: sqlite3.Connection, item: Cid, cid: Cid) -> bool:
    """Tell whether `cid` is a version of an item, either stored or replaced by a stored version."""
    query = (
        "SELECT 1 FROM replaced CROSS JOIN record ON record.rowid = replaced.record"  # noqa: S608
        f" WHERE old = ?2 AND +item = ?1 AND +kind IN ({ITEM_KIND_LIST})"
    )
    return cid == item or cid in VersionIds(db, item) or bool(db.execute(query, (item, cid)).fetchone())


def backlink_rows(db: sqlite3.Connection, item: Cid) -> dict[Cid, int]:
    """Map each visible item that links to `item` by its id to the rowid of the linking version.

    Known authors come first, and then the newest versions.
    """
    query = (
        f"SELECT item, rowid FROM record NOT INDEXED WHERE {LINKS_TO_ITEM} AND {visible_sql()}"  # noqa: S608
        f" ORDER BY {by_known_sql()} DESC, record.time DESC"
    )
    rows_by_item: dict[Cid, int] = {}
    for link_target in (
        item,
        *(
            earlier_name
            for earlier_item in earlier_items(db, item)
            for earlier_name in (earlier_item, short_id(earlier_item))
        ),
    ):
        for linking_item, row in db.execute(query, (link_target,)):
            rows_by_item.setdefault(linking_item, row)
    return rows_by_item


class CommentList:
    """Reader of an item's comments, newest first.

    Comments by strangers come last, so that spam cannot hide the other comments.
    """

    def __init__(self, db: sqlite3.Connection, item: Cid, *, now: int) -> None:
        self._db = db
        self._parameters = {
            "item": item,
            "now": now,
            "latest": now + MAX_AHEAD_MS,
            "without_thread": json.dumps(list(replies_without_thread(db, item))),
        }

    def count(self) -> int:
        return self._count("1")

    def read_page(self, skip: int, limit: int) -> list[StoredRecord]:
        """List up to `limit` comments, leaving out the first `skip`."""
        order_and_limit = "ORDER BY time DESC, id DESC LIMIT :most OFFSET :skip"
        comments = list(
            self._select("record_comment", f"{by_known_sql()} {order_and_limit}", most=limit, skip=skip)
        )
        if len(comments) < limit:
            skip = 0 if comments else max(skip - self._count(by_known_sql()), 0)
            # The owner's setting may be missing, which makes the condition null.
            by_strangers = f"{by_known_sql()} IS NOT 1 {order_and_limit}"
            comments += self._select("record_comment", by_strangers, most=limit - len(comments), skip=skip)
        return comments

    def position_of(self, comment: StoredRecord) -> int:
        """Count the comments that are listed before `comment`."""
        is_newer = "(time, id) > (:time, :id)"
        query = f"SELECT {by_known_sql()} FROM record WHERE rowid = ?"  # noqa: S608
        [is_by_known_person] = self._db.execute(query, (comment.rowid,)).fetchone()
        sorts_earlier_sql = f"{by_known_sql()} {'AND' if is_by_known_person else 'OR'} {is_newer}"
        return self._count(sorts_earlier_sql, time=comment.record.time, id=comment.record.id)

    def find_by_id(self, cid: Cid) -> list[StoredRecord]:
        """Find the current wording of a comment by the id of any of its versions."""
        rowids_query = (
            "SELECT rowid FROM record WHERE id = :id UNION ALL SELECT record FROM replaced WHERE old = :id"
        )
        return list(self._select(None, f"rowid IN ({rowids_query})", id=cid))

    def list_all(self) -> list[StoredRecord]:
        """List the comments, oldest first."""
        return list(self._select("record_comment", "1 ORDER BY time, id"))

    def with_patches(self) -> list[StoredRecord]:
        """List the comments that suggest a change, oldest first."""
        return list(self._select("record_patch", "has_patch ORDER BY time, id"))

    def replies(self, comment: Cid, limit: int) -> list[StoredRecord]:
        """List the newest replies to a comment."""
        condition = "subject = :id ORDER BY time DESC LIMIT :most"
        return list(self._select("record_about", condition, id=comment, most=limit))

    def with_quotes(self, limit: int) -> list[StoredRecord]:
        """List the newest comments by known people that quote a passage of the item.

        A comment is left out if it was marked as resolved and never reopened.
        """
        version_ids = "SELECT first.id UNION ALL SELECT old FROM replaced WHERE replaced.record = first.rowid"
        has_marked_reply = (
            f"EXISTS (SELECT 1 {_FROM_SHOWN_COMMENTS_SQL} AND subject IN ({version_ids}) AND "
            f"{by_known_sql()} AND mark = '{{}}')"
        )
        resolved = has_marked_reply.format("resolved")
        reopened = has_marked_reply.format("reopened")
        is_open = f"SELECT NOT {resolved} OR {reopened} FROM record AS first WHERE first.rowid = record.rowid"  # noqa: S608
        condition = f"has_quote AND {by_known_sql()} AND ({is_open})"
        return list(self._select("record_quote", f"{condition} ORDER BY time DESC LIMIT :most", most=limit))

    def _count(self, condition: str, **values: object) -> int:
        query = (
            f"SELECT count(*) FROM record INDEXED BY record_comment WHERE {_IS_VISIBLE_COMMENT_SQL} "  # noqa: S608
            f"AND ({condition})"
        )
        return int(self._db.execute(query, self._parameters | values).fetchone()[0])

    def _select(self, index: str | None, condition: str, **values: object) -> Iterator[StoredRecord]:
        index_clause = "NOT INDEXED" if index is None else f"INDEXED BY {index}"
        query = f"SELECT {COLUMNS} FROM record {index_clause} WHERE {_IS_VISIBLE_COMMENT_SQL} AND {condition}"  # noqa: S608
        return map(stored_from_row, self._db.execute(query, self._parameters | values).fetchall())
