"""The trust graph: each person's distance from the user, and their weight (SPEC, Trust).

Both are pure functions of trust and vouches.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from pkn_protocol.records.ids import AuthorId

HORIZON = 3
"""The greatest distance: 0 is the user, 1 is trusted, 2 is vouched for by a 1, and 3 by a 2."""
HANDED_ON = 0.5
"""The fraction of its own weight that an author passes on to all the people it vouches for.

With a half, all people behind an author, however deep, weigh less than that author: 1/2 + 1/4 + ...
"""

Vouches = Mapping[AuthorId, Collection[AuthorId]]
"""Maps each author to the people they currently vouch for (see `vouches.standing_vouches`)."""


def distances(
    me: AuthorId,
    trusted: Collection[AuthorId],
    blocked: Collection[AuthorId],
    vouches: Vouches,
    *,
    horizon: int = HORIZON,
) -> dict[AuthorId, int]:
    """Map everybody within the horizon to their distance from the user.

    A blocked person is never included, and their vouches lead to nobody.
    """
    excluded = frozenset(blocked)
    distance_of = {me: 0}
    frontier = [me]
    for distance in range(1, horizon + 1):
        reached: list[AuthorId] = []
        for author in frontier:
            # The user's own vouches are only for others to read. The user's distances follow from trust
            # alone.
            people = trusted if author == me else vouches.get(author, ())
            for person in people:
                if person not in distance_of and person not in excluded:
                    distance_of[person] = distance
                    reached.append(person)
        frontier = reached
    return distance_of


def introducers(near: Mapping[AuthorId, int], vouches: Vouches) -> dict[AuthorId, AuthorId]:
    """Map each person within the horizon to the trusted person through whom the user reaches them.

    `near` has the distances of everybody within the horizon. Of several introducers, the same one is always
    chosen. A trusted person maps to themselves.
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
    """Return the weight of everybody within the horizon except the user: 1 if trusted, else less.

    An author passes on half its weight, split evenly among the people it vouches for whom the user neither
    trusts nor blocks. Of several paths to a person, the best counts. So all people behind one voucher
    together weigh less than that voucher, and a vouch never lowers the weight of the person it is for.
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
    """Return each person's weight divided by the sum of all weights. The shares add up to 1."""
    author_weights = weights(me, trusted, blocked, vouches, horizon=horizon)
    # In a fixed order, since the last bits of a sum depend on it.
    total = sum(author_weights[author] for author in sorted(author_weights))
    return {author: weight / total for author, weight in author_weights.items()}
