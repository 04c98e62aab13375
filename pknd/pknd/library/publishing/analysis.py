"""Text analysis of new items: finds the language, a short preview, and the word stems for search.

Keep this module's imports few. A bulk import of files waits for a process to load it.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from pkn_protocol.records import limits
from pkn_protocol.text.indexed import IndexedText, index_text
from pkn_protocol.text.languages import guess_language
from pkn_protocol.text.sketch import item_text
from pkn_protocol.text.sketch_making import make_sketches
from pkn_protocol.text.whole import read_stems
from pknd.formats.capture.syntax.excerpts import MARKDOWN, clipped, excerpt_of, markdown_excerpt
from pknd.formats.capture.syntax.html import seen_text
from pknd.formats.capture.syntax.marks import markup_reader
from pknd.formats.capture.syntax.transcripts import read_transcript


class Wording(NamedTuple):
    """The parts of an item that text analysis reads."""

    title: str
    text: str | None
    excerpt: str | None
    media_type: str
    url: str | None
    lang: str | None
    default_lang: str  # used if no language is detected


class Analysed(NamedTuple):
    """Result of analysing an item's text: cleaned title, language, preview, and word stems for search."""

    title: str
    lang: str | None
    excerpt: str = ""
    sketch: IndexedText | None = None  # all stems, for the local index
    packed: bytes | None = None  # the stems in compact form, for the record that peers get


def analyse_items(items: Sequence[Wording]) -> list[Analysed]:
    """Find each item's language, preview and word stems. CPU-heavy, so call it in a thread."""
    read = [_read(one) for one in items]
    sketches = iter(make_sketches([stems for _, stems in read if stems is not None]))
    return [one if stems is None else one._replace(packed=next(sketches)) for one, stems in read]


def _read(item: Wording) -> tuple[Analysed, list[int] | None]:
    """Analyse one item's text. Return the result and the text's word stems."""
    # The title as it will be signed: others make the sketch again from the record and the text.
    title = clipped(" ".join(item.title.split()), limits.TITLE_BYTES) or "Untitled"
    if (text := item.text) is None:
        return Analysed(title, item.lang), None
    whole = item_text(title, text, item.url)
    lang = item.lang or guess_language(whole, item.default_lang)
    shown = read_transcript(text, item.media_type) or (text if item.excerpt is None else item.excerpt)
    beginning = markdown_excerpt if item.media_type == MARKDOWN else excerpt_of
    excerpt = clipped(beginning(shown, item.title), limits.EXCERPT_BYTES)
    index = read_stems(whole, lang)
    stems, seen = index.analysed, seen_text(text, item.media_type)
    if seen is not text:
        index = read_stems(item_text(title, seen, item.url), lang)
    indexed = index_text(
        seen, index, lang, title=title, excerpt=excerpt, strip_markup=markup_reader(item.media_type)
    )
    return Analysed(title, lang, excerpt, indexed), stems  # the caller encodes many items' stems in bulk
