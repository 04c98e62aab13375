"""The rules for weak hits, and for the words that no hit has (SPEC, Search, Weak hits)."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace

from pkn_protocol.control.query import Hit, Suggestion

_MIN_SHARE_OF_BEST, _MAX_SHARE_OF_BEST = 0.3, 0.45
"""The range of the score below which a hit is weak, as shares of the best score."""
_SHARE_OF_SECOND = 0.6
"""The second score sets the limit within that range, since a title can lift the best far above good hits."""


def weak_threshold(scores: Iterable[float]) -> float:
    """Return the score below which a hit that lacks a word or is scattered is weak."""
    best, second, *_ = [*sorted(scores, reverse=True), 0.0, 0.0]
    return min(max(_SHARE_OF_SECOND * second, _MIN_SHARE_OF_BEST * best), _MAX_SHARE_OF_BEST * best)


def with_weak_marks(hits: Sequence[Hit]) -> tuple[Hit, ...]:
    """Mark the hits after the first that lack a word or are scattered, and score far below the best."""
    threshold = weak_threshold(hit.score for hit in hits)
    marked_hits = []
    for position, hit in enumerate(hits):
        is_weak = position > 0 and bool(hit.missing_words or hit.scattered) and hit.score < threshold
        marked_hits.append(hit if hit.weak == is_weak else replace(hit, weak=is_weak))
    return tuple(marked_hits)


def words_missing_in_all(hits: Sequence[Hit]) -> tuple[str, ...]:
    """List the words that every hit is known to lack, in the typed order."""
    words = hits[0].missing_words if hits else ()
    return tuple(word for word in words if all(word in hit.missing_words for hit in hits))


def describe_missing_words(words: Sequence[str], corrections: Sequence[Suggestion]) -> str:
    """Word the result of `words_missing_in_all`, or return "". A corrected word has its own sentence."""
    misspelt_words = {correction.word for correction in corrections}
    names = [word for word in words if word.casefold() not in misspelt_words]
    if len(names) > 1:
        return f"No result mentions {', '.join(names[:-1])} or {names[-1]}"
    return f"No result mentions {names[0]}" if names else ""
