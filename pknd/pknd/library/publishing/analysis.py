"""Text analysis of new items: title, language, excerpt, search sketch, and word stems for the index.

A large import waits for a process to load this module, so it imports little.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from pkn_protocol.records import limits
from pkn_protocol.text.indexed import IndexedText, stems_for_index
from pkn_protocol.text.languages import guess_language
from pkn_protocol.text.sketch import item_text
from pkn_protocol.text.sketch_making import make_sketches
from pkn_protocol.text.vocabulary import listed_words
from pkn_protocol.text.whole import both_stems, read_stems
from pknd.formats.capture.syntax.excerpts import MARKDOWN, clipped, excerpt_of, markdown_excerpt
from pknd.formats.capture.syntax.html import seen_text


class Wording(NamedTuple):
    """Input of text analysis: the relevant fields of `Captured`, and the fallback language."""

    title: str
    text: str | None
    excerpt: str | None
    media_type: str
    url: str | None
    lang: str | None
    default_lang: str


class Analysed(NamedTuple):
    """Result of text analysis. `sketch` has all stems for the local index; `packed` goes into the record."""

    title: str
    lang: str | None
    excerpt: str = ""
    sketch: IndexedText | None = None
    packed: bytes | None = None


def analyse_items(items: Sequence[Wording]) -> list[Analysed]:
    """Find the language, excerpt and word stems of each item. CPU-heavy, so call it in a thread.

    An item without text, such as a picture, gets neither sketch nor excerpt.
    """
    read = [_read(one) for one in items]
    sketches = iter(make_sketches([stems for _, stems in read if stems is not None]))
    return [one if stems is None else one._replace(packed=next(sketches)) for one, stems in read]


def _read(item: Wording) -> tuple[Analysed, list[int] | None]:
    """Analyse one item. Return the result without its packed sketch, and the stems to pack."""
    # The title as it will be signed: others make the sketch again from the record and the text.
    title = clipped(" ".join(item.title.split()), limits.TITLE_BYTES) or "Untitled"
    if (text := item.text) is None:
        return Analysed(title, item.lang), None
    whole = item_text(title, text, item.url)
    lang = item.lang or guess_language(whole, item.default_lang)
    shown = text if item.excerpt is None else item.excerpt
    beginning = markdown_excerpt if item.media_type == MARKDOWN else excerpt_of
    excerpt = clipped(beginning(shown, item.title), limits.EXCERPT_BYTES)
    index = read_stems(whole, lang)
    stems, seen = index.analysed, seen_text(text, item.media_type)
    if seen is not text:
        index = read_stems(item_text(title, seen, item.url), lang)
    indexed = stems_for_index(index, listed_words(seen), both_stems(title, lang))
    return Analysed(title, lang, excerpt, indexed), stems
