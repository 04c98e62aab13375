"""Ranking of people by their items on a subject (SPEC, Search, Who knows what)."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import TypeVar

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.aliases import add_aliases
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.values import value_class

FADING = 0.7
"""Weight of each further item of a person, relative to the one before. The sum is at most 3.3 times the best
item, so many weak matches cannot outweigh a few good ones."""


ASKED = 10
"""Number of top experts who see a question in their news."""
MIN_SHARE_OF_BEST = 0.25
"""Minimum score relative to the best expert's, so that a passing mention does not count."""
_MIN_COVERED_WORDS, _MIN_COVERED_WEIGHT = 3, 0.5
"""The number of a question's words, and the share of their weight, that a note must cover."""
MIN_SHARED_WORDS = 2
"""Words that a note must share with a question to match by words; all if the question has fewer."""
_TITLE_WEIGHT = 0.7
_RELEVANCE_WEIGHT = 0.3
_T = TypeVar("_T")


@value_class
class Threshold:
    """The score that a note needs to be suggested, and its share of the best note's score."""

    score: float
    share_of_best: float


WORD_THRESHOLD = Threshold(0.87, 0.85)
MEANING_THRESHOLD = Threshold(0.76, 0.95)
"""`bench.may_know` measures both thresholds."""
SUGGESTION_LANGUAGE = "en"
"""The language for which `MEANING_THRESHOLD` is valid, with the model `english`.

Other languages and models gained no precision.
"""
MIN_RELEVANCE = WORD_THRESHOLD.score - _TITLE_WEIGHT
"""The relevance below which even a title with all query words cannot reach `WORD_THRESHOLD`."""


@value_class
class RankedExpert:
    """A person with their score and their matching items, best first."""

    author: AuthorId
    score: float
    items: tuple[Cid, ...]


def experts(hits: Iterable[tuple[AuthorId, Cid, float]]) -> list[RankedExpert]:
    """Rank people by their items. `hits` are (author, item, final rank), best first."""
    items_by_author: dict[AuthorId, list[tuple[Cid, float]]] = defaultdict(list)
    for author, item, score in hits:
        items_by_author[author].append((item, score))
    ranked = [
        RankedExpert(
            author,
            sum(score * FADING**position for position, (_, score) in enumerate(items)),
            tuple(item for item, _ in items),
        )
        for author, items in items_by_author.items()
    ]
    return sorted(ranked, key=lambda expert: (-expert.score, expert.author))


def may_know(ranked: Sequence[RankedExpert], reader: AuthorId, asker: AuthorId) -> bool:
    """Tell whether the reader is a top expert, not counting the asker. `ranked` is best first."""
    others = [expert for expert in ranked if expert.author != asker][:ASKED]
    return any(
        expert.author == reader and expert.score >= MIN_SHARE_OF_BEST * others[0].score for expert in others
    )


def score_by_words(relevance: float, title_share: float) -> float:
    """Score a note for a question. `relevance` is its BM25 score over the sum of the terms' weights.

    `title_share` is the share of these weights that its title has.
    """
    return relevance + _TITLE_WEIGHT * title_share


def score_by_meaning(cosine: float, relevance: float) -> float:
    """Score a note for a question by the best cosine of its vectors, and by its words."""
    return cosine + _RELEVANCE_WEIGHT * relevance


def find_covering_notes(weights: Sequence[float], notes_by_word: Sequence[NDArray[np.uint32]]) -> set[int]:
    """Return the notes that have enough of a question's words, given each word's weight and notes.

    Words that occur in no note weigh most, so a single shared word is not enough to make an expert.
    """
    notes, note_indices, counts = np.unique(
        np.concatenate(notes_by_word), return_inverse=True, return_counts=True
    )
    coverage = np.bincount(note_indices, np.repeat(weights, [*map(len, notes_by_word)])) / sum(weights)
    return set(
        notes[(counts >= min(_MIN_COVERED_WORDS, len(weights))) & (coverage >= _MIN_COVERED_WEIGHT)].tolist()
    )


def take_near_best(
    scored: Iterable[tuple[_T, float]], share: float = WORD_THRESHOLD.share_of_best
) -> Iterator[_T]:
    """Yield the notes whose score is close to the first one's. `scored` is best first."""
    best = 0.0
    for note, score in scored:
        if score < share * (best := max(best, score)):
            return
        yield note


add_aliases(globals())
