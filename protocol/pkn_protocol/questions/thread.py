"""The thread of a question's comments (SPEC, Questions, The thread).

A forwarded comment appears only once, and under the name of its original writer.
"""

import re
from collections.abc import Iterable
from typing import NamedTuple

from pkn_protocol.questions.facts import Post, Side
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.model import Comment
from pkn_protocol.records.referrals import ANSWER_SEPARATOR, REPLY_SEPARATOR, original_of, stated_speaker

_TRAILING_LINK_PATTERN = re.compile(r"\[[^\[\]\n]*\](\(pkn:\w+\))\Z")


class ThreadEntry(NamedTuple):
    """A comment in a question's thread."""

    post: Post
    parent: Cid | None
    speaker: str | None
    """For a forwarded comment, its writer's name as the `carrier` states it; see `speaker_labels`."""
    carrier: AuthorId | None
    """For a forwarded comment, the person who forwarded it."""
    enclosure: Cid | None
    """The id of the note that is attached to the comment. An introduction does not count."""


def thread_of(side: Side) -> dict[Cid, ThreadEntry]:
    """Return the thread's entries by comment id, oldest first.

    A reply to a duplicate copy is placed below the oldest copy.
    """
    duplicates = duplicate_copies(side)
    labels = speaker_labels(side)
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
            labels.get(post_id),
            post.author if is_copy else None,
            None if comment.introduces else comment.encloses,
        )
    return entries


def speaker_labels(side: Side) -> dict[Cid, str]:
    """Name the writer of each forwarded comment. Later namesakes behind one go-between become "Bea (2)".

    Releases up to 0.8 give writers no number. There the referral stands for the writer.
    """
    copies = [post for post in side.posts.values() if stated_speaker(post.record)]
    numbers_by_route = {
        _route_of(post): post.comment.speaker_number
        for post in reversed(copies)
        if post.comment.speaker_number
    }
    namesakes: dict[tuple[AuthorId, str], list[int | Cid | None]] = {}
    labels = {}
    for post in copies:
        name = post.comment.speaker or ""
        writer = post.comment.speaker_number or numbers_by_route.get(_route_of(post)) or post.comment.via
        writers = namesakes.setdefault((post.author, name), [])
        # Release 0.7 names no referral either, so its copies belong to the first writer of that name.
        if writer is not None and writer not in writers:
            writers.append(writer)
        position = 1 if writer is None else writers.index(writer) + 1
        labels[post.comment_id] = name if position == 1 else f"{name} ({position})"
    return labels


def _route_of(copy: Post) -> tuple[AuthorId, Cid | None, str | None]:
    return copy.author, copy.comment.via, copy.comment.speaker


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
    """Remove the parts of a comment's text that repeat its fields.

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
