"""Pagination of an item's comments. A page also includes replies and parents, to keep threads whole."""

from __future__ import annotations

import sqlite3
from collections import deque
from collections.abc import Iterable
from itertools import islice

from pkn_protocol.control.items import PAGE_LENGTH
from pkn_protocol.records.ids import Cid, parse_cid
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.records.quotes import is_resolved
from pkn_protocol.records.suggestions import ACCEPTED
from pkn_protocol.values import value_class
from pknd.library.remarks.resolving import thread_marks
from pknd.library.remarks.verdicts import verdicts_on
from pknd.library.versions.suggestions import decisions_on, mark_of
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.records.overview import CommentList
from pknd.storage.store.records.remarks import name_of

_MAX_EXTRA_COMMENTS = 2 * PAGE_LENGTH
"""Limit on the comments added from other pages to complete threads. Parents and replies count separately."""


@value_class
class CommentPage:
    """One page of an item's `comments`, oldest first. `count` is the number of comments on all pages.

    `accepted` has the suggested edits that were accepted, also from all pages.
    """

    comments: tuple[StoredRecord, ...]
    count: int
    accepted: tuple[Record, ...]


def comment_page(
    db: sqlite3.Connection, held: StoredRecord, view: PeopleView, page: int, *, now: int
) -> CommentPage:
    """Read one page of comments. Page 1 has the newest comments, and page 0 has all of them."""
    item = held.record.item_id
    listed = CommentList(db, item, now=now)
    if not (count := listed.count()):
        return CommentPage((), 0, ())
    found = listed.part((page - 1) * PAGE_LENGTH, PAGE_LENGTH) if page else listed.since(-(2**63), count)
    patches = [one for one in listed.with_patches() if getattr(one.record.body, "patch", None)]
    decided = decisions_on(db, item) if patches else {}
    if found and len(found) < count:
        if page == 1:
            found += [one for one in patches if one.record.id not in decided][-PAGE_LENGTH:]
            beside = _open_threads(db, listed, view, {one.rowid for one in found})
            found += beside + _replies(listed, beside)
            solutions = (one.answer for one in verdicts_on(db, held, view) if one.answer)
            found += [one for answer in solutions for one in listed.named(parse_cid(answer))]
        else:
            found += _replies(listed, found)
        found += _answered(listed, found)
    elif found and count <= PAGE_LENGTH:
        # Two edits at once are one comment. Over several pages both count, since both take a place there.
        count = len({(comment.record.author, name_of(comment.record)) for comment in found})
    once = {one.rowid: one for one in found}.values()
    return CommentPage(
        tuple(sorted(once, key=lambda one: (one.record.time, one.record.id))),
        count,
        tuple(one.record for one in patches if mark_of(decided.get(one.record.id)) == ACCEPTED),
    )


def page_with(db: sqlite3.Connection, item: Cid, comment: Cid, *, now: int) -> int:
    """Return the number of the page that has a comment; 1 if there is no such comment."""
    listed = CommentList(db, item, now=now)
    return next((listed.position(one) // PAGE_LENGTH + 1 for one in listed.named(comment)), 1)


def _subjects(comments: Iterable[StoredRecord]) -> set[Cid]:
    """Collect the ids of the versions and comments that the given comments respond to."""
    return {one.record.body.about for one in comments if isinstance(one.record.body, Comment)}


def _answered(listed: CommentList, comments: list[StoredRecord]) -> list[StoredRecord]:
    added, asked = list[StoredRecord](), set[Cid]()
    while comments and len(added) < _MAX_EXTRA_COMMENTS:
        asked.update(name_of(one.record) for one in comments)
        wanted = _subjects(comments) - asked
        asked |= wanted
        comments = [one for cid in sorted(wanted) for one in listed.named(cid)]
        added += comments
    return added[:_MAX_EXTRA_COMMENTS]


def _replies(listed: CommentList, comments: list[StoredRecord]) -> list[StoredRecord]:
    names, added = {name_of(one.record) for one in comments}, list[StoredRecord]()
    waiting = deque(name_of(one.record) for one in comments)
    while waiting and len(added) < _MAX_EXTRA_COMMENTS:
        for one in listed.replies(waiting.popleft(), _MAX_EXTRA_COMMENTS - len(added)):
            if (name := name_of(one.record)) not in names:
                names.add(name)
                waiting.append(name)
                added.append(one)
    return added


def _open_threads(
    db: sqlite3.Connection, listed: CommentList, view: PeopleView, known: set[int]
) -> list[StoredRecord]:
    """Select unresolved comments that quote a passage, to show beside the text. Skip the row ids `known`."""
    older = (one for one in listed.with_quotes(_MAX_EXTRA_COMMENTS + PAGE_LENGTH) if one.rowid not in known)
    still_open = (one for one in older if not is_resolved(thread_marks(db, one.record, view)))
    return list(islice(still_open, PAGE_LENGTH))
