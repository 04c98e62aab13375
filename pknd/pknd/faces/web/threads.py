"""Comments as threads with the people who wrote them."""

from __future__ import annotations

from collections.abc import Sequence

from pkn_protocol.control.items import Comment
from pkn_protocol.control.threads import in_threads, standing, unfolded, without_decisions
from pkn_protocol.control.verdicts import Verdict
from pkn_protocol.values import value_class
from pknd.faces.web.face import Near
from pknd.faces.web.words import Speaker


@value_class
class Said:
    """A comment in its thread; `to` names the person whom it answers."""

    comment: Comment
    by: Speaker
    to: str | None
    standing: str


@value_class
class Threads:
    """`folded` are the comments that are shown when asked for."""

    shown: tuple[Said, ...]
    folded: tuple[Said, ...]


def threads(comments: Sequence[Comment], near: Near, verdicts: Sequence[Verdict] = ()) -> Threads:
    """Order comments: the threads of near people first, and answers below what they answer."""
    ordered = [comment for _, comment in in_threads(without_decisions(comments), verdicts)]
    speakers = {comment.id: near.commenter(comment) for comment in comments}
    open_ones = unfolded(ordered) | {one.answer for one in verdicts}
    said = [
        Said(
            comment,
            speakers[comment.id],
            speakers[comment.reply_to].name if comment.reply_to in speakers else None,
            standing(comment, verdicts),
        )
        for comment in ordered
    ]
    return Threads(
        tuple(one for one in said if one.comment.id in open_ones),
        tuple(one for one in said if one.comment.id not in open_ones),
    )
