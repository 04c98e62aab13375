"""Resolving and reopening of comment threads (SPEC, Records, Quotes)."""

from __future__ import annotations

import sqlite3

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.records import limits
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.records.quotes import THREAD_MARK_TEXTS, current_marks
from pknd.base.errors import DomainError
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import get
from pknd.storage.store.records.overview import marked_replies
from pknd.storage.store.records.remarks import edited_comment, name_of
from pknd.storage.store.records.states import state_of

_MAX_THREAD_DEPTH = 1000


def thread_marks(db: sqlite3.Connection, first: Record, view: PeopleView) -> list[Record]:
    """List the valid "resolved" and "reopened" replies in the thread that starts with the comment `first`."""
    name = name_of(first)
    return [
        one
        for one in marked_replies(db, first.item_id, name)
        if isinstance(one.body, Comment)
        and (one.body.mark in THREAD_MARK_TEXTS and one.body.about == name and one.author not in view.blocked)
        and (
            first.audience is not None
            or one.author in (first.author, view.me)
            or one.author in view.neighbours
            or one.author == state_of(db, first.item_id).owner
        )
    ]


def first_of_thread(db: sqlite3.Connection, comment: Cid) -> Record:
    """Find the first comment of a comment's thread. Raises DomainError for a suggestion or a non-comment."""
    first = None
    for _ in range(_MAX_THREAD_DEPTH):
        held = get(db, comment) or edited_comment(db, comment, comment)
        if held is None or not isinstance(body := held.record.body, Comment):
            break
        if body.patch is not None:
            raise DomainError(ErrorCode.CONFLICT, "a suggestion cannot be resolved", "accept or decline it")
        first, comment = held.record, body.about
    if first is None:
        raise DomainError(
            ErrorCode.CONFLICT, "only a comment can be resolved or reopened", "name the comment"
        )
    return first


def followed(marks: list[Record]) -> tuple[Cid, ...]:
    """Return the ids of the latest "resolved" or "reopened" replies among a comment thread's `marks`.

    The next such reply lists these ids as its predecessors, so it overrides them even if clocks are wrong.
    """
    return tuple(sorted(one.id for one in current_marks(marks)[: limits.REPLACES]))
