"""Loading of item texts, in which search checks quoted phrases and picks the passages to show."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable
from dataclasses import replace
from functools import partial

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item
from pkn_protocol.records.recognised import SPEECH, Recognised, kind_of
from pkn_protocol.search.believed import counted_sketch, document_of
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.text.passage_index import without_heading
from pknd.formats.capture.parsed_content import ANALYSED_TEXT_BYTES
from pknd.formats.capture.syntax.html import seen_text
from pknd.formats.capture.syntax.transcripts import Paragraph, Transcript, transcript_of
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import read_text
from pknd.storage.store.index.document_texts import document_text
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.records.recognised import recognised_in
from pknd.storage.store.sources.web_pages import web_page_text

TEXT_BYTES = 512 * 1024
"""Bytes of a text that are read at first. The rest is read if the index points there."""


REMEMBERED_CHARS = 4 * 1024 * 1024
"""Maximum total length of the texts that one query caches in memory."""
TextOf = Callable[[sqlite3.Connection, StoredRecord], str | None]
"""Function that returns the visible text of an item, at most its first `TEXT_BYTES`; None if it is not
here."""


class PartialText(str):
    """Incomplete text, such as a long document's start. A phrase that it lacks may still be in the item."""

    __slots__ = ()


class Beginning(PartialText):
    """The first `TEXT_BYTES` of a text, with the function that reads all that the index has."""

    read_all: Callable[[sqlite3.Connection], str | None]


class ScannedPages(PartialText):
    """The recognised words of a document that is not here. Its sketch has those of its typed pages."""

    __slots__ = ()


def is_searchable(text: str | None) -> bool:
    """Tell whether this computer has all the words of a text that any index would have."""
    return text is not None and (isinstance(text, Beginning) or not isinstance(text, PartialText))


def whole_text(db: sqlite3.Connection, text: str) -> str:
    return (text.read_all(db) or text) if isinstance(text, Beginning) else text


class Texts:
    """Reader of item texts for search. `for_peers` omits saved web pages, so they are not quoted to peers."""

    def __init__(self, files: BlockFiles, *, for_peers: bool = False) -> None:
        self._for_peers = for_peers
        self._files = files

    def of(self, db: sqlite3.Connection, held: StoredRecord) -> str | None:
        """Return the visible text of an item; None if it is not here."""
        return self._read(db, held, is_whole=False)

    def _read(self, db: sqlite3.Connection, held: StoredRecord, *, is_whole: bool) -> str | None:
        item, most = held.record.body, ANALYSED_TEXT_BYTES if is_whole else TEXT_BYTES
        if (words := recognised_in(db, held.record)).paragraphs:
            return _with_recognised(db, held, words)
        found = document_of(held.record) and document_text(db, held.rowid, most=0 if is_whole else most)
        if found and found.text:
            # The cut may have taken a part of a character.
            is_cut = not is_whole and len(found.text.encode()) > most - 4
            return self._beginning(found.text, held) if is_cut else found.text
        text = read_text(db, self._files, held, most=most)
        if isinstance(item, Item) and has_page(held.record):
            web_page = None if self._for_peers else web_page_text(db, held.record)
            both = f"{text or ''}\n\n{without_heading(web_page or item.excerpt, item.title)}".strip()
            return PartialText(both) if web_page is None else both
        if text is None or not isinstance(item, Item) or item.payload is None:
            return None
        text = seen_text(text, item.payload.type)
        if item.payload.size <= most:
            return text
        if isinstance(text, Transcript) and not is_whole:
            # Later cues decide which names are speakers.
            return self._read(db, held, is_whole=True)
        return PartialText(text) if is_whole else self._beginning(text, held)

    def _beginning(self, text: str, held: StoredRecord) -> Beginning:
        beginning = Beginning(text)
        beginning.read_all = partial(self._read, held=held, is_whole=True)
        return beginning


def _with_recognised(db: sqlite3.Connection, held: StoredRecord, words: Recognised) -> str:
    if (kind := kind_of(held.record)) == SPEECH:
        return transcript_of([Paragraph(*one) for one in words.paragraphs])
    if extracted := document_text(db, held.rowid):
        return words.joined(kind, extracted.text)
    return (ScannedPages if counted_sketch(body_of(held.record)) else str)(words.joined(kind))


def indexed_item(db: sqlite3.Connection, held: StoredRecord) -> Item:
    """Return an item in the language of its index entries. A recording has that of its recognised words."""
    if (item := body_of(held.record)).lang is not None or kind_of(held.record) is None:
        return item
    row = db.execute("SELECT lang FROM document WHERE doc = ?", (held.rowid,)).fetchone()
    return replace(item, lang=row[0]) if row and row[0] else item


def no_text(_db: sqlite3.Connection, _held: StoredRecord) -> None:
    """Stand in for a `TextOf` where no text is to be read."""


def once_read(text_of: TextOf) -> TextOf:
    """Add a cache to the text loader `text_of`, because one search needs the same text several times."""
    known: dict[Cid, str] = {}
    left = REMEMBERED_CHARS

    def of(db: sqlite3.Connection, held: StoredRecord) -> str | None:
        nonlocal left
        text = known.get(held.record.id)
        if text is None:
            text = text_of(db, held)
            if text is not None and len(text) <= left:
                known[held.record.id] = text
                left -= len(text)
        return text

    return of
