"""Spelling dictionaries, to tell a typo from a correct word that no stored text contains."""

from __future__ import annotations

import gzip
from collections.abc import Collection
from functools import cache
from importlib.resources import files

from pkn_protocol.text.languages import STEMMERS
from pkn_protocol.text.snowball import stemmer

LANGUAGES = frozenset({"de", "en", "es", "eu", "fr", "it", "lv", "nl", "pt", "ru"})
_LANGUAGES_WITHOUT_INFLECTIONS = frozenset({"es", "ru"})
"""Languages whose dictionaries lack most inflected forms."""


def correctly_spelt_words(words: Collection[str], lang: str) -> set[str]:
    """Return the normalised `words` that are in the dictionary of `lang`, one of `LANGUAGES`."""
    return {word for word in words if _lookup_key(word, lang).encode() in _word_list(lang)}


def has_exact_form(word: str, lang: str) -> bool:
    """Tell whether the dictionary of `lang` has exactly this normalised word, without stemming."""
    return f'"{word}"'.encode() in _word_list(lang)


@cache
def _word_list(lang: str) -> bytes:
    """Load a dictionary as one byte string of up to 6 MB, in which each word is in double quotes.

    The `spellchecker` library's own loader would keep tens of MB of objects.

    Every loaded dictionary stays cached, since checking the accents of a single word can need six
    dictionaries.
    """
    raw_json = gzip.decompress((files("spellchecker") / "resources" / f"{lang}.json.gz").read_bytes())
    return raw_json.translate(None, b"0123456789:,\n").replace(
        "ß".encode(), b"ss"
    )  # As normal words have it.


def _lookup_key(word: str, lang: str) -> str:
    """Return the string to search for in the dictionary of `lang`, to check the spelling of `word`.

    It is the whole word, or only the word's stem if the dictionary lacks inflected forms.
    """
    return f'"{stemmer(STEMMERS[lang])(word)}' if lang in _LANGUAGES_WITHOUT_INFLECTIONS else f'"{word}"'
