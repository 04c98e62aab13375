"""Spelling dictionaries, to tell a typo from a correct word that no stored text contains."""

from __future__ import annotations

import gzip
from collections.abc import Collection
from functools import cache
from importlib.resources import files

from pkn_protocol.text.languages import STEMMERS
from pkn_protocol.text.snowball import stemmer

LANGUAGES = frozenset({"de", "en", "es", "eu", "fr", "it", "lv", "nl", "pt", "ru"})
_LANGUAGES_WITHOUT_FORMS = frozenset({"es", "ru"})
"""Languages whose dictionaries lack most inflected forms."""


def correctly_spelt_words(words: Collection[str], lang: str) -> set[str]:
    """Return the normalised `words` that are in the dictionary of `lang`, one of `LANGUAGES`."""
    return {word for word in words if _lookup_key(word, lang).encode() in _word_list(lang)}


def has_exact_form(word: str, lang: str) -> bool:
    """Tell whether the dictionary has a normalised word in this very form."""
    return f'"{word}"'.encode() in _word_list(lang)


@cache
def _word_list(lang: str) -> bytes:
    """Load a dictionary as words between quotes, up to 6 MB. The library would keep tens of MB of objects.

    All stay loaded, since the accents of a single word can need six of them.
    """
    raw_json = gzip.decompress((files("spellchecker") / "resources" / f"{lang}.json.gz").read_bytes())
    return raw_json.translate(None, b"0123456789:,\n").replace(
        "ß".encode(), b"ss"
    )  # As normal words have it.


def _lookup_key(word: str, lang: str) -> str:
    """Return the text to look for in the word list: the word, or its stem if inflected forms are missing."""
    return f'"{stemmer(STEMMERS[lang])(word)}' if lang in _LANGUAGES_WITHOUT_FORMS else f'"{word}"'
