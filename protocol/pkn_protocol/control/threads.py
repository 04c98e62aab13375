"""Threads of comments: their order, and which comments are folded away at first. Every face shows them
alike."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence

from pkn_protocol.aliases import add_aliases
from pkn_protocol.control.items import Comment
from pkn_protocol.control.verdicts import Verdict, mark_note

MAX_VOUCHED = 3
"""Comments that are shown at first of all who are near only because others vouched for them.

One person may use many names, and several friends may have vouched for them.
"""
_FAR = 99


def in_threads(
    comments: Sequence[Comment], verdicts: Sequence[Verdict] = ()
) -> Iterator[tuple[int, Comment]]:
    """Yield each comment with its depth: threads by distance and time, replies by time, as in `comments`.

    A solution's thread comes first. Marks without words of their own are left out, unless they were answered.
    """
    answered, solutions = {one.reply_to for one in comments}, {one.answer for one in verdicts}
    comments = [
        one for one in comments if not one.mark or mark_note(one.text, one.mark) or one.id in answered
    ]
    known = {comment.id for comment in comments}
    replies = defaultdict[str | None, list[Comment]](list)
    for comment in reversed(comments):
        replies[comment.reply_to if comment.reply_to in known else None].append(comment)
    waiting = [(0, comment) for comment in sorted(replies[None], key=_distance, reverse=True)]
    waiting.sort(key=lambda thread: thread[1].id in solutions)
    left = {comment.id: comment for comment in comments}
    while waiting or left:
        # Two edited comments may answer each other: one of them then begins the thread.
        depth, comment = waiting.pop() if waiting else (0, next(iter(left.values())))
        if left.pop(comment.id, None) is not None:
            yield depth, comment
            waiting += [(depth + 1, reply) for reply in replies[comment.id]]


def unfolded(ordered: Sequence[Comment]) -> set[str]:
    """Return the ids of the comments to show at first.

    These are the comments by trusted people and those that they answer. There are few of people for whom
    others vouched, but one through each voucher.
    """
    by_id = {comment.id: comment for comment in ordered}
    vouched = [comment for comment in ordered if comment.voucher is not None]
    shown = set[str]()
    for comment in ordered:
        if is_by_stranger(comment) or comment.voucher is not None:
            continue
        at: Comment | None = comment
        while at is not None and at.id not in shown:
            shown.add(at.id)
            at = by_id.get(at.reply_to or "")
    through = set[str | None]()
    further = []
    for comment in vouched:
        if comment.id in shown or (comment.reply_to in by_id and comment.reply_to not in shown):
            continue
        if comment.voucher in through:
            further.append(comment.id)
        else:
            through.add(comment.voucher)
            shown.add(comment.id)
    shown.update(further[: max(0, MAX_VOUCHED - len(through))])
    return shown


def standing(comment: Comment, verdicts: Sequence[Verdict]) -> str:
    """Label the solution of a question, and a mark that does not count for the text that is shown."""
    if any(one.answer == comment.id for one in verdicts):
        return "solution"
    if comment.resolved:
        return "resolved"
    if comment.aside:
        return comment.aside
    if comment.onward and comment.reply_name:
        return f"for {comment.reply_name}"
    if comment.onward:
        return "to be passed on" if comment.reply_to else "for the asker"
    if comment.mark == "closed":
        return ""
    return "not a current mark" if comment.mark and all(one.id != comment.id for one in verdicts) else ""


def is_by_stranger(comment: Comment) -> bool:
    return comment.distance is None and not (comment.own or comment.in_circle or comment.through)


def _distance(comment: Comment) -> int:
    """Return a comment's distance. The user's own stand among those of the people whom they trust."""
    return 1 if comment.own else _FAR if comment.distance is None else comment.distance


def without_decisions(comments: Sequence[Comment]) -> list[Comment]:
    """Leave out the replies that only accept or decline: the suggestion shows its state."""
    decisions = {one.suggestion.decision for one in comments if one.suggestion is not None}
    decisions -= {one.reply_to for one in comments}
    return [one for one in comments if one.id not in decisions]


add_aliases(globals())
