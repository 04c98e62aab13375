"""Replies to a comment that this computer lacks, which the user is not shown (SPEC, Pages, The past)."""

# ruff: noqa: S608 (the SQL is put together from constants)
import sqlite3
from collections.abc import Sequence

from pkn_protocol.pages.state import PAGE
from pkn_protocol.records.ids import Cid
from pknd.storage.store.records.deleting.drops import drops_of
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.settings import OWNER_SQL

_FROM_COMMENTS = "FROM record INDEXED BY record_about WHERE item = ?1 AND kind = 'comment' AND shown"
# An id that another record names is an earlier version or wording, or was erased. A deletion leaves replies.
_SELECT_ABSENT_SUBJECTS = (
    f"WITH comment AS MATERIALIZED (SELECT DISTINCT subject {_FROM_COMMENTS})"
    " SELECT subject, EXISTS (SELECT 1 FROM replaced WHERE old = subject) FROM comment WHERE subject <> ?1"
    " AND NOT EXISTS (SELECT 1 FROM record WHERE id = comment.subject)"
    " AND subject NOT IN (SELECT item FROM retracted) AND subject NOT IN (SELECT id FROM retracted_record)"
    " AND NOT EXISTS (SELECT 1 FROM replaced CROSS JOIN record AS later ON later.rowid = replaced.record"
    "  WHERE old = comment.subject AND NOT later.is_bridge)"
)
_SELECT_REPLIES = f"SELECT rowid, id {_FROM_COMMENTS} AND subject = ?2 AND +author <> {OWNER_SQL}"


def in_whole_threads(db: sqlite3.Connection, comments: Sequence[StoredRecord]) -> list[StoredRecord]:
    """Leave out those of an item's comments whose thread's first comment is missing."""
    stray_rows = replies_without_thread(db, comments[0].record.item_id) if comments else ()
    return [comment for comment in comments if comment.rowid not in stray_rows]


def replies_without_thread(db: sqlite3.Connection, item: Cid) -> set[int]:
    """Find the rows of other people's replies whose thread begins with a comment that is not stored."""
    parents = _find_absent_comments(db, item)
    rows = set[int]()
    while parents:
        for row, cid in db.execute(_SELECT_REPLIES, (item, parents.pop())).fetchall():
            if row not in rows:
                rows.add(row)
                wordings = db.execute("SELECT old FROM replaced WHERE record = ?", (row,))
                parents += [cid, *(old for (old,) in wordings)]
    return rows


def _find_absent_comments(db: sqlite3.Connection, item: Cid) -> list[Cid]:
    """List the absent comments that have replies. A comment does not say whether it is about a version."""
    subjects = db.execute(_SELECT_ABSENT_SUBJECTS, (item,)).fetchall()
    if not subjects:
        return []
    state = state_of(db, item)
    drops = drops_of(db, item, ancestry_records=True)
    past_comments = {
        cid
        for drop in drops
        if drop.about is None and drop.record.author == state.owner
        for cid in drop.record.replaces
    }
    # Where several people write, an unknown id may be a version by somebody whom the user does not know.
    has_one_writer = state.circle is None and state.kind != PAGE
    return [cid for cid, is_named in subjects if cid in past_comments or (has_one_writer and not is_named)]
