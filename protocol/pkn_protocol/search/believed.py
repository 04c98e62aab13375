"""Which sketches can be the one of a text: a function of the record (SPEC, Search, Sketches that lie)."""

from __future__ import annotations

from functools import lru_cache

from pkn_protocol.file_formats import DOCUMENT_BY_TYPE, FileFormat, document_format
from pkn_protocol.file_formats import PDF as PDF
from pkn_protocol.records.model import Item, Payload, Record
from pkn_protocol.text.languages import STEMMERS, primary
from pkn_protocol.text.sketch import agrees_with_text

_TEXT_TYPES = ("text/", "application/json", "application/xml", "image/svg+xml")
_DEFAULT_LANG = "en"


def is_text(payload: Payload) -> bool:
    """Whether a payload is a text to be read, as its media type says."""
    return payload.type.startswith(_TEXT_TYPES)


def document_of(record: Record) -> FileFormat | None:
    """Return the format of an item's content, if its text must be extracted."""
    item = record.body
    if not isinstance(item, Item) or item.payload is None:
        return None
    return document_format(item.payload.type, item.name)


def analysed_as(item: Item) -> str:
    """The language in which the words of an item are read."""
    return _stemmed_as(item.lang or _DEFAULT_LANG)


@lru_cache(maxsize=256)
def _stemmed_as(tag: str) -> str:
    # Languages without a stemmer are all analysed alike; foreign names of languages make no caches.
    lang = primary(tag)
    return lang if lang in STEMMERS else ""


def counted_sketch(item: Item) -> bytes | None:
    """An item's sketch, if it counts until its text shows otherwise; it may still be no sketch at all.

    No text could ever show it where there is none to fetch: without a payload, or with an empty one, the text
    is title and address, and the sketch is made anew of these; a payload that is neither text nor document
    has none. The sketch of a document is never compared, since programs find different words.
    """
    sketch, payload = item.sketch, item.payload
    if sketch is None or (payload is not None and not (is_text(payload) or payload.type in DOCUMENT_BY_TYPE)):
        return None
    if payload is not None and payload.size:
        return sketch
    return sketch if agrees_with_text(sketch, item.title, "", analysed_as(item), item.url) else None
