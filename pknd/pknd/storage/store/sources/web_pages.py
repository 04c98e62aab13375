"""Saved texts of the web pages that the user has bookmarked. Only the user's devices get them."""

import sqlite3
from collections.abc import Iterable

from pkn_protocol.caches import word_cache
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.saved_pages import PAGE_FIELD, SavedPage, decode_saved_page
from pkn_protocol.search.bookmarks import has_page, page_words
from pkn_protocol.search.documents import text_stems
from pkn_protocol.text.sketch import Sketch
from pknd.formats.capture.syntax.markdown_stripping import plain_prose
from pknd.storage.store.index.doubted_authors import is_doubted
from pknd.storage.store.records.items.hidden_comments import hidden_records
from pknd.storage.store.records.lookup import stored_versions
from pknd.storage.store.settings import OWNER

_MAX_INDEXED_CHARS = 256 * 1024
"""Limit on the searched text of a web page: some 40,000 words, indexed in tens of milliseconds."""


def saved_page(db: sqlite3.Connection, record: Record) -> SavedPage | None:
    """Read the web page that a version of a bookmark has saved."""
    if not has_page(record):
        return None
    if page := page_of_version(db, record):
        return page
    # A colleague, or a device that lacks the text, repeats only its sketch.
    for version in stored_versions(db, record.item_id):
        has_same_sketch = body_of(version.record).page_sketch == body_of(record).page_sketch
        if has_same_sketch and (page := page_of_version(db, version.record)):
            return page
    row = db.execute("SELECT text FROM web_page WHERE item = ?", (record.item_id,)).fetchone()
    return None if row is None else SavedPage(row[0])


def page_of_version(db: sqlite3.Connection, record: Record) -> SavedPage | None:
    """Read the web page that exactly this version of a bookmark has saved in private `hidden` records."""
    return decode_saved_page(
        hidden_record.record.extra for hidden_record in hidden_records(db, record.item_id, record.id)
    )


@word_cache(maxsize=16)
def plain_text(page: SavedPage) -> str:
    return (plain_prose(page.text) if page.is_markdown else page.text)[:_MAX_INDEXED_CHARS]


def web_page_text(db: sqlite3.Connection, record: Record) -> str | None:
    """Read a saved web page without its markup."""
    return None if (page := saved_page(db, record)) is None else plain_text(page)


def web_page_stems(db: sqlite3.Connection, record: Record) -> Sketch | None:
    """Return the word stems by which search finds a bookmark's web page.

    The stems come from the page's saved text. If no text is saved, they come from the sketch (a compact word
    list) in the record.

    The sketch is used only if the author is within the trust horizon, or the bookmark is in a circle. It is
    not used if one of the author's sketches has proved false.
    """
    if not has_page(record):
        return None
    if isinstance(record.body, Item) and (text := web_page_text(db, record)) is not None:
        return text_stems(record.body, text)
    is_near = db.execute("SELECT 1 FROM near WHERE author = ?", (record.author,)).fetchone() is not None
    in_circle = name_in(record.audience or "") is not None
    return page_words(record) if (is_near or in_circle) and not is_doubted(db, record.author) else None


def reindex_web_pages(db: sqlite3.Connection, authors: Iterable[bytes]) -> None:
    """Queue the bookmarks of `authors` for the background indexer.

    Call this for the authors who have entered or left the trust horizon.
    """
    for author in authors:
        _reindex(db, "kind = 'bookmark' AND author = ?", author)


def on_page_part_stored(db: sqlite3.Connection, hidden: Record) -> None:
    """Index a bookmark again when a part of its saved web page arrives later than the bookmark."""
    if PAGE_FIELD in hidden.extra and hidden.author == OWNER.get(db):
        _reindex(db, "item = ?", hidden.item_id)


def _reindex(db: sqlite3.Connection, condition: str, value: bytes) -> None:
    query = (
        f"SELECT doc FROM record JOIN document ON doc = record.rowid WHERE {condition} AND has_page_sketch"  # noqa: S608
    )
    rows = db.execute(query, (value,)).fetchall()
    db.executemany("DELETE FROM whole_document WHERE doc = ?", rows)
    db.executemany("INSERT OR IGNORE INTO unread_document (doc) VALUES (?)", rows)
