"""Search for comments that quote the words that an admin is erasing, even if they quote only a part."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from unicodedata import normalize

from pkn_protocol.records.model import Comment, Record
from pkn_protocol.text.passages import squeezed
from pknd.formats.capture.syntax.marks import plain_prose

_LEAST_CHARS = 3
"""Shortest fragment of the erased words that counts. A shorter one reveals nothing."""
_END_CHARS = 20
"""Number of characters at each end of a quote that are compared with the text around the erased words."""
_MOST_PLACES = 1000


def quoting(remarks: Iterable[Record], typed: str, texts: Iterable[str]) -> Iterator[Record]:
    """Yield the comments whose quote or its context reveals `typed`, the words that an admin is erasing.

    `texts` are the item's versions with these words. They show whether a quote starts or ends inside them.
    Such a quote counts too, if it has at least `_LEAST_CHARS` characters of the words.
    """
    quotes = [(one, one.body.quote) for one in remarks if isinstance(one.body, Comment) and one.body.quote]
    if not quotes:
        return
    # A quote has the words as readers see them.
    forms = {form for one in (typed, plain_prose(typed)) if len(form := _letters(one)) > _LEAST_CHARS}
    places = {place for text in texts for place in _places(_letters(plain_prose(text)), forms)}
    for record, quote in quotes:
        whole = _letters(quote.before + quote.exact + quote.after)
        ends = (whole[:_END_CHARS], whole[-_END_CHARS:])
        if any(form in whole for form in forms) or any(end in place for end in ends for place in places):
            yield record


def _places(text: str, forms: Iterable[str]) -> Iterator[str]:
    """Yield a snippet of `text` around each occurrence of the erased words. `forms` are their spellings.

    A snippet adds under `_END_CHARS` characters a side, so any match of that length overlaps the words.
    """
    reach = _END_CHARS - _LEAST_CHARS
    for form in forms:
        at = -1
        for _ in range(_MOST_PLACES):
            if (at := text.find(form, at + 1)) < 0:
                break
            yield text[max(at - reach, 0) : at + len(form) + reach]


def _letters(text: str) -> str:
    # The dots stand between the cells of a table.
    return squeezed(normalize("NFC", text)).casefold().replace("·", "")
