"""Ranking of people by their items on a subject (SPEC, Search, Who knows what)."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import TypeVar

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.values import value_class

FADING = 0.7
"""Weight of each further item of a person, relative to the one before. The sum is at most 3.3 times the best
item, so many weak matches cannot outweigh a few good ones."""


ASKED = 10
"""Number of top experts who see a question in their news."""
LEAST_SHARE = 0.25
"""Least score relative to the best expert, so that a passing mention does not count."""
_LEAST_WORDS, _LEAST_COVER, _LEAST_OF_BEST = 3, 0.5, 0.8
"""The threshold for a note that may answer. `bench.may_know` measures it."""
_T = TypeVar("_T")


@value_class
class RankedExpert:
    """A person with their score and their matching items, best first."""

    author: AuthorId
    score: float
    items: tuple[Cid, ...]


def experts(hits: Iterable[tuple[AuthorId, Cid, float]]) -> list[RankedExpert]:
    """Rank people by their items. `hits` are (author, item, final rank), best first."""
    found: dict[AuthorId, list[tuple[Cid, float]]] = defaultdict(list)
    for author, item, score in hits:
        found[author].append((item, score))
    ranked = [
        RankedExpert(
            author,
            sum(score * FADING**number for number, (_, score) in enumerate(items)),
            tuple(item for item, _ in items),
        )
        for author, items in found.items()
    ]
    return sorted(ranked, key=lambda one: (-one.score, one.author))


def may_know(ranked: Sequence[RankedExpert], reader: AuthorId, asker: AuthorId) -> bool:
    """Tell whether the reader is a top expert, not counting the asker. `ranked` is best first."""
    others = [one for one in ranked if one.author != asker][:ASKED]
    return any(one.author == reader and one.score >= LEAST_SHARE * others[0].score for one in others)


def covering_notes(weights: Sequence[float], having: Sequence[NDArray[np.uint32]]) -> set[int]:
    """Pick the notes that have enough of a question's words, given each word's weight and notes.

    Words that no note has weigh most, so one word in common makes nobody an expert.
    """
    notes, places, counts = np.unique(np.concatenate(having), return_inverse=True, return_counts=True)
    cover = np.bincount(places, np.repeat(weights, [*map(len, having)])) / sum(weights)
    return set(notes[(counts >= min(_LEAST_WORDS, len(weights))) & (cover >= _LEAST_COVER)].tolist())


def near_best(scored: Iterable[tuple[_T, float]]) -> Iterator[_T]:
    """Yield the notes whose score is close to the first one's. `scored` is best first."""
    best = 0.0
    for note, score in scored:
        if score < _LEAST_OF_BEST * (best := max(best, score)):
            return
        yield note
