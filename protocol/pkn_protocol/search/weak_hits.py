"""The rules for weak hits, and for the words that no hit has (SPEC, Search, Weak hits)."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from math import inf

from pkn_protocol.control.query import Hit, Suggestion
from pkn_protocol.search.weights import JUST_BELOW

_MIN_SHARE_OF_BEST, _MAX_SHARE_OF_BEST = 0.3, 0.45
"""The range of the score below which a hit is weak, as shares of the best score."""
_SHARE_OF_SECOND = 0.6
"""The second score sets the limit within that range, since a title can lift the best far above good hits."""


def weak_threshold(scores: Iterable[float]) -> float:
    """Return the score below which a hit that lacks a word or is scattered is weak."""
    best, second, *_ = [*sorted(scores, reverse=True), 0.0, 0.0]
    return min(max(_SHARE_OF_SECOND * second, _MIN_SHARE_OF_BEST * best), _MAX_SHARE_OF_BEST * best)


def count_unfolded(scores: Sequence[float], is_incomplete: Callable[[int], bool]) -> int:
    """Count the hits before the weak ones: the last hits that are incomplete, and score far below the best.

    `is_incomplete` tells whether the hit at a place lacks a word or is scattered.
    """
    threshold = weak_threshold(scores)
    count = len(scores)
    while count > 1 and scores[count - 1] < threshold and is_incomplete(count - 1):
        count -= 1
    return count


def with_weak_marks(hits: Sequence[Hit]) -> tuple[Hit, ...]:
    """Mark the weak hits, and unmark the others. Tables of contents move down to the weak ones."""
    others = [hit for hit in hits if not hit.only_links]
    count = count_unfolded(
        [hit.score for hit in others],
        lambda place: bool(others[place].missing_words or others[place].scattered),
    )
    ceiling = JUST_BELOW * min((hit.score for hit in others[:count]), default=inf)
    contents_pages = [rescored(hit, min(hit.score, ceiling), "contents") for hit in hits if hit.only_links]
    return _mark_from(count, [*others[:count], *contents_pages, *others[count:]])


def fold_only_last(hits: Sequence[Hit]) -> tuple[Hit, ...]:
    """Unmark the weak hits that stand before one that is not weak, so that none hides below a worse one."""
    return _mark_from(max((place for place, hit in enumerate(hits, 1) if not hit.weak), default=0), hits)


def _mark_from(first_weak: int, hits: Sequence[Hit]) -> tuple[Hit, ...]:
    return tuple(
        hit if hit.weak == (place >= first_weak) else replace(hit, weak=not hit.weak)
        for place, hit in enumerate(hits)
    )


def rescored(hit: Hit, score: float, factor_name: str) -> Hit:
    """Return a hit with another score, whose explanation has the change as a further factor."""
    if hit.explain is None:
        return replace(hit, score=score)
    factor = hit.explain.get(factor_name, 1.0) * score / hit.score
    return replace(hit, score=score, explain={**hit.explain, factor_name: factor})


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
