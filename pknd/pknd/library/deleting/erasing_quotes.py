"""Search for comments that quote the words that an admin is erasing, even if they quote only a part."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import islice
from unicodedata import normalize

from pkn_protocol.records.model import Comment, Quote, Record
from pkn_protocol.text.passages import remove_whitespace
from pknd.formats.capture.syntax.marks import plain_prose
from pknd.library.deleting.words import Words

_MIN_FRAGMENT_CHARS = 3
"""Shortest fragment of the erased words that counts. A shorter one reveals nothing."""
_END_CHARS = 20
"""Number of characters at each end of a quote that are compared with the text around the erased words."""
_MAX_OCCURRENCES = 1000
_NEAR_CHARS = 500


def quoting(remarks: Iterable[Record], words: Words, texts: Iterable[str]) -> Iterator[tuple[Record, Quote]]:
    """Yield the comments whose quote or its context reveals the words that an admin is erasing.

    `texts` are the item's versions with these words. They show whether a quote starts or ends inside them.
    Such a quote counts too, if it has at least `_MIN_FRAGMENT_CHARS` characters of the words.
    """
    quotes = [(one, one.body.quote) for one in remarks if isinstance(one.body, Comment) and one.body.quote]
    if not quotes:
        return
    # A quote has the words as readers see them.
    forms = {
        form
        for one in (words.typed, plain_prose(words.typed))
        if len(form := _letters(one)) > _MIN_FRAGMENT_CHARS
    }
    places = {place for text in texts for place in _places(plain_prose(text), words, forms)}
    for record, quote in quotes:
        whole = _letters(shown := quote.before + quote.exact + quote.after)
        has_words = words.are_in(shown) or (not words.are_whole and any(form in whole for form in forms))
        ends = (whole[:_END_CHARS], whole[-_END_CHARS:])
        if has_words or any(end in place for end in ends for place in places):
            yield record, quote


def _places(text: str, words: Words, forms: Iterable[str]) -> Iterator[str]:
    """Yield a snippet of `text` around each occurrence of the erased words. `forms` are their spellings.

    A snippet adds under `_END_CHARS` characters a side, so any match of that length overlaps the words.
    """
    reach = _END_CHARS - _MIN_FRAGMENT_CHARS
    if words.are_whole:
        for hit in islice((one for one in words.hits(text) if not one.is_spared), _MAX_OCCURRENCES):
            begin, end = hit.pieces[0][0], hit.pieces[-1][1]
            before, after = text[max(begin - _NEAR_CHARS, 0) : begin], text[end : end + _NEAR_CHARS]
            yield _letters(before)[-reach:] + _letters(text[begin:end]) + _letters(after)[:reach]
        return
    text = _letters(text)
    for form in forms:
        at = -1
        for _ in range(_MAX_OCCURRENCES):
            if (at := text.find(form, at + 1)) < 0:
                break
            yield text[max(at - reach, 0) : at + len(form) + reach]


def _letters(text: str) -> str:
    # The dots stand between the cells of a table.
    return remove_whitespace(normalize("NFC", text)).casefold().replace("·", "")
