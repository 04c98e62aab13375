"""What an item is called: the stems of its title and tags, and what they count (SPEC, Search, Names).

Whoever types two or three words mostly looks for a text that they remember by its name.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from enum import IntEnum

from pkn_protocol.file_formats import document_format
from pkn_protocol.records.model import Item
from pkn_protocol.search.believed import analysed_as
from pkn_protocol.search.query import Term, stop_languages
from pkn_protocol.text.whole import BothStems, both_stems, whole_stems

MOST_WORDS = 6
"""In longer questions names count nothing. Whoever types a whole title finds it by its text, and each word
costs another look into the index."""


class Name(IntEnum):
    """How much of an item's name a stem is."""

    TAG = 0
    TITLE = 1
    HALF_OF_TITLE = 2
    WHOLE_TITLE = 3


WEIGHTS = (2.0, 4.2, 4.6, 5.0)
"""What each counts. A text that only mentions a word gets 2.2 for it at most."""
_SHORT_TITLES = {1: Name.WHOLE_TITLE, 2: Name.HALF_OF_TITLE}


def names_of(item: Item, title: BothStems | None = None) -> dict[int, int]:
    """The stems that an item is called by, each with its `Name`. `title`: as in `IndexedText`."""
    lang = analysed_as(item)
    names = dict.fromkeys(whole_stems("\n".join(item.tags), lang), int(Name.TAG)) if item.tags else {}
    if item.name and item.payload is not None and document_format(item.payload.type, item.name):
        # People know a document by its file name, whatever title it states.
        names.update(dict.fromkeys(whole_stems(item.name.rsplit(".", 1)[0], lang), int(Name.TAG)))
    analysed, whole = title or both_stems(item.title, lang)
    kind = _SHORT_TITLES.get(len(set(analysed)), Name.TITLE)
    names.update(dict.fromkeys(whole, int(kind)))
    return names


def naming_terms(terms: Sequence[Term]) -> list[int]:
    """The places of the terms that an item may be called by: no stop words, unless there is nothing else."""
    telling = [place for place, term in enumerate(terms) if not stop_languages(term.word)]
    return telling or list(range(len(terms)))


def best_name(stems: frozenset[int], names: Mapping[int, int]) -> int | None:
    """The highest `Name` that one of a word's stems has; None where an item is not called by it."""
    return max((names[stem] for stem in stems if stem in names), default=None)


def name_score(names: Sequence[int | None], weights: Sequence[float], words: int) -> float:
    """What an item's name adds to its text score.

    `names` has for each term of a question its `Name`, `weights` what it weighs; `words` says how many
    different terms they are.
    """
    whole = sum(weights)
    found = sum(weight for name, weight in zip(names, weights, strict=True) if name is not None)
    if words > MOST_WORDS or not found:
        return 0.0
    best = max(name for name in names if name is not None)
    return float(WEIGHTS[best] * whole * (found / whole) ** (2 * words - 1))
