"""Loading of the texts of items.

Search needs the texts to check quoted phrases, and to pick the passages to show. A plain `str` is a complete
text. An incomplete one is a `PartialText`, so a word that it lacks may still be in the item.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable
from dataclasses import replace
from functools import partial

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item, Payload
from pkn_protocol.records.recognised import SPEECH, RecognisedText, recognition_kind_of
from pkn_protocol.search.believed import counted_sketch, document_of
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.text.titles import without_title_heading
from pknd.base.memo import Memo, Slot
from pknd.formats.capture.parsed_content import MAX_ANALYSED_BYTES
from pknd.formats.capture.syntax.html import cut_after_table, ends_in_table, is_html, searchable_text
from pknd.formats.capture.syntax.transcripts import Paragraph, Transcript, transcript_of
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import read_text
from pknd.storage.store.index.document_texts import document_text
from pknd.storage.store.records.discussion.recognised import searchable_words
from pknd.storage.store.records.lookup import AnyRecord
from pknd.storage.store.sources.web_pages import web_page_text

FIRST_READ_BYTES = 512 * 1024
"""Number of bytes that are read from a text at first.

The rest of the text is read only if the index shows a match in it.
"""


MAX_CACHED_CHARS = 4 * 1024 * 1024
"""Maximum total length of the texts that one query caches in memory."""
_HTML_TEXTS = Memo(MAX_CACHED_CHARS)
"""A megabyte of tables takes a second to read, and a long text matches one query after another."""
TextLoader = Callable[[sqlite3.Connection, AnyRecord], str | None]
"""Function that returns an item's visible text, or None if the text is missing.

Of a long text, it returns only the first `FIRST_READ_BYTES`.
"""


class PartialText(str):
    """Incomplete text, such as a long document's start. A phrase that it lacks may still be in the item."""

    __slots__ = ()


class TextPrefix(PartialText):
    """First `FIRST_READ_BYTES` of a long text. `read_all` loads as much of the text as the index covers."""

    read_all: Callable[[sqlite3.Connection], str | None]


class ScannedPages(PartialText):
    """Text that OCR recognised in the scanned pages of a document whose file is not stored locally.

    The text is incomplete: the document's other pages are known only from its sketch (the published word
    list).
    """

    __slots__ = ()


def is_searchable(text: str | None) -> bool:
    """Tell whether the local `text` of an item is complete enough to search without asking a peer.

    It is if it has all the words that any peer could have indexed for the item.
    """
    return text is not None and (isinstance(text, TextPrefix) or not isinstance(text, PartialText))


def load_full_text(db: sqlite3.Connection, text: str) -> str:
    """Load the rest of `text` if it is a `TextPrefix`. Return any other text unchanged."""
    return (text.read_all(db) or text) if isinstance(text, TextPrefix) else text


