"""Checks of phrases and codes in the few passages that the index names for them."""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Callable, Sequence
from functools import partial
from itertools import pairwise
from typing import NamedTuple

from pkn_protocol.caches import word_cache
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.model import Item
from pkn_protocol.search.phrases import has_phrases
from pkn_protocol.search.query import Query, excluded_parts, wanted_text
from pkn_protocol.text.asked import plain_words
from pkn_protocol.text.passage_index import PassageIndex, Starts
from pkn_protocol.text.word_hashes import phrase_hashes
from pknd.finding.search.matching.texts import PartialText, TextOf, whole_text
from pknd.formats.capture.syntax.marks import markup_reader
from pknd.storage.store.index.term_vectors import passages_of
from pknd.storage.store.records.lookup import StoredRecord

_CODE = re.compile(r"(?<!\w)\w++(?>[-.@/:+]{1,3}\w++)++|(?<!\w)[^\W_]++(?>_[^\W_]++)++")
_NO_WORD = re.compile(r"[\d.@/:_]")
"""Characters that mark a code. A hyphen does not: it joins ordinary words, which people also write apart."""
_OPTION = re.compile(r"(?<!\S)--?\w+")
_MAX_CODES = 3
_MAX_TERMS = 16
"""In a query with more terms a code is only a detail."""


class ExactPattern(NamedTuple):
    """A phrase or a code: its normal words, their hashes, and the test of a text for it."""

    words: tuple[str, ...]
    hashes: bytes
    is_in: Callable[[str], object]


def phrase_pattern(words: tuple[str, ...]) -> ExactPattern:
    return ExactPattern(words, phrase_hashes(words), partial(has_phrases, phrases=[words]))


def code_patterns(query: Query) -> tuple[ExactPattern, ...]:
    """List a query's email addresses and identifiers, such as "v1.2", which the index splits into words."""
    return _codes_in(query.text) if len(query.terms) <= _MAX_TERMS else ()


@word_cache(maxsize=1)
def _codes_in(typed: str) -> tuple[ExactPattern, ...]:
    codes = [code for code in dict.fromkeys(_CODE.findall(wanted_text(typed))) if _NO_WORD.search(code)]
    return tuple(
        ExactPattern(
            words,
            phrase_hashes(words),
            re.compile(rf"(?i)(?<![^\W_])(?<!\w[-.+]){re.escape(code)}(?![-.@]?[^\W_])").search,
        )
        for code in codes[:_MAX_CODES]
        if len(words := tuple(plain_words(code))) > 1
    )


def as_typed_pattern(query: Query) -> ExactPattern:
    """Seek all words of a query in their order, and its options such as `-n` with their dashes."""
    phrase = phrase_pattern(query.words)
    if "-" not in query.text:
        return phrase
    typed = {*_OPTION.findall(query.text), *(f"-{part.rstrip('*')}" for part in excluded_parts(query.text))}
    options = [re.compile(rf"(?i)(?<![\w-]){re.escape(one)}") for one in typed]
    return phrase._replace(is_in=lambda text: all(one.search(text) for one in options) and phrase.is_in(text))


def is_in_passages(pattern: ExactPattern, item: Item, passages: Sequence[str]) -> bool:
    """Tell whether consecutive passages have a phrase or code, as written or as readers see them."""
    if pattern.is_in(written := "".join(passages)):
        return True
    seen = markup_reader(item.payload.type) if item.payload else None
    return bool(seen and (plain := " ".join(map(seen, passages))) != written and pattern.is_in(plain))


def paragraphs_of(text: str) -> list[str]:
    """Divide a text whose passages are not at hand."""
    return [f"{paragraph}\n\n" for paragraph in text.split("\n\n")]


def find_passages(
    pattern: ExactPattern, item: Item, passages: PassageIndex, starts: Starts, text: str
) -> tuple[int, int] | None:
    """Return the first and the last passage of the first place with a phrase or code."""
    for first, last in passages.find(pattern.hashes, starts) if pattern.hashes else ():
        edges = pairwise(starts.chars[first : last + 2].tolist())
        if is_in_passages(pattern, item, [text[start:end] for start, end in edges]):
            return first, last
    return None


def is_indexed_as(text: str, starts: Starts) -> bool:
    """Tell whether the index has read this text. An import may have read it without its byte order mark."""
    length: int = starts.chars.item(-1)
    return len(text) == length or (
        len(text) < length and isinstance(text, PartialText) and text[:1] != "\ufeff"
    )


def occurs(db: sqlite3.Connection, held: StoredRecord, pattern: ExactPattern, text_of: TextOf) -> bool | None:
    """Tell whether an item has a phrase or code. Return None if only a missing text could tell."""
    item = body_of(held.record)
    passages = passages_of(db, held) if pattern.hashes else None
    if passages is not None and pattern.hashes not in passages.words:
        return False
    text = text_of(db, held)
    if passages is None or text is None or not is_indexed_as(text, starts := passages.unpack()):
        return _occurs_in(item, text, pattern)
    if find_passages(pattern, item, passages, starts, text) or _occurs_in(item, None, pattern):
        return True
    if (whole := whole_text(db, text)) is not text and find_passages(pattern, item, passages, starts, whole):
        return True
    return None if isinstance(whole, PartialText) else False


def stored_verdict(db: sqlite3.Connection, held: StoredRecord, query: Query, text_of: TextOf) -> bool | None:
    """Tell whether an item has all of a query's quoted phrases, and none of its excluded phrases.

    Return None if that cannot be decided, because the text is missing or incomplete.
    """
    has = partial(occurs, db, held, text_of=text_of)
    if any(has(phrase_pattern(phrase)) for phrase in query.excluded_phrases):
        return False
    verdicts = (has(phrase_pattern(phrase)) for phrase in query.phrases)
    return next((verdict for verdict in verdicts if not verdict), True)


def _occurs_in(item: Item, text: str | None, pattern: ExactPattern) -> bool | None:
    if pattern.is_in(item.title) or pattern.is_in(item.excerpt):
        return True
    if text and is_in_passages(pattern, item, paragraphs_of(text)):
        return True
    return None if text is None or isinstance(text, PartialText) else False
