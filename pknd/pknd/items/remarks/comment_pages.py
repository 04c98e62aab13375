"""Pagination of an item's comments. A page also includes replies and parents, to keep threads whole."""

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
from pknd.items.remarks.resolving import thread_marks
from pknd.items.remarks.verdicts import verdicts_on
from pknd.items.versions.suggestions import decisions_on, mark_of
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.discussion.comment_lists import CommentList
from pknd.storage.store.records.discussion.remarks import first_version_id
from pknd.storage.store.records.lookup import StoredRecord

_MAX_COMMENTS_FROM_OTHER_PAGES = 2 * PAGE_LENGTH
"""Maximum number of comments that are added from other pages to complete a page's threads.

The limit applies once to parent comments, and once to replies.
"""


@value_class
class CommentPage:
    """One page of an item's comments."""

    comments: tuple[StoredRecord, ...]
    """The comments on this page, oldest first."""
    count: int
    """The number of comments on all pages."""
    accepted: tuple[Record, ...]
    """The accepted edit suggestions from all pages."""


def read_comment_page(
    db: sqlite3.Connection, version: StoredRecord, view: PeopleView, page: int, *, now: int
) -> CommentPage:
    """Read one page of comments. Page 1 has the newest comments, and page 0 has all of them."""
    item = version.record.item_id
    comment_list = CommentList(db, item, now=now)
    if not (count := comment_list.count()):
        return CommentPage((), 0, ())
    comments = (
        comment_list.read_page((page - 1) * PAGE_LENGTH, PAGE_LENGTH) if page else comment_list.list_all()
    )
    suggestions = [
        comment for comment in comment_list.with_patches() if getattr(comment.record.body, "patch", None)
    ]
    decisions = decisions_on(db, item) if suggestions else {}
    if comments and len(comments) < count:
        if page == 1:
            comments += [suggestion for suggestion in suggestions if suggestion.record.id not in decisions][
                -PAGE_LENGTH:
            ]
            open_threads = _find_open_threads(db, comment_list, view, {comment.rowid for comment in comments})
            comments += open_threads + _find_replies(comment_list, open_threads)
            solutions = (verdict.answer for verdict in verdicts_on(db, version, view) if verdict.answer)
            comments += [
                comment for answer in solutions for comment in comment_list.find_by_id(parse_cid(answer))
            ]
        else:
            comments += _find_replies(comment_list, comments)
        comments += _find_ancestors(comment_list, comments)
    elif comments and count <= PAGE_LENGTH:
        # Two concurrent edits count as one comment. With several pages both count, since each takes a
        # position there.
        count = len({(comment.record.author, first_version_id(comment.record)) for comment in comments})
    unique_comments = {comment.rowid: comment for comment in comments}.values()
    return CommentPage(
        tuple(sorted(unique_comments, key=lambda comment: (comment.record.time, comment.record.id))),
        count,
        tuple(
            suggestion.record
            for suggestion in suggestions
            if mark_of(decisions.get(suggestion.record.id)) == ACCEPTED
        ),
    )


def find_page_number(db: sqlite3.Connection, item: Cid, comment: Cid, *, now: int) -> int:
    """Return the number of the comment page on which `comment` is listed, or 1 if it is not found."""
    comment_list = CommentList(db, item, now=now)
    return next(
        (comment_list.position_of(stored) // PAGE_LENGTH + 1 for stored in comment_list.find_by_id(comment)),
        1,
    )


def _parent_ids(comments: Iterable[StoredRecord]) -> set[Cid]:
    """Collect the ids of the versions and comments that the given comments respond to."""
    return {comment.record.body.about for comment in comments if isinstance(comment.record.body, Comment)}


def _find_ancestors(comment_list: CommentList, comments: list[StoredRecord]) -> list[StoredRecord]:
    """Find the comments to which `comments` reply, and their parents in turn, up to a limit."""
    ancestors = list[StoredRecord]()
    seen_ids = set[Cid]()
    while comments and len(ancestors) < _MAX_COMMENTS_FROM_OTHER_PAGES:
        seen_ids.update(first_version_id(comment.record) for comment in comments)
        new_ids = _parent_ids(comments) - seen_ids
        seen_ids |= new_ids
        comments = [parent for cid in sorted(new_ids) for parent in comment_list.find_by_id(cid)]
        ancestors += comments
    return ancestors[:_MAX_COMMENTS_FROM_OTHER_PAGES]


def _find_replies(comment_list: CommentList, comments: list[StoredRecord]) -> list[StoredRecord]:
    seen_ids = {first_version_id(comment.record) for comment in comments}
    replies = list[StoredRecord]()
    queue = deque(first_version_id(comment.record) for comment in comments)
    while queue and len(replies) < _MAX_COMMENTS_FROM_OTHER_PAGES:
        for reply in comment_list.replies(queue.popleft(), _MAX_COMMENTS_FROM_OTHER_PAGES - len(replies)):
            if (reply_id := first_version_id(reply.record)) not in seen_ids:
                seen_ids.add(reply_id)
                queue.append(reply_id)
                replies.append(reply)
    return replies


def _find_open_threads(
    db: sqlite3.Connection, comment_list: CommentList, view: PeopleView, known_rows: set[int]
) -> list[StoredRecord]:
    """Find the unresolved comments that quote a passage, which are shown beside the item's text.

    Leave out the comments whose database rows are in `known_rows`.
    """
    older = (
        comment
        for comment in comment_list.with_quotes(_MAX_COMMENTS_FROM_OTHER_PAGES + PAGE_LENGTH)
        if comment.rowid not in known_rows
    )
    still_open = (comment for comment in older if not is_resolved(thread_marks(db, comment.record, view)))
    return list(islice(still_open, PAGE_LENGTH))
