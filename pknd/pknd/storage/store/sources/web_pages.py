"""Readable texts of the web pages behind own bookmarks. They never leave this machine."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.rosters import name_in
from pkn_protocol.search.bookmarks import has_page, page_words
from pkn_protocol.search.documents import text_stems
from pkn_protocol.text.sketch import Sketch
from pknd.storage.store.index.doubted_authors import is_doubted


def put_web_page(db: sqlite3.Connection, item: Cid, text: str) -> None:
    db.execute("INSERT OR REPLACE INTO web_page (item, text) VALUES (?, ?)", (item, text))


def web_page_text(db: sqlite3.Connection, record: Record) -> str | None:
    """Read the text of a bookmark's web page, if this machine fetched it."""
    if not has_page(record):
        return None
    row = db.execute("SELECT text FROM web_page WHERE item = ?", (record.item_id,)).fetchone()
    return None if row is None else str(row[0])


def counted_web_page(db: sqlite3.Connection, record: Record) -> Sketch | None:
    """Return the stems of a bookmark's web page that count here: those of its text, or the claim of an author
    within the horizon or in a circle."""
    if not has_page(record):
        return None
    if isinstance(record.body, Item) and (text := web_page_text(db, record)) is not None:
        return text_stems(record.body, text)
    is_near = db.execute("SELECT 1 FROM near WHERE author = ?", (record.author,)).fetchone() is not None
    in_circle = name_in(record.audience or "") is not None
    return page_words(record) if (is_near or in_circle) and not is_doubted(db, record.author) else None


def reindex_web_pages(db: sqlite3.Connection, authors: Iterable[bytes]) -> None:
    """Let the background reader index the bookmarks of authors who entered or left the horizon."""
    for author in authors:
        rows = db.execute(
            "SELECT doc FROM record JOIN document ON doc = record.rowid"
            " WHERE kind = 'bookmark' AND author = ? AND has_page_sketch",
            (author,),
        ).fetchall()
        db.executemany("DELETE FROM whole_document WHERE doc = ?", rows)
        db.executemany("INSERT OR IGNORE INTO unread_document (doc) VALUES (?)", rows)
