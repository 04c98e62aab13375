"""Checks of phrases and codes in the few passages that the index names for them."""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from pkn_protocol.caches import word_cache
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.model import Item
from pkn_protocol.search.believed import is_text
from pkn_protocol.search.phrases import has_phrases
from pkn_protocol.search.query import Query, wanted_text
from pkn_protocol.text.asked import plain_words
from pkn_protocol.text.passage_index import PassageIndex, Starts
from pkn_protocol.text.word_hashes import HASH_BYTES, phrase_hashes
from pknd.library.search.texts import TEXT_BYTES, PartialText, TextOf
from pknd.storage.store.index.term_vectors import passages_of
from pknd.storage.store.records.lookup import Held

_CODE = re.compile(r"(?<!\w)\w++(?>[-.@/:+]{1,3}\w++)++|(?<!\w)[^\W_]++(?>_[^\W_]++)++")
_NO_WORD = re.compile(r"[\d.@/:_]")
"""Characters that mark a code. A hyphen does not: it joins ordinary words, which people also write apart."""
_MOST_CODES = 3
_MOST_TERMS = 16
"""In a query with more terms a code is only a detail."""


class Sought(NamedTuple):
    """A phrase or a code: its normal words, their hashes, and the test of a text for it."""

    words: tuple[str, ...]
    hashes: bytes
    is_in: Callable[[str], object]


def sought_phrase(words: tuple[str, ...]) -> Sought:
    return Sought(words, phrase_hashes(words), partial(has_phrases, phrases=[words]))


def sought_codes(query: Query) -> tuple[Sought, ...]:
    """List a query's email addresses and identifiers, such as "v1.2", which the index splits into words."""
    return _codes_in(query.text) if len(query.terms) <= _MOST_TERMS else ()


@word_cache(maxsize=1)
def _codes_in(typed: str) -> tuple[Sought, ...]:
    codes = [code for code in dict.fromkeys(_CODE.findall(wanted_text(typed))) if _NO_WORD.search(code)]
    return tuple(
        Sought(
            words,
            phrase_hashes(words),
            re.compile(rf"(?i)(?<![^\W_])(?<!\w[-.+]){re.escape(code)}(?![-.@]?[^\W_])").search,
        )
        for code in codes[:_MOST_CODES]
        if len(words := tuple(plain_words(code))) > 1
    )


def find_passages(
    sought: Sought, passages: PassageIndex, starts: Starts, text: str
) -> tuple[int, int] | None:
    """Return the first and the last passage of the first place with a phrase or code."""
    for first, last in passages.find(sought.hashes, starts) if sought.hashes else ():
        if sought.is_in(text[starts.chars.item(first) : starts.chars.item(last + 1)]):
            return first, last
    return None


def is_indexed_as(text: str, item: Item, starts: Starts) -> bool:
    """Tell whether the index has read this text. An import may have read it without its byte order mark."""
    length: int = starts.chars.item(-1)
    return len(text) == length or (len(text) < length and not _is_whole(item, text) and text[:1] != "\ufeff")


def occurs(db: sqlite3.Connection, held: Held, sought: Sought, text_of: TextOf) -> bool | None:
    """Tell whether an item has a phrase or code. Return None if only a missing text could tell."""
    item = body_of(held.record)
    passages = passages_of(db, held) if sought.hashes else None
    if passages is not None and sought.hashes not in passages.words:
        return False
    text = text_of(db, held)
    if passages is None:
        return _occurs_in(item, text, sought)
    starts = passages.unpack()
    if text is not None and not is_indexed_as(text, item, starts):
        return _occurs_in(item, text, sought)
    if text is not None and find_passages(sought, passages, starts, text):
        return True
    if sought.hashes in passages.words[HASH_BYTES * starts.words.item(-1) :] and _occurs_in(
        item, None, sought
    ):
        return True
    return False if text is not None and _is_whole(item, text) else None


def stored_verdict(db: sqlite3.Connection, held: Held, query: Query, text_of: TextOf) -> bool | None:
    """Give the `phrase_verdict` on a stored item, reading as little of its text as possible."""
    return _verdict(query, lambda sought: occurs(db, held, sought, text_of))


def phrase_verdict(item: Item, text: str | None, query: Query) -> bool | None:
    """Tell whether an item has all of a query's quoted phrases, and none of its excluded phrases.

    Return None if that cannot be decided, because `text` is missing or incomplete.
    """
    return _verdict(query, partial(_occurs_in, item, text))


def _verdict(query: Query, has: Callable[[Sought], bool | None]) -> bool | None:
    if any(has(sought_phrase(phrase)) for phrase in query.excluded_phrases):
        return False
    verdicts = (has(sought_phrase(phrase)) for phrase in query.phrases)
    return next((verdict for verdict in verdicts if not verdict), True)


def _occurs_in(item: Item, text: str | None, sought: Sought) -> bool | None:
    if any(map(sought.is_in, (item.title, item.excerpt, text or ""))):
        return True
    return False if text is not None and _is_whole(item, text) else None


def _is_whole(item: Item, text: str) -> bool:
    fits = item.payload is None or item.payload.size <= TEXT_BYTES or not is_text(item.payload)
    return fits and not isinstance(text, PartialText)
