"""Phrase matching in texts (SPEC, Search)."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache
from unicodedata import normalize

from pkn_protocol.text.analysis import WORD_CHARS, analyse, normal_words
from pkn_protocol.text.asked import plain_words
from pkn_protocol.text.forms import AMBIGUOUS_WORDS, without_points
from pkn_protocol.text.normal import without_accents

Phrases = Sequence[Sequence[str]]
_LETTERS = re.compile(rb"[a-z]+")
_SHORT_CHARS = 1000
"""A passage is read at once."""
_NORMALISED_CHARS = 256
"""Normalisation sorts consecutive combining marks in quadratic time, so it runs in pieces."""


def has_phrases(text: str, phrases: Phrases) -> bool:
    """Tell whether a text has all the phrases, given as normal words."""
    return not phrases or _has(text, phrases, all_of_them=True)


def has_any_phrase(text: str, phrases: Phrases) -> bool:
    """Tell whether a text has any of the phrases, given as normal words."""
    return bool(phrases) and _has(text, phrases, all_of_them=False)


def _has(text: str, phrases: Phrases, *, all_of_them: bool) -> bool:
    if len(text) <= _SHORT_CHARS:
        # Most passages that are checked have the phrase between plain spaces.
        if len(phrases) == 1 and f" {' '.join(phrases[0])} " in text.lower():
            return True
        return _read(text, phrases, all if all_of_them else any)
    # Most texts with a phrase's words lack the phrase. Their letters show that without tokenising.
    letters, enough = _in_ascii(text), all if all_of_them else any
    if not enough(_may_have(letters, phrase) for phrase in phrases):
        return False
    # Most others have it letter for letter, and then its line is enough to read.
    lines = (_line_with(text, phrase) for phrase in phrases)
    if enough(_read(part, [phrase], all) for part, phrase in zip(lines, phrases, strict=True)):
        return True
    return _read(text, phrases, enough)


def _line_with(text: str, phrase: Sequence[str]) -> str:
    """Return the first line that has a phrase's words with single spaces between them, or nothing."""
    at = text.lower().find(" ".join(phrase))
    return "" if at < 0 else text[text.rfind("\n", 0, at) + 1 :].partition("\n")[0]


def _read(text: str, phrases: Phrases, enough: Callable[[Iterable[bool]], bool]) -> bool:
    joined = _joined(plain_words(text))
    # Peers who do not tell C# from C ask for the phrase with a C.
    by_others = joined
    if any(not AMBIGUOUS_WORDS.isdisjoint(phrase) for phrase in phrases):
        by_others = _joined(normal_words(text))
    wanted = [folded(phrase) for phrase in phrases]
    found = (_contains(joined, phrase) or _contains(by_others, phrase) for phrase in wanted)
    return enough(found)


def _in_ascii(text: str) -> bytes:
    """Reduce a text to ASCII in small letters, without accents."""
    if not text.isascii():
        pieces = [text[at : at + _NORMALISED_CHARS] for at in range(0, len(text), _NORMALISED_CHARS)]
        text = "".join(
            [one if one.isascii() else without_accents(normalize("NFKD", one).casefold()) for one in pieces]
        )
    return text.encode("ascii", "ignore").lower()


def _may_have(letters: bytes, phrase: Sequence[str]) -> bool:
    """Tell whether a text `_in_ascii` allows a phrase. A truncated word always passes."""
    if any(len(word) >= WORD_CHARS for word in phrase):
        return True
    return re.search(b"[^a-z]*+".join(_LETTERS.findall(_in_ascii(" ".join(phrase)))), letters) is not None


def folded(words: Sequence[str]) -> str:
    """Join normal words without their accents and points, as phrases are compared."""
    return without_accents(without_points(" ".join(words)))


def _joined(words: Sequence[str]) -> str:
    return f" {folded(words)} "


def _contains(joined: str, phrase: str) -> bool:
    if not phrase:
        return True
    place = joined.find(phrase)
    while place >= 0:
        end = place + len(phrase)
        if _parts_words(joined[place - 1], phrase[0]) and _parts_words(phrase[-1], joined[end]):
            return True
        place = joined.find(phrase, place + 1)
    return False


def _parts_words(before: str, after: str) -> bool:
    """Tell whether a word may end between two characters. Scripts without spaces allow that anywhere."""
    return " " in (before, after) or _is_unspaced(before) or _is_unspaced(after)


@lru_cache(maxsize=4096)
def _is_unspaced(char: str) -> bool:
    # Only such scripts are analysed as bigrams, and three characters give two bigrams.
    return len(analyse(char * 3, "")) == 2