class ItemTextReader:
    """Reader of item texts for search.

    With `for_peers`, the saved copies of web pages are left out, so that no passage from them is sent to a
    peer.
    """

    def __init__(self, files: BlockFiles, *, for_peers: bool = False) -> None:
        self._for_peers = for_peers
        self._files = files

    def read_text(self, db: sqlite3.Connection, version: AnyRecord) -> str | None:
        """Return the visible text of an item, or None if it is not stored locally."""
        return self._read(db, version, in_full=False)

    def _read(self, db: sqlite3.Connection, version: AnyRecord, *, in_full: bool) -> str | None:
        """Read the item's recognised words, or else the text that was extracted from it, or else its own."""
        if (recognised_words := searchable_words(db, version.record)).paragraphs:
            return _recognised_text(db, version, recognised_words)
        if document_of(version.record) and (text := self._read_extracted(db, version, in_full=in_full)):
            return text
        if has_page(version.record):
            return self._read_bookmark(db, version, _bytes_to_read(in_full=in_full))
        return self._read_payload(db, version, in_full=in_full)

    def _read_extracted(self, db: sqlite3.Connection, version: AnyRecord, *, in_full: bool) -> str:
        if not version.rowid:
            return ""
        extracted = document_text(db, version.rowid, max_bytes=0 if in_full else FIRST_READ_BYTES)
        text = extracted.text if extracted else ""
        # The cut may have taken a part of a character.
        is_cut = not in_full and len(text.encode()) > FIRST_READ_BYTES - 4
        return self._make_prefix(text, version) if is_cut else text

    def _read_bookmark(self, db: sqlite3.Connection, version: AnyRecord, max_bytes: int) -> str:
        """Read a bookmark's note and its saved web page. Without that page, the excerpt stands in for it."""
        item = body_of(version.record)
        note = read_text(db, self._files, version.record, max_bytes=max_bytes) or ""
        web_page = None if self._for_peers else web_page_text(db, version.record)
        text = f"{note}\n\n{without_title_heading(web_page or item.excerpt, item.title)}".strip()
        return PartialText(text) if web_page is None else text

    def _read_payload(self, db: sqlite3.Connection, version: AnyRecord, *, in_full: bool) -> str | None:
        max_bytes = _bytes_to_read(in_full=in_full)
        item = version.record.body
        if not isinstance(item, Item) or item.payload is None:
            return None
        if is_html(item.payload.type):
            text = self._read_html(db, version, item.payload, max_bytes)
        else:
            source = read_text(db, self._files, version.record, max_bytes=max_bytes)
            text = None if source is None else searchable_text(source, item.payload.type)
        if text is None or item.payload.size <= max_bytes:
            return text
        if in_full:
            return PartialText(text)
        prefix = self._make_prefix(text, version)
        # In a transcript, later cues decide which names are speakers.
        return prefix.read_all(db) if isinstance(text, Transcript) else prefix

    def _read_html(
        self, db: sqlite3.Connection, version: AnyRecord, payload: Payload, max_bytes: int
    ) -> str | None:
        # Taken before the read, so that the cache notices an erasure in between.
        slot: Slot[str] = _HTML_TEXTS.slot((version.record.id, max_bytes))
        source = read_text(db, self._files, version.record, max_bytes=max_bytes)
        if source is None:
            return None
        if slot.value is not None:
            return slot.value
        can_read_on = max_bytes < min(payload.size, MAX_ANALYSED_BYTES)
        if can_read_on and ends_in_table(source):
            whole_source = read_text(db, self._files, version.record, max_bytes=MAX_ANALYSED_BYTES)
            source = cut_after_table(whole_source or source, len(source))
        text = searchable_text(source, payload.type)
        return slot.store(text, len(text))

    def _make_prefix(self, text: str, version: AnyRecord) -> TextPrefix:
        prefix = TextPrefix(text)
        prefix.read_all = partial(self._read, version=version, in_full=True)
        return prefix


def _bytes_to_read(*, in_full: bool) -> int:
    return MAX_ANALYSED_BYTES if in_full else FIRST_READ_BYTES


def _recognised_text(db: sqlite3.Connection, version: AnyRecord, recognised: RecognisedText) -> str:
    if (kind := recognition_kind_of(version.record)) == SPEECH:
        return transcript_of([Paragraph(*paragraph) for paragraph in recognised.paragraphs])
    if version.rowid and (extracted := document_text(db, version.rowid)):
        return recognised.to_text(kind, extracted.text)
    return (ScannedPages if counted_sketch(body_of(version.record)) else str)(recognised.to_text(kind))


def indexed_item(db: sqlite3.Connection, version: AnyRecord) -> Item:
    """Return an item's body, with `lang` set to the language in which the item was indexed.

    A recording is indexed in the language of its transcript.
    """
    if (item := body_of(version.record)).lang is not None or recognition_kind_of(version.record) is None:
        return item
    row = db.execute("SELECT lang FROM document WHERE doc = ?", (version.rowid,)).fetchone()
    return replace(item, lang=row[0]) if row and row[0] else item


def no_text(_db: sqlite3.Connection, _stored: AnyRecord) -> None:
    """Stand in for a `TextLoader` where no text is to be read."""


def cached_text_loader(text_of: TextLoader) -> TextLoader:
    """Add a cache to the text loader `text_of`, because one search needs the same text several times."""
    cache: dict[Cid, str] = {}
    chars_left = MAX_CACHED_CHARS

    def load_text(db: sqlite3.Connection, version: AnyRecord) -> str | None:
        nonlocal chars_left
        text = cache.get(version.record.id)
        if text is None:
            text = text_of(db, version)
            if text is not None and len(text) <= chars_left:
                cache[version.record.id] = text
                chars_left -= len(text)
        return text

    return load_text
