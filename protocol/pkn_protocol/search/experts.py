"""Ranking of people by their items on a subject (SPEC, Search, Who knows what)."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TypeVar

import numpy as np
from numpy.typing import NDArray

from pkn_protocol.aliases import add_aliases
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.search.best_part import Coverage
from pkn_protocol.search.names import Name, best_name
from pkn_protocol.search.query import Query
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.values import value_class

FADING = 0.7
"""The weight of each further item in a person's score, relative to the item before.

The score is thus at most 3.3 times that of the person's best item. So many weak matches cannot outweigh a few
good ones.
"""
MAX_ITEMS_PER_EXPERT = 3
"""Number of a person's best items that are shown beside her name."""
ASKED = 10
"""Number of top experts who see a question in their news."""
MIN_SHARE_OF_BEST = 0.25
"""Minimum score relative to the best expert's, so that a passing mention does not count."""
_MIN_MATCHED_QUESTION_WORDS, _MIN_MATCHED_WEIGHT_SHARE = 3, 0.5
"""The least number of a question's words that a note must contain.

These words must also make up at least `_MIN_MATCHED_WEIGHT_SHARE` of the weight of all the question's words.
"""
MIN_SHARED_WORDS = 2
"""The least number of words that a note must share with a question to match by words.

If the question has fewer words, the note must have them all.
"""
_FULL_MATCH_SHARE = 0.9
_TITLE_WEIGHT = 0.7
_RELEVANCE_WEIGHT = 0.3
_T = TypeVar("_T")


@value_class
class Threshold:
    """The two conditions that a note must meet to be suggested for a question."""

    score: float
    """The least score."""
    share_of_best: float
    """The least score, as a fraction of the best note's score."""


WORD_THRESHOLD = Threshold(0.87, 0.85)
MEANING_THRESHOLD = Threshold(0.76, 0.95)
"""The threshold for `score_by_meaning`.

`WORD_THRESHOLD` is the one for `score_by_words`. The benchmark `bench.may_know` measures both.
"""
SUGGESTION_LANGUAGE = "en"
"""The language for which `MEANING_THRESHOLD` is valid, with the model `english`.

With other languages and models, matching by meaning did not improve the precision.
"""
MIN_RELEVANCE = WORD_THRESHOLD.score - _TITLE_WEIGHT
"""The least relevance with which a note can reach `WORD_THRESHOLD`.

Below this relevance, even a title with all query words is not enough.
"""


@value_class
class RankedExpert:
    """A person with their score and their matching items, best first."""

    author: AuthorId
    score: float
    items: tuple[Cid, ...]


def expert_score(item_scores: Iterable[float]) -> float:
    """Add up the scores of one person's items, which come best first."""
    return sum(score * FADING**position for position, score in enumerate(item_scores))


def experts(hits: Iterable[tuple[AuthorId, Cid, float]]) -> list[RankedExpert]:
    """Rank people by their items. `hits` are (author, item, final rank), best first."""
    items_by_author: dict[AuthorId, list[tuple[Cid, float]]] = defaultdict(list)
    for author, item, score in hits:
        items_by_author[author].append((item, score))
    ranked_experts = [
        RankedExpert(
            author,
            expert_score(score for _, score in items),
            tuple(item for item, _ in items),
        )
        for author, items in items_by_author.items()
    ]
    return sorted(ranked_experts, key=lambda expert: (-expert.score, expert.author))


def find_full_matches(coverages: Sequence[Coverage], *, needs_all: bool) -> list[bool]:
    """Tell for each match whether it has all the words together, or else nearly as many as any has."""
    if needs_all or any(coverage.has_all for coverage in coverages):
        return [coverage.has_all for coverage in coverages]
    min_share = _FULL_MATCH_SHARE * max((coverage.share for coverage in coverages), default=0.0)
    return [coverage.has_most and coverage.share >= min_share for coverage in coverages]


def partial_match_factor(full_scores: Sequence[float], partial_scores: Sequence[float]) -> float:
    """Return the factor at which any number of partial matches add up to less than one full match."""
    if not (full_scores and partial_scores):
        return 1.0
    return min(1.0, (1 - FADING) * min(full_scores) / max(partial_scores))


def may_know(ranked: Sequence[RankedExpert], reader: AuthorId, asker: AuthorId) -> bool:
    """Tell whether the reader is a top expert, not counting the asker. `ranked` is best first."""
    others = [expert for expert in ranked if expert.author != asker][:ASKED]
    return any(
        expert.author == reader and expert.score >= MIN_SHARE_OF_BEST * others[0].score for expert in others
    )


def score_by_words(relevance: float, title_share: float) -> float:
    """Score a note for a question by the words that they share.

    `relevance` is the note's BM25 score, divided by the total weight of the question's terms. `title_share`
    is the fraction of that total weight which falls on terms in the note's title.
    """
    return relevance + _TITLE_WEIGHT * title_share


def title_share(query: Query, statistics: Statistics, names: Mapping[int, int]) -> float:
    """Return the share of a query's weight that is in a title. `names` has the roles of the name's stems."""
    weights = statistics.weights()
    title_weight = sum(
        weight
        for term, weight in zip(query.terms, weights, strict=True)
        if best_name(term.stems, names) not in (None, Name.TAG)
    )
    return title_weight / sum(weights)


def score_by_meaning(cosine: float, relevance: float) -> float:
    """Score a note for a question, mainly by meaning.

    `cosine` is the best similarity between the question and the note's vectors. `relevance` is as in
    `score_by_words`.
    """
    return cosine + _RELEVANCE_WEIGHT * relevance


def find_covering_notes(weights: Sequence[float], notes_by_word: Sequence[NDArray[np.uint32]]) -> set[int]:
    """Return the notes that contain enough of a question's words.

    For each word, `weights` has its weight, and `notes_by_word` has the notes that contain it. Words that
    occur in no note weigh most, so a single shared word is not enough to make an expert.
    """
    notes, note_indices, counts = np.unique(
        np.concatenate(notes_by_word), return_inverse=True, return_counts=True
    )
    coverage = np.bincount(note_indices, np.repeat(weights, [*map(len, notes_by_word)])) / sum(weights)
    return set(
        notes[
            (counts >= min(_MIN_MATCHED_QUESTION_WORDS, len(weights)))
            & (coverage >= _MIN_MATCHED_WEIGHT_SHARE)
        ].tolist()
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
