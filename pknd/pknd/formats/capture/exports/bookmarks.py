"""Conversion of imported bookmarks into Markdown notes, one for each URL."""

from __future__ import annotations

from collections.abc import Generator, Iterable, Sequence

from pkn_protocol import amounts
from pkn_protocol.records.limits import URL_BYTES
from pkn_protocol.values import dataclass
from pknd.formats.capture.exports.conversion import ConversionOutput, Note, make_import_key
from pknd.formats.capture.secrets.addresses import private_url_reason

_WEB_SCHEMES = ("http://", "https://")
_MAX_TIMESTAMP_S = 100_000_000_000
TO_READ_TAG = "to-read"


@dataclass(slots=True)
class Bookmark:
    """Bookmark read from another program's export."""

    url: str
    title: str = ""
    note: str = ""
    created: int | None = None  # in seconds, milliseconds or microseconds
    tags: Sequence[str] = ()
    aliases: Sequence[str] = ()
    privacy_field: tuple[str, str] | None = None


def write_bookmarks(bookmarks: Iterable[Bookmark], out: ConversionOutput) -> Generator[int, None, None]:
    """Write bookmarks as note files, merging those with the same URL. Yield the count so far."""
    notes_by_url: dict[str, Note] = {}
    skipped = 0
    for bookmark in bookmarks:
        url = bookmark.url.strip()
        if not url.lower().startswith(_WEB_SCHEMES) or len(url.encode("utf-8", "replace")) > URL_BYTES:
            skipped += 1
            continue
        note = Note(
            " ".join(bookmark.title.split()) or url.split("://", 1)[1].rstrip("/"),
            bookmark.note.strip(),
            _to_milliseconds(bookmark.created),
            bookmark.tags,
            url,
            aliases=bookmark.aliases,
            privacy_field=bookmark.privacy_field,
        )
        notes_by_url[url] = note if url not in notes_by_url else _merge_notes(notes_by_url[url], note)
    out.report_skipped(skipped, "no web address (scripts, or pages of the browser itself)")
    sensitive_notes = [
        note for url, note in notes_by_url.items() if note.privacy_field is None and private_url_reason(url)
    ]
    for note in sensitive_notes:
        note.privacy_field = ("private", "true")
    if sensitive_notes:
        out.notices.append(
            f"{amounts.count(len(sensitive_notes), 'bookmark stays', 'bookmarks stay')} private:"
            " the address is in a private network, or has a password or token in it"
        )
    for url, note in notes_by_url.items():
        out.write_note(out.reserve_path((), note.title, ".md"), make_import_key(url), note)
        if out.note_count % 500 == 0:
            yield out.note_count


def _merge_notes(note: Note, duplicate: Note) -> Note:
    """Add the tags, privacy and text of `duplicate` to `note`, and keep the earlier date."""
    note.tags = (*note.tags, *duplicate.tags)
    note.privacy_field = note.privacy_field or duplicate.privacy_field
    if duplicate.body and duplicate.body not in note.body:
        note.body = f"{note.body}\n\n{duplicate.body}".strip()
    if note.created is None or (duplicate.created is not None and duplicate.created < note.created):
        note.created = duplicate.created
    return note


def _to_milliseconds(timestamp: int | None) -> int | None:
    """Convert a Unix time in seconds, milliseconds or microseconds to ms, dropping fractions of a second."""
    if not timestamp or timestamp < 0:
        return None
    while timestamp > _MAX_TIMESTAMP_S:
        timestamp //= 1000
    return timestamp * 1000
