"""Scoring of an item's name, which is its title and tags (SPEC, Search, Names).

A query of two or three words mostly seeks a text by its remembered name.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from enum import IntEnum
from zlib import crc32

from pkn_protocol.aliases import add_aliases
from pkn_protocol.file_formats import document_format
from pkn_protocol.records.model import Item
from pkn_protocol.search.believed import analysed_as
from pkn_protocol.search.query import Term, stop_languages
from pkn_protocol.text.analysis import STEM_BITS, stem_hash
from pkn_protocol.text.asked import plain_words
from pkn_protocol.text.whole import BothStems, both_stems, whole_stems
from pkn_protocol.text.word_hashes import word_hashes

MAX_QUERY_WORDS = 6
"""Longer queries ignore names. A whole title matches through the text, and each word costs an index
lookup."""


class Name(IntEnum):
    """The role of a stem in an item's name."""

    TAG = 0
    TITLE = 1
    HALF_OF_TITLE = 2
    WHOLE_TITLE = 3


WEIGHTS = (2.0, 4.2, 4.6, 5.0)
"""Weight of each `Name`. A word in the text alone scores at most 2.2."""
_MAX_TITLE_WORDS = 4
_ROLE_BY_TITLE_LENGTH = {1: Name.WHOLE_TITLE, 2: Name.HALF_OF_TITLE}


def names_of(item: Item, title: BothStems | None = None) -> dict[int, int]:
    """Map the stems of an item's name to their `Name`. `title` is as in `IndexedText`."""
    lang = analysed_as(item)
    names = dict.fromkeys(whole_stems("\n".join(item.tags), lang), int(Name.TAG)) if item.tags else {}
    if item.name and item.payload is not None and document_format(item.payload.type, item.name):
        # People know a document by its file name, whatever title it states.
        names.update(dict.fromkeys(whole_stems(item.name.rsplit(".", 1)[0], lang), int(Name.TAG)))
    base_stems, all_stems = title or both_stems(item.title, lang)
    role = _ROLE_BY_TITLE_LENGTH.get(len(set(base_stems)), Name.TITLE)
    names.update(dict.fromkeys(all_stems, int(role)))
    return names


def hash_title(title: str) -> int:
    """Hash a whole title, stop words included."""
    return crc32(word_hashes(title)) >> 32 - STEM_BITS


def hash_title_word(word: str) -> int:
    """Hash a stop word as a part of a title."""
    return stem_hash(f"title {word}")


def title_index_keys(item: Item) -> dict[int, int]:
    """Return the extra index keys of an item's title, each with class 0.

    One key finds the title as a whole. A short title also gets a key for each of its stop words.
    """
    words = plain_words(item.title) if item.title.count(" ") < _MAX_TITLE_WORDS else ()
    return dict.fromkeys((hash_title(item.title), *map(hash_title_word, filter(stop_languages, words))), 0)


def naming_terms(terms: Sequence[Term]) -> list[int]:
    """Return the positions of the terms that can match a name: the non-stop words, or else all terms."""
    content_positions = [position for position, term in enumerate(terms) if not term.is_stop_word]
    return content_positions or list(range(len(terms)))


def best_name(stems: frozenset[int], names: Mapping[int, int]) -> int | None:
    """Return the highest `Name` of a word's stems, or None if the name lacks the word."""
    return max((names[stem] for stem in stems if stem in names), default=None)


def name_score(names: Sequence[int | None], weights: Sequence[float], words: int) -> float:
    """Return the bonus for matches in an item's name.

    `names` and `weights` have an entry for each query term. `words` counts the distinct terms.
    """
    total_weight = sum(weights)
    matched_weight = sum(weight for name, weight in zip(names, weights, strict=True) if name is not None)
    if words > MAX_QUERY_WORDS or not matched_weight:
        return 0.0
    best_role = max(name for name in names if name is not None)
    return float(WEIGHTS[best_role] * total_weight * (matched_weight / total_weight) ** (2 * words - 1))


add_aliases(globals())
