"""The thread of a question's comments (SPEC, Questions, The thread).

A forwarded comment appears only once, and under the name of its original writer.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

from pkn_protocol.questions.facts import Post, Side
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.model import Comment
from pkn_protocol.records.referrals import ANSWER_SEPARATOR, REPLY_SEPARATOR, original_of

_TRAILING_LINK_PATTERN = re.compile(r"\[[^\[\]\n]*\](\(pkn:\w+\))\Z")


class ThreadEntry(NamedTuple):
    """A comment in a question's thread."""

    post: Post
    parent: Cid | None
    speaker: str | None
    """For a forwarded comment, the name of its original writer, as the `carrier` states it."""
    carrier: AuthorId | None
    """For a forwarded comment, the person who forwarded it."""
    enclosure: Cid | None
    """The id of the note that is attached to the comment. An introduction does not count."""


def thread_of(side: Side) -> dict[Cid, ThreadEntry]:
    """Return the thread's entries by comment id, oldest first.

    A reply to a duplicate copy is placed below the oldest copy.
    """
    duplicates = duplicate_copies(side)
    entries = {}
    for post_id, post in side.posts.items():
        if post_id in duplicates:
            continue
        comment = post.comment
        parent = duplicates.get(comment.about, comment.about)
        is_copy = original_of(post.record) is not None
        entries[post_id] = ThreadEntry(
            post,
            parent if parent in side.posts else None,
            comment.speaker if is_copy else None,
            post.author if is_copy else None,
            None if comment.introduces else comment.encloses,
        )
    return entries


def duplicate_copies(side: Side) -> dict[Cid, Cid]:
    """Find the comments that one person has forwarded more than once.

    Map the id of each later copy to the id of the oldest copy, which is the one that is kept.
    """
    oldest_copy_ids: dict[tuple[AuthorId, Cid], Cid] = {}
    duplicates = {}
    for post_id, post in side.posts.items():
        if original := original_of(post.record):
            oldest_id = oldest_copy_ids.setdefault((post.author, original), post_id)
            if oldest_id != post_id:
                duplicates[post_id] = oldest_id
    return duplicates


def strip_fallback_text(comment: Comment, text: str) -> str:
    """Remove the parts of a comment's text that are there only for older releases.

    These are the original writer's name at the start, and the link to the attached note at the end.
    """
    prefixes: Iterable[str] = (
        (comment.speaker + separator for separator in (ANSWER_SEPARATOR, REPLY_SEPARATOR))
        if comment.speaker
        else ()
    )
    text = text.removeprefix(next(filter(text.startswith, prefixes), ""))
    link = _TRAILING_LINK_PATTERN.search(text) if comment.encloses else None
    if link and comment.encloses and link[1] == f"(pkn:{cid_text(comment.encloses)})":
        return text[: link.start()].rstrip()
    return text
