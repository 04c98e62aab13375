"""How far people are from the reader, and what each may weigh: pure functions of trust and vouches
(SPEC, Trust).
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from pkn_protocol.records.ids import AuthorId

HORIZON = 3
"""The greatest distance: 0 self, 1 trusted, 2 vouched for by a trusted one, 3 by one of those."""
HANDED_ON = 0.5
"""What an author hands on to all whom it vouches for, as a part of its own weight. With a half, everybody
behind an author, however deep, weighs less than that author: 1/2 + 1/4 + ..."""

Vouches = Mapping[AuthorId, Collection[AuthorId]]
"""Who vouches for whom at present (see `vouches.standing_vouches`)."""


def distances(
    me: AuthorId,
    trusted: Collection[AuthorId],
    blocked: Collection[AuthorId],
    vouches: Vouches,
    *,
    horizon: int = HORIZON,
) -> dict[AuthorId, int]:
    """The distance of everybody within the horizon; who is blocked is never in it, nor leads to anybody."""
    excluded = frozenset(blocked)
    distance_of = {me: 0}
    frontier = [me]
    for distance in range(1, horizon + 1):
        reached: list[AuthorId] = []
        for author in frontier:
            # One's own vouches are for others to read: whom I trust is said by trust alone.
            people = trusted if author == me else vouches.get(author, ())
            for person in people:
                if person not in distance_of and person not in excluded:
                    distance_of[person] = distance
                    reached.append(person)
        frontier = reached
    return distance_of


def introducers(near: Mapping[AuthorId, int], vouches: Vouches) -> dict[AuthorId, AuthorId]:
    """The trusted person through whom each other person is near, of several always the same one.

    `near` has the distances of everybody within the horizon. A trusted person stands for themselves.
    """
    introducer_of = {author: author for author, distance in near.items() if distance == 1}
    frontier = sorted(introducer_of)
    while frontier:
        reached = []
        for author in frontier:
            for person in vouches.get(author, ()):
                if person not in introducer_of and near.get(person) == near[author] + 1:
                    introducer_of[person] = introducer_of[author]
                    reached.append(person)
        frontier = sorted(reached)
    return introducer_of


def weights(
    me: AuthorId,
    trusted: Collection[AuthorId],
    blocked: Collection[AuthorId],
    vouches: Vouches,
    *,
    horizon: int = HORIZON,
) -> dict[AuthorId, float]:
    """What everybody within the horizon but oneself weighs: 1 who is trusted, less who is vouched for.

    An author hands on half its weight, split evenly among those it vouches for whom the reader has not
    judged; of several ways to a person the best counts. So all who stand behind one voucher weigh together
    less than that voucher, and a vouch never lowers the weight of the person it is for.
    """
    excluded = {me, *blocked}
    already_rated = excluded.union(trusted)
    frontier = {author: 1.0 for author in trusted if author not in excluded}
    best = dict(frontier)
    for _ in range(1, horizon):
        reached: dict[AuthorId, float] = {}
        for author, weight in frontier.items():
            people = set(vouches.get(author, ())) - already_rated - {author}
            for person in people:
                passed_weight = weight * HANDED_ON / len(people)
                if passed_weight > max(best.get(person, 0.0), reached.get(person, 0.0)):
                    reached[person] = passed_weight
        best |= reached
        frontier = reached
    return best


def shares(
    me: AuthorId,
    trusted: Collection[AuthorId],
    blocked: Collection[AuthorId],
    vouches: Vouches,
    *,
    horizon: int = HORIZON,
) -> dict[AuthorId, float]:
    """Each one's part of what is to be divided: the weights, divided by their sum. They add up to 1."""
    author_weights = weights(me, trusted, blocked, vouches, horizon=horizon)
    # In a fixed order, since the last bits of a sum depend on it.
    total = sum(author_weights[author] for author in sorted(author_weights))
    return {author: weight / total for author, weight in author_weights.items()}
