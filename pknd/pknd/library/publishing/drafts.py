"""Conversion of parsed content into the fields of an item's record, within the protocol's limits."""

from __future__ import annotations

from dataclasses import replace

from pkn_protocol.records import limits
from pkn_protocol.records.model import Item, Payload
from pknd.formats.capture.captured import ANALYSED_TEXT_BYTES, Captured
from pknd.formats.capture.fields.language import language_note
from pknd.formats.capture.syntax.comments import comment_spans
from pknd.formats.capture.syntax.excerpts import clipped
from pknd.formats.missing_text import SCANS
from pknd.library.publishing.analysis import Analysed, Wording

_MOST_BYTES_A_CODE_POINT = 4


def wording_of(captured: Captured, default_lang: str) -> Wording:
    """Select the input for text analysis from parsed content, with at most 4 MiB of text."""
    text = None if captured.text is None else analysed_part(captured.text)
    return Wording(
        captured.title, text, captured.excerpt, captured.media_type, captured.url, captured.lang, default_lang
    )


def notes_on(captured: Captured) -> tuple[str, ...]:
    """List the warnings to show the user about parsed content, such as too many tags. Blocking."""
    notes = list(captured.warnings)
    if captured.missing_text is not None:
        hint = "; the setting recognise can make them findable" if captured.problem in SCANS else ""
        notes.append(captured.missing_text + hint)
    if (note := language_note(captured.lang)) is not None:
        notes.append(note)
    if len(captured.tags) > limits.TAGS:
        notes.append(f"it has {len(captured.tags)} tags; only the first {limits.TAGS} are kept")
    return (*notes, *note_on_hidden(len(comment_spans(captured.text or "", captured.media_type))))


def note_on_hidden(count: int) -> tuple[str, ...]:
    """Build the notice that a text's `<!-- -->` comments stay private."""
    if count == 1:
        return ("its hidden comment stays on your computers",)
    return (f"its {count} hidden comments stay on your computers",) if count else ()


def analysed_part(text: str) -> str:
    """Cut a text to the part that analysis reads: its first 4 MiB of UTF-8 (SPEC, Text)."""
    if len(text) <= ANALYSED_TEXT_BYTES // _MOST_BYTES_A_CODE_POINT:
        return text
    return text.encode("utf-8", errors="replace")[:ANALYSED_TEXT_BYTES].decode("utf-8", errors="ignore")


def item_body(fields: Item, captured: Captured, analysed: Analysed, *, payload: Payload | None) -> Item:
    """Build the body of an item's record. Truncate long texts, and drop tags and links over the limit."""
    return replace(
        fields,
        title=analysed.title,
        own_title=fields.own_title if captured.is_title_given is None else captured.is_title_given,
        tags=tuple(clipped(tag, limits.TAG_BYTES) for tag in captured.tags)[: limits.TAGS],
        lang=analysed.lang,
        excerpt=analysed.excerpt,
        sketch=analysed.packed,
        payload=payload,
        links=fields.links[: limits.LINKS],
        duration=min(captured.duration_ms or fields.duration or 0, limits.TIME_MOST) or None,
        url=captured.url,
        name=clipped(captured.name, limits.NAME_BYTES) if captured.name else None,
    )
