"""Conversion of parsed content into the fields of an item's record, within the protocol's limits."""

from __future__ import annotations

from dataclasses import replace

from pkn_protocol.records import limits
from pkn_protocol.records.model import Item, Payload
from pknd.formats.capture.fields.language import language_note
from pknd.formats.capture.parsed_content import ANALYSED_TEXT_BYTES, ParsedContent
from pknd.formats.capture.syntax.comments import comment_spans
from pknd.formats.capture.syntax.excerpts import clipped
from pknd.formats.missing_text import SCANS
from pknd.library.publishing.analysis import Analysed, Wording

_MAX_BYTES_PER_CHAR = 4


def wording_of(parsed: ParsedContent, default_lang: str) -> Wording:
    """Select the input for text analysis from parsed content, with at most 4 MiB of text."""
    text = None if parsed.text is None else analysed_part(parsed.text)
    return Wording(
        parsed.title, text, parsed.excerpt, parsed.media_type, parsed.url, parsed.lang, default_lang
    )


def notes_on(parsed: ParsedContent) -> tuple[str, ...]:
    """List the warnings to show the user about parsed content, such as too many tags. Blocking."""
    notes = list(parsed.warnings)
    if parsed.missing_text is not None:
        hint = "; the setting recognise can make them findable" if parsed.problem in SCANS else ""
        notes.append(parsed.missing_text + hint)
    if (note := language_note(parsed.lang)) is not None:
        notes.append(note)
    if len(parsed.tags) > limits.TAGS:
        notes.append(f"it has {len(parsed.tags)} tags; only the first {limits.TAGS} are kept")
    return (*notes, *note_on_hidden(len(comment_spans(parsed.text or "", parsed.media_type))))


def note_on_hidden(count: int) -> tuple[str, ...]:
    """Build the notice that a text's `<!-- -->` comments stay private."""
    if count == 1:
        return ("its hidden comment stays on your computers",)
    return (f"its {count} hidden comments stay on your computers",) if count else ()


def analysed_part(text: str) -> str:
    """Cut a text to the part that analysis reads: its first 4 MiB of UTF-8 (SPEC, Text)."""
    if len(text) <= ANALYSED_TEXT_BYTES // _MAX_BYTES_PER_CHAR:
        return text
    return text.encode("utf-8", errors="replace")[:ANALYSED_TEXT_BYTES].decode("utf-8", errors="ignore")


def item_body(fields: Item, parsed: ParsedContent, analysed: Analysed, *, payload: Payload | None) -> Item:
    """Build the body of an item's record. Truncate long texts, and drop tags and links over the limit."""
    return replace(
        fields,
        title=analysed.title,
        own_title=fields.own_title if parsed.is_title_given is None else parsed.is_title_given,
        tags=tuple(clipped(tag, limits.TAG_BYTES) for tag in parsed.tags)[: limits.TAGS],
        lang=analysed.lang,
        excerpt=analysed.excerpt,
        sketch=analysed.packed,
        payload=payload,
        links=fields.links[: limits.LINKS],
        duration=min(parsed.duration_ms or fields.duration or 0, limits.TIME_MOST) or None,
        url=parsed.url,
        name=clipped(parsed.name, limits.NAME_BYTES) if parsed.name else None,
    )
