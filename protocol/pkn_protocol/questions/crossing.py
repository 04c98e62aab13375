"""Rules for whether a go-between can still forward a comment (SPEC, Questions, Crossing)."""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum, auto
from typing import NamedTuple

from pkn_protocol.questions.facts import KnownPeople, Post, Side
from pkn_protocol.questions.state import forwarding_reports, reported_statuses
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.referrals import ENDED, MAX_ANSWERS, PASSED_ON, REFERRED
from pkn_protocol.records.rosters import name_in


class ForwardingObstacle(Enum):
    """The reason why a comment cannot be forwarded to the other side of a conversation."""

    OLD_CARRIER = auto()
    """The go-between's program copies no replies."""
    NOT_ASKER = auto()
    """Only the asker's replies are copied."""
    ENDED = auto()
    CARRIER_LEFT = auto()
    """The go-between and the user are no longer both in the team."""
    LIMIT = auto()
    """The user has written the maximum number of onward comments on this item."""


class ForwardingRoute(NamedTuple):
    """The route of a comment through a go-between, the `carrier`, as far as the user's records show it."""

    carrier: AuthorId
    name: str | None
    """The person on the other side, as the carrier calls them. Releases up to 0.6 do not say."""
    relays: bool
    """The carrier's program copies enclosures."""
    obstacle: ForwardingObstacle | None

    @property
    def accepts_onward(self) -> bool:
        """Whether the flag `onward` has an effect on such a comment, now or once the obstacle is gone."""
        return self.obstacle not in (ForwardingObstacle.OLD_CARRIER, ForwardingObstacle.NOT_ASKER)


def find_forwarding_route(
    side: Side, people: KnownPeople, about: Cid, comment_id: Cid | None = None
) -> ForwardingRoute | None:
    """Find how the user's comment would be forwarded. Return None if there is no other side to reach.

    `about` is the version or comment that it replies to. `comment_id` is its id, if it exists already.
    """
    if (referral := side.referral) is not None:
        if side.owner is None or side.owner == people.me:
            return None
        has_ended = side.has_ended or ENDED in reported_statuses(side)
        obstacle = _find_obstacle(side, people, side.owner, comment_id, has_ended=has_ended)
        return ForwardingRoute(side.owner, referral.asker, side.relays, obstacle)
    copy = find_up_thread(side, about, lambda post: not (post.author == people.me and post.comment.onward))
    if copy is None or copy.comment.mark != PASSED_ON:
        return None
    speaker = copy.comment.speaker
    if side.owner != people.me:
        return ForwardingRoute(copy.author, speaker, relays=False, obstacle=ForwardingObstacle.NOT_ASKER)
    if speaker is None:
        return ForwardingRoute(copy.author, None, relays=False, obstacle=ForwardingObstacle.OLD_CARRIER)
    has_ended = side.has_ended or _has_referral_ended(side, copy)
    obstacle = _find_obstacle(side, people, copy.author, comment_id, has_ended=has_ended)
    return ForwardingRoute(copy.author, speaker, relays=True, obstacle=obstacle)


def onward_posts(side: Side, writer: AuthorId) -> dict[Cid, Post]:
    """Select a writer's first `MAX_ANSWERS` comments that are marked `onward`. Later ones are not copied."""
    posts = [post for post in side.posts.values() if post.author == writer and post.comment.onward]
    return {post.comment_id: post for post in posts[:MAX_ANSWERS]}


def addressee_of(side: Side, copy: Post) -> AuthorId | None:
    """Find the person whom a copied comment is for: the asker, or the writer of the answer above it."""
    if side.referral is None:
        return side.owner
    answer = find_up_thread(side, copy.comment_id, lambda post: post.comment.mark != PASSED_ON)
    return answer.author if answer else None


def find_up_thread(side: Side, start: Cid, predicate: Callable[[Post], bool]) -> Post | None:
    """Find the first comment that satisfies `predicate`, walking from `start` up its thread.

    The walk is bounded, since edits could create a cycle.
    """
    for _ in range(MAX_ANSWERS + 1):
        post = side.posts.get(start)
        if post is None or predicate(post):
            return post
        start = post.comment.about
    return None


def _find_obstacle(
    side: Side, people: KnownPeople, carrier: AuthorId, comment_id: Cid | None, *, has_ended: bool
) -> ForwardingObstacle | None:
    team = side.audience if name_in(side.audience or "") else None
    if team and (team not in people.circles or carrier not in people.readers(team)):
        return ForwardingObstacle.CARRIER_LEFT
    if has_ended:
        return ForwardingObstacle.ENDED
    onward_comments = onward_posts(side, people.me)
    return (
        ForwardingObstacle.LIMIT
        if comment_id not in onward_comments and len(onward_comments) >= MAX_ANSWERS
        else None
    )


def _has_referral_ended(question: Side, copy: Post) -> bool:
    """Tell whether the carrier has reported the end of the referral that a copy came through."""
    ended = {
        report.referral
        for report in forwarding_reports(question)
        if report.carrier == copy.author and report.has_ended
    }
    if copy.comment.via is not None:
        return copy.comment.via in ended
    # Release 0.7 wrote neither `via` nor `referred`, so such a copy belongs to an end without a beginning.
    referred = (post.comment.base[:1] for post in question.statuses if post.comment.status == REFERRED)
    return bool(ended.difference(*referred))
