"""Whether a comment can still reach the person behind a go-between (SPEC, Questions, Crossing)."""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum, auto
from typing import NamedTuple

from pkn_protocol.questions.facts import KnownPeople, Post, Side
from pkn_protocol.questions.state import progress_of, reported_on
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.referrals import ENDED, MAX_ANSWERS, PASSED_ON, REFERRED
from pkn_protocol.records.rosters import name_in


class ForwardingObstacle(Enum):
    OLD_CARRIER = auto()
    """The go-between's program copies no replies."""
    NOT_ASKER = auto()
    """Only the asker's replies are copied."""
    ENDED = auto()
    CARRIER_LEFT = auto()
    """The go-between and the user are no longer both in the team."""
    LIMIT = auto()


class Crossing(NamedTuple):
    """The way of a comment to the other side, as far as the user's records tell."""

    carrier: AuthorId
    name: str | None
    """The person on the other side, as the carrier calls them. Releases up to 0.6 do not say."""
    relays: bool
    """The carrier's program copies enclosures."""
    obstacle: ForwardingObstacle | None

    @property
    def takes_consent(self) -> bool:
        """Tell whether `onward` means something on such a comment, now or when the obstacle has gone."""
        return self.obstacle not in (ForwardingObstacle.OLD_CARRIER, ForwardingObstacle.NOT_ASKER)


def crossing_of(side: Side, people: KnownPeople, about: Cid, written: Cid | None = None) -> Crossing | None:
    """Find the way of the user's comment that is `about` a version or comment. None if it has no other side.

    `written` is that comment's name, if it exists already.
    """
    if (referral := side.referral) is not None:
        if side.owner is None or side.owner == people.me:
            return None
        has_ended = side.has_ended or ENDED in reported_on(side)
        obstacle = _obstacle(side, people, side.owner, written, has_ended=has_ended)
        return Crossing(side.owner, referral.asker, side.relays, obstacle)
    copy = first_above(side, about, lambda post: not (post.author == people.me and post.comment.onward))
    if copy is None or copy.comment.mark != PASSED_ON:
        return None
    speaker = copy.comment.speaker
    if side.owner != people.me:
        return Crossing(copy.author, speaker, relays=False, obstacle=ForwardingObstacle.NOT_ASKER)
    if speaker is None:
        return Crossing(copy.author, None, relays=False, obstacle=ForwardingObstacle.OLD_CARRIER)
    has_ended = side.has_ended or _has_ended(side, copy)
    obstacle = _obstacle(side, people, copy.author, written, has_ended=has_ended)
    return Crossing(copy.author, speaker, relays=True, obstacle=obstacle)


def onward_posts(side: Side, writer: AuthorId) -> dict[Cid, Post]:
    """Select a person's first comments for the other side. Later ones are not copied."""
    posts = [post for post in side.posts.values() if post.author == writer and post.comment.onward]
    return {post.name: post for post in posts[:MAX_ANSWERS]}


def addressee_of(side: Side, copy: Post) -> AuthorId | None:
    """Find the person whom a copy is for: the asker, or the writer of the answer above it."""
    if side.referral is None:
        return side.owner
    answer = first_above(side, copy.name, lambda post: post.comment.mark != PASSED_ON)
    return answer.author if answer else None


def first_above(side: Side, start: Cid, fits: Callable[[Post], bool]) -> Post | None:
    """Find the first comment that fits, from `start` up its thread. Edits could make a circle."""
    for _ in range(MAX_ANSWERS + 1):
        post = side.posts.get(start)
        if post is None or fits(post):
            return post
        start = post.comment.about
    return None


def _obstacle(
    side: Side, people: KnownPeople, carrier: AuthorId, written: Cid | None, *, has_ended: bool
) -> ForwardingObstacle | None:
    team = side.audience if name_in(side.audience or "") else None
    if team and (team not in people.circles or carrier not in people.readers(team)):
        return ForwardingObstacle.CARRIER_LEFT
    if has_ended:
        return ForwardingObstacle.ENDED
    sent = onward_posts(side, people.me)
    return ForwardingObstacle.LIMIT if written not in sent and len(sent) >= MAX_ANSWERS else None


def _has_ended(question: Side, copy: Post) -> bool:
    """Tell whether the carrier has reported the end of the referral that a copy came through."""
    ended = {way.referral for way in progress_of(question) if way.carrier == copy.author and way.has_ended}
    if copy.comment.via is not None:
        return copy.comment.via in ended
    # Release 0.7 wrote neither `via` nor `referred`, so such a copy belongs to an end without a beginning.
    begun = (post.comment.base[:1] for post in question.statuses if post.comment.status == REFERRED)
    return bool(ended.difference(*begun))
