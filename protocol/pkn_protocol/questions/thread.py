"""The thread of a question: each contribution once, under its true name (SPEC, Questions, The thread)."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

from pkn_protocol.questions.facts import Post, Side
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.model import Comment
from pkn_protocol.records.referrals import ANSWER_SEPARATOR, REPLY_SEPARATOR, original_of

_LAST_LINK = re.compile(r"\[[^\[\]\n]*\](\(pkn:\w+\))\Z")


class ThreadEntry(NamedTuple):
    """A comment of the thread. A copy has a `carrier`, who says that the words are the `speaker`'s."""

    post: Post
    parent: Cid | None
    speaker: str | None
    carrier: AuthorId | None
    enclosure: Cid | None


def thread_of(side: Side) -> dict[Cid, ThreadEntry]:
    """Map names to contributions, oldest first. A reply to a surplus copy goes below the one that stays."""
    duplicates = duplicate_copies(side)
    thread = {}
    for post_id, post in side.posts.items():
        if post_id in duplicates:
            continue
        comment = post.comment
        parent = duplicates.get(comment.about, comment.about)
        is_copy = original_of(post.record) is not None
        thread[post_id] = ThreadEntry(
            post,
            parent if parent in side.posts else None,
            comment.speaker if is_copy else None,
            post.author if is_copy else None,
            None if comment.introduces else comment.encloses,
        )
    return thread


def duplicate_copies(side: Side) -> dict[Cid, Cid]:
    """Map each further copy of an original to the oldest by the same carrier, which stays."""
    oldest: dict[tuple[AuthorId, Cid], Cid] = {}
    duplicates = {}
    for post_id, post in side.posts.items():
        if original := original_of(post.record):
            oldest_id = oldest.setdefault((post.author, original), post_id)
            if oldest_id != post_id:
                duplicates[post_id] = oldest_id
    return duplicates


def strip_fallback_text(comment: Comment, text: str) -> str:
    """Take from a comment's text the speaker's name and the link to its note, which older programs need."""
    prefixes: Iterable[str] = (
        (comment.speaker + verb for verb in (ANSWER_SEPARATOR, REPLY_SEPARATOR)) if comment.speaker else ()
    )
    text = text.removeprefix(next(filter(text.startswith, prefixes), ""))
    link = _LAST_LINK.search(text) if comment.encloses else None
    if link and comment.encloses and link[1] == f"(pkn:{cid_text(comment.encloses)})":
        return text[: link.start()].rstrip()
    return text
