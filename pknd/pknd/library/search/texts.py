"""Loading of item texts, in which search checks quoted phrases and picks the passages to show."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item
from pkn_protocol.search.believed import document_of
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.text.passage_index import without_heading
from pknd.formats.capture.syntax.html import seen_text
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import read_text
from pknd.storage.store.index.document_texts import document_text
from pknd.storage.store.records.lookup import Held
from pknd.storage.store.sources.web_pages import web_page_text

TEXT_BYTES = 512 * 1024
"""Number of bytes at the start of a text that are searched for phrases and passages."""


REMEMBERED_CHARS = 4 * 1024 * 1024
"""Maximum total length of the texts that one query caches in memory."""
TextOf = Callable[[sqlite3.Connection, Held], str | None]
"""Function that returns the visible text of an item, at most its first `TEXT_BYTES`; None if it is not
here."""


class PartialText(str):
    """Incomplete text, such as a long document's start. A phrase that it lacks may still be in the item."""

    __slots__ = ()


class Texts:
    """Reader of item texts for search. `for_peers` omits saved web pages, so they are not quoted to peers."""

    def __init__(self, files: BlockFiles, *, for_peers: bool = False) -> None:
        self._for_peers = for_peers
        self._files = files

    def of(self, db: sqlite3.Connection, held: Held) -> str | None:
        """Return the visible text of an item; None if it is not here."""
        item = held.record.body
        if (
            document_of(held.record)
            and (found := document_text(db, held.rowid, most=TEXT_BYTES))
            and found.text
        ):
            # The cut may have taken a part of a character.
            return PartialText(found.text) if len(found.text.encode()) > TEXT_BYTES - 4 else found.text
        text = read_text(db, self._files, held, most=TEXT_BYTES)
        if isinstance(item, Item) and has_page(held.record):
            web_page = None if self._for_peers else web_page_text(db, held.record)
            both = f"{text or ''}\n\n{without_heading(web_page or item.excerpt, item.title)}".strip()
            return PartialText(both) if web_page is None else both
        if text is None or not isinstance(item, Item) or item.payload is None:
            return None
        return seen_text(text, item.payload.type)


def no_text(_db: sqlite3.Connection, _held: Held) -> None:
    """Stand in for a `TextOf` where no text is to be read."""


def once_read(text_of: TextOf) -> TextOf:
    """Add a cache to the text loader `text_of`, because one search needs the same text several times."""
    known: dict[Cid, str] = {}
    left = REMEMBERED_CHARS

    def of(db: sqlite3.Connection, held: Held) -> str | None:
        nonlocal left
        text = known.get(held.record.id)
        if text is None:
            text = text_of(db, held)
            if text is not None and len(text) <= left:
                known[held.record.id] = text
                left -= len(text)
        return text

    return of
