"""Creation and lookup of bookmarks. Publishing the same URL again updates the same item."""

from __future__ import annotations

import sqlite3
from dataclasses import replace

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Item
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.front_matter import read_front_matter
from pknd.formats.capture.parsed_content import CaptureError, ItemKind, ParsedContent
from pknd.social.trust.own_circles import PUBLIC
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.contents.reading import read_payload
from pknd.storage.store.records.lookup import StoredRecord, get_by_rowid
from pknd.storage.store.records.visibility import no_feed_entry_sql
from pknd.storage.store.sources.feeds import feed_title

_NOTE_TYPE = "text/markdown"


def make_bookmark(url: str, note: str | None, title: str | None) -> ParsedContent:
    """Build a bookmark from a URL and a Markdown note. Raises CaptureError if either is invalid."""
    if not url.lower().startswith(("http://", "https://")):
        raise CaptureError("bad-url", f"{url!r} is not a web address", "begin the address with https://")
    data = note.encode("utf-8") if note else None
    readers = read_front_matter(note or "").readers
    return ParsedContent(
        kind=ItemKind.BOOKMARK,
        title=title or title_from_url(url),
        media_type=_NOTE_TYPE,
        text=note or "",
        excerpt=(note or "") + "\n" + url,
        data=data,
        size=len(data or b""),
        url=url,
        audience=readers.audience,
        circle=readers.circle,
    )


def title_from_url(url: str) -> str:
    """Make a fallback title from a URL."""
    return url.partition("://")[2].rstrip("/")


def find_own_bookmark(
    db: sqlite3.Connection, me: AuthorId, url: str, *, kind: str, audience: str | None
) -> StoredRecord | None:
    """Find the user's newest bookmark of a URL, preferring a bookmark that is shared with `audience`.

    An item of the kind `kind`, such as a note, also counts as a bookmark if it has this URL.
    """
    rows = db.execute(
        "SELECT rowid FROM record WHERE author = ? AND kind IN (?, ?) AND head AND shown AND url = ?"  # noqa: S608
        f" AND {no_feed_entry_sql()}"
        " ORDER BY time DESC, rowid DESC",
        (me, ItemKind.BOOKMARK.value, kind, url.encode("utf-8", errors="replace").decode()),
    ).fetchall()
    bookmarks = [
        stored
        for (row,) in rows
        if (stored := get_by_rowid(db, row)) is not None and _is_bookmark_of(stored, url)
    ]
    return next(
        (stored for stored in bookmarks if audience == (stored.record.audience or PUBLIC)),
        next(iter(bookmarks), None),
    )


def is_feed_entry(db: sqlite3.Connection, stored: StoredRecord) -> bool:
    """Tell whether an item came from a feed."""
    return feed_title(db, stored.record) is not None


def _is_bookmark_of(stored: StoredRecord, url: str) -> bool:
    item = stored.record.body
    # A wiki page may have an address as well; its content is no note.
    return (
        isinstance(item, Item)
        and item.url == url
        and (item.payload is None or item.payload.type == _NOTE_TYPE)
    )


def read_bookmark_note(db: sqlite3.Connection, files: BlockFiles, item: Item) -> str:
    """Read the note of a bookmark. Raises DomainError if the note is not readable on this machine."""
    if item.payload is None:
        return ""
    try:
        return read_payload(db, files, item.payload).decode("utf-8", errors="replace")
    except (LookupError, ValueError, OriginalChanged) as error:
        raise DomainError(
            ErrorCode.UNREACHABLE,
            "the note of this bookmark is no longer readable here",
            "get its content again: a peer may have it",
        ) from error


def bookmark_with_note(
    previous: StoredRecord, item: Item, note: str, *, is_note_changed: bool
) -> ParsedContent:
    """Build a bookmark's next version: the title, tags and URL of `previous`, with the text `note`."""
    return replace(
        make_bookmark(item.url or "", note, item.title),
        kind=ItemKind(previous.record.kind),
        name=item.name,
        tags=item.tags,
        # The language of a changed note is detected again, unless the bookmark has its web page.
        lang=None if is_note_changed and item.page_sketch is None else item.lang,
        dated=previous.record.dated,
    )
