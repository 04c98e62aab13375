"""Counts and pages of an item's comments and backlinks. Only a page's records are decoded."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator

from pkn_protocol.reconciliation.sums import MAX_AHEAD_MS
from pkn_protocol.records.ids import Cid, short_id
from pkn_protocol.records.model import Record
from pknd.storage.store.records.audience_changes import earlier_items
from pknd.storage.store.records.links import LINKING
from pknd.storage.store.records.lookup import (
    BY_KNOWN,
    COLUMNS,
    ITEM_KIND_LIST,
    NO_HIDDEN_LEAD,
    VISIBLE,
    StoredRecord,
    held_of_row,
)
from pknd.storage.store.records.version_list import VersionIds

_COMMENTS = (
    "item = :item AND kind = 'comment' AND shown AND time <= :latest AND (expires IS NULL OR expires > :now)"  # noqa: S608
    f" AND author NOT IN (SELECT author FROM person WHERE trust = 'blocked') AND {NO_HIDDEN_LEAD}"
)
_REPLIES = "FROM record INDEXED BY record_about WHERE item = :item AND kind = 'comment' AND shown"


def marked_replies(db: sqlite3.Connection, item: Cid, comment: Cid) -> list[Record]:
    """List the replies to a comment that have a mark."""
    query = f"SELECT {COLUMNS} {_REPLIES} AND subject = :id AND mark NOT NULL"
    return [held_of_row(row).record for row in db.execute(query, {"item": item, "id": comment})]


def names_version(db: sqlite3.Connection, item: Cid, cid: Cid) -> bool:
    """Tell whether an id is that of a version of an item, held or replaced by a held one."""
    query = (
        "SELECT 1 FROM replaced CROSS JOIN record ON record.rowid = replaced.record"  # noqa: S608
        f" WHERE old = ?2 AND +item = ?1 AND +kind IN ({ITEM_KIND_LIST})"
    )
    return cid == item or cid in VersionIds(db, item) or bool(db.execute(query, (item, cid)).fetchone())


def linking_rows(db: sqlite3.Connection, item: Cid) -> dict[Cid, int]:
    """Map the shown items that link to an item by its id to their rows: near authors first, newest first."""
    query = (
        f"SELECT item, rowid FROM record NOT INDEXED WHERE {LINKING} AND {VISIBLE}"  # noqa: S608
        f" ORDER BY {BY_KNOWN} DESC, record.time DESC"
    )
    found: dict[Cid, int] = {}
    for name in (item, *(one for old in earlier_items(db, item) for one in (old, short_id(old)))):
        for linking, row in db.execute(query, (name,)):
            found.setdefault(linking, row)
    return found


class CommentList:
    """The comments on an item, newest first. Those of strangers come last, so that spam hides nothing."""

    def __init__(self, db: sqlite3.Connection, item: Cid, *, now: int) -> None:
        self._db = db
        self._values = {"item": item, "now": now, "latest": now + MAX_AHEAD_MS}

    def count(self) -> int:
        return self._count("1")

    def part(self, skip: int, most: int) -> list[StoredRecord]:
        rest = "ORDER BY time DESC, id DESC LIMIT :most OFFSET :skip"
        found = list(self._held("record_comment", f"{BY_KNOWN} {rest}", most=most, skip=skip))
        if len(found) < most:
            skip = 0 if found else max(skip - self._count(BY_KNOWN), 0)
            # The owner's setting may be missing, which makes the condition null.
            far = f"{BY_KNOWN} IS NOT 1 {rest}"
            found += self._held("record_comment", far, most=most - len(found), skip=skip)
        return found

    def position(self, comment: StoredRecord) -> int:
        """Count the comments that are listed before one."""
        newer = "(time, id) > (:time, :id)"
        query = f"SELECT {BY_KNOWN} FROM record WHERE rowid = ?"  # noqa: S608
        [is_known] = self._db.execute(query, (comment.rowid,)).fetchone()
        before = f"{BY_KNOWN} {'AND' if is_known else 'OR'} {newer}"
        return self._count(before, time=comment.record.time, id=comment.record.id)

    def named(self, cid: Cid) -> list[StoredRecord]:
        """Find the current wording of a comment by the id of any of its versions."""
        rows = "SELECT rowid FROM record WHERE id = :id UNION ALL SELECT record FROM replaced WHERE old = :id"
        return list(self._held(None, f"rowid IN ({rows})", id=cid))

    def since(self, time: int, most: int) -> list[StoredRecord]:
        """List comments from a time on, oldest first."""
        later = "time >= :time ORDER BY time, id LIMIT :most"
        return list(self._held("record_comment", later, time=time, most=most))

    def with_patches(self) -> list[StoredRecord]:
        """List the comments that suggest a change, oldest first."""
        return list(self._held("record_patch", "has_patch ORDER BY time, id"))

    def replies(self, comment: Cid, most: int) -> list[StoredRecord]:
        """List the newest replies to a comment."""
        newest = "subject = :id ORDER BY time DESC LIMIT :most"
        return list(self._held("record_about", newest, id=comment, most=most))

    def with_quotes(self, most: int) -> list[StoredRecord]:
        """List known people's newest comments that have a quote, but none that is plainly resolved."""
        names = "SELECT first.id UNION ALL SELECT old FROM replaced WHERE replaced.record = first.rowid"
        has = f"EXISTS (SELECT 1 {_REPLIES} AND subject IN ({names}) AND {BY_KNOWN} AND mark = '{{}}')"
        resolved, reopened = has.format("resolved"), has.format("reopened")
        is_open = f"SELECT NOT {resolved} OR {reopened} FROM record AS first WHERE first.rowid = record.rowid"  # noqa: S608
        rest = f"has_quote AND {BY_KNOWN} AND ({is_open})"
        return list(self._held("record_quote", f"{rest} ORDER BY time DESC LIMIT :most", most=most))

    def _count(self, condition: str, **values: object) -> int:
        query = f"SELECT count(*) FROM record INDEXED BY record_comment WHERE {_COMMENTS} AND ({condition})"  # noqa: S608
        return int(self._db.execute(query, self._values | values).fetchone()[0])

    def _held(self, index: str | None, rest: str, **values: object) -> Iterator[StoredRecord]:
        way = "NOT INDEXED" if index is None else f"INDEXED BY {index}"
        query = f"SELECT {COLUMNS} FROM record {way} WHERE {_COMMENTS} AND {rest}"  # noqa: S608
        return map(held_of_row, self._db.execute(query, self._values | values).fetchall())
