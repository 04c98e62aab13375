"""Detection of records addressed to the user: mentions, answers and suggestions (SPEC, Search, News)."""

from __future__ import annotations

import sqlite3

from pkn_protocol.control.verdicts import OUT_OF_DATE
from pkn_protocol.questions.crossing import first_above
from pkn_protocol.questions.state import choice_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Comment, Item
from pkn_protocol.records.referrals import original_of
from pkn_protocol.records.suggestions import ACCEPTED
from pknd.storage.store.news.unread import was_seen
from pknd.storage.store.records.conversations import read_side
from pknd.storage.store.records.lookup import COLUMNS, StoredRecord, get, get_row, held_of_row
from pknd.storage.store.records.remarks import name_of, remarks_named
from pknd.storage.store.records.states import owner_of, state_of
from pknd.storage.store.records.version_list import distinct_versions


def mentions(held: StoredRecord, me: AuthorId) -> bool:
    return isinstance(held.record.body, Item | Comment) and me in held.record.body.mentions


def is_new_mention(db: sqlite3.Connection, held: StoredRecord, me: AuthorId) -> bool:
    """Tell whether a page or comment mentions the user, and no other version of it has notified the user."""
    if not mentions(held, me):
        return False
    if not isinstance(body := held.record.body, Item):
        return not was_seen(db, [one for one in other_wordings(db, held) if mentions(one, me)])
    others = (one for item in (held.record.item_id, *body.was) for one in distinct_versions(db, item))
    comments = _comments_with(db, held.record.item_id, "has_patch", "record_patch")
    changes = (one for one in comments if isinstance(one.record.body, Comment) and one.record.body.patch)
    return not any(one.shown and one.rowid < held.rowid and mentions(one, me) for one in (*others, *changes))


def other_wordings(db: sqlite3.Connection, remark: StoredRecord) -> list[StoredRecord]:
    """List the other versions of an edited remark."""
    if not remark.record.replaces:
        return []
    rows = remarks_named(db, name_of(remark.record), remark.record.author)
    return [one for rowid, _, _ in rows if rowid != remark.rowid and (one := get_row(db, rowid))]


def is_answer(db: sqlite3.Connection, held: StoredRecord, me: AuthorId) -> bool:
    """Tell whether a comment answers the user's question or comment, or asks them to change their text."""
    if not isinstance(body := held.record.body, Comment):
        return False
    about = get(db, body.about)
    if about is not None and about.record.kind in ("comment", "question"):
        return about.record.author == me
    if body.patch is None and body.mark != OUT_OF_DATE:
        return False
    return any(one.record.author == me for one in distinct_versions(db, held.record.item_id))


def is_only_carried(db: sqlite3.Connection, remark: StoredRecord, me: AuthorId) -> bool:
    """Tell whether a comment is for the other side of a conversation that the user carries."""
    record = remark.record
    if not isinstance(comment := record.body, Comment) or not comment.onward:
        return False
    side = read_side(db, record.item_id)
    if side.referral is not None:
        return side.owner == me
    above = first_above(side, comment.about, lambda post: post.author != record.author)
    return above is not None and above.author == me and original_of(above.record) is not None


def ends_solution(db: sqlite3.Connection, answer: StoredRecord, me: AuthorId) -> bool:
    """Tell whether a comment is the edit that has ended the mark "solved" on the user's question."""
    record = answer.record
    if not record.replaces or owner_of(db, record.item_id) != me:
        return False
    choice = (
        choice_of(read_side(db, record.item_id)) if state_of(db, record.item_id).kind == "question" else None
    )
    return bool(choice and choice.answer and not choice.holds and choice.answer.record.id == record.id)


def accepted_versions(db: sqlite3.Connection, reply: StoredRecord, me: AuthorId) -> list[int]:
    """If `reply` accepts a change that the user suggested, list the rowids of the versions that apply it."""
    body = reply.record.body
    if not isinstance(body, Comment) or body.mark != ACCEPTED or not is_answer(db, reply, me):
        return []
    named = (get(db, cid) for cid in body.base)
    own = (reply.record.author, reply.record.item_id)
    return [one.rowid for one in named if one and (one.record.author, one.record.item_id) == own]


def is_accepted_change(db: sqlite3.Connection, version: StoredRecord, me: AuthorId) -> bool:
    """Tell whether a version applies a change that the user suggested and another person accepted."""
    comments = _comments_with(db, version.record.item_id, "mark NOT NULL", "record_marked")
    return any(version.rowid in accepted_versions(db, one, me) for one in comments)


def _comments_with(db: sqlite3.Connection, item: Cid, condition: str, index: str) -> list[StoredRecord]:
    """List an item's visible comments that meet the SQL condition of a partial index."""
    rows = db.execute(
        f"SELECT {COLUMNS} FROM record INDEXED BY {index} WHERE item = ? AND kind = 'comment'"  # noqa: S608
        f" AND +shown AND {condition}"
        " AND +author NOT IN (SELECT author FROM person WHERE trust = 'blocked')",
        (item,),
    )
    return [held_of_row(row) for row in rows]
