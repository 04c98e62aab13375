"""Words that say how a question asks, and not what it is about (SPEC, Search, Queries).

Unlike stop words they are in sketches, and count wherever they do not follow their opener: `long division`.
"""

from __future__ import annotations

from collections.abc import Sequence

_WORDS_BY_OPENER = {
    "how": "long many much often far soon come",
    "what|which": "kind kinds sort",
    "do i|do we|do you": "need",
    "wie": "lange viele vielen oft weit",
    "combien de": "temps fois",
    "cuánto|cuanto": "tiempo",
    "cuántas|cuantas": "veces",
    "как": "долго часто",
    "сколько": "времени раз",
}
_PHRASES = frozenset(
    (*opener.split(), word)
    for openers, words in _WORDS_BY_OPENER.items()
    for opener in openers.split("|")
    for word in words.split()
)
_WORDS_BEFORE_OF = frozenset({"kind", "kinds", "sort"})
"""These are subjects unless "of" follows, as in `which sort is stable`."""


def question_word_positions(words: Sequence[str]) -> set[int]:
    """Return the positions of the normalised words that belong to a phrase such as "how long"."""
    positions = set[int]()
    for stop in range(2, len(words) + 1):
        is_subject = words[stop - 1] in _WORDS_BEFORE_OF and "of" not in words[stop : stop + 1]
        for start in range(max(0, stop - 3), stop - 1):
            if tuple(words[start:stop]) in _PHRASES and not is_subject:
                positions.update(range(start, stop))
    return positions
