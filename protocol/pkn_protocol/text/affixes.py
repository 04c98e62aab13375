"""Forms of Hebrew and Persian nouns that the index takes for other words (SPEC, Search, Affixes)."""

from __future__ import annotations

import re

from pkn_protocol.text.forms import without_points

HEBREW_WORD = re.compile("[\u05d0-\u05ea]{2,}")
_ARABIC_SCRIPT_WORD = re.compile("[\u0621-\u06d5]{2,}")

_HEBREW_ARTICLES = ("ה", "וה", "שה", "מה")
"""The article alone, and behind "and", "that" and "from"."""
_HEBREW_CONJUNCTIONS = ("", "ו", "ש", "כש")
_HEBREW_PREPOSITIONS = ("", "ה", "ב", "ל", "כ", "מ", "מה")
_HEBREW_PREFIXES = tuple(
    conjunction + preposition
    for conjunction in _HEBREW_CONJUNCTIONS
    for preposition in _HEBREW_PREPOSITIONS
    if conjunction or preposition
)
_MIN_CHARS_FOR_PREPOSITIONS = 3
"""A shorter word with one more letter is too often another word."""

_PERSIAN_PLURALS = ("ها", "های", "هایی", "هایم", "هایت", "هایش", "هایمان", "هایتان", "هایشان")
"""The common plural -hā, alone and before the linking vowel, the indefinite ending and the possessives."""
_RARE_PERSIAN_PLURALS = ("ان", "یان", "ات")
_MIN_CHARS_FOR_RARE_PLURALS = 4
"""Many shorter words with these endings are no plurals."""


def affixed_forms(word: str) -> list[str]:
    """List a normalised word behind each Hebrew prefix, or before each Persian plural ending.

    A word of another script has no such forms.
    """
    plain = without_points(word)
    if HEBREW_WORD.fullmatch(plain):
        prefixes = _HEBREW_PREFIXES if len(plain) >= _MIN_CHARS_FOR_PREPOSITIONS else _HEBREW_ARTICLES
        return [prefix + plain for prefix in prefixes]
    if not _ARABIC_SCRIPT_WORD.fullmatch(plain):
        return []
    forms = [word + ending for ending in _PERSIAN_PLURALS]
    if len(plain) >= _MIN_CHARS_FOR_RARE_PLURALS:
        forms += [word + ending for ending in _RARE_PERSIAN_PLURALS]
    # A summary has the letters as they were written, and the local index has their plain variants too.
    return list(dict.fromkeys((*forms, *map(without_points, forms))))
