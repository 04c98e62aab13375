"""Metadata, document text and thumbnails of stored contents, computed on demand."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Callable
from dataclasses import replace
from itertools import starmap
from typing import TypeVar

from pkn_protocol.control.items import ItemDetail, TimedParagraph
from pkn_protocol.control.recognition import NO_WORDS, READ, UNREADABLE, RecognitionOutcome
from pkn_protocol.control.status import Alert
from pkn_protocol.file_formats import PAGE_BREAK, STRUCTURED_SUFFIXES, suffix_of
from pkn_protocol.records.ids import AuthorId, Cid, parse_cid
from pkn_protocol.records.model import Item, Payload
from pkn_protocol.records.payload import BadChunk, BadManifest
from pkn_protocol.records.recognised import SPEECH, RecognisedText, recognition_kind_of
from pkn_protocol.search.believed import document_of
from pknd.base.memo import Memo, Slot
from pknd.base.threads import background_threads
from pknd.formats.media.facts import PICTURE_TYPES, Facts
from pknd.formats.media.reader import MediaReader, Read, is_medium
from pknd.formats.missing_text import GAPS, SCANS, Problem, missing_text
from pknd.library.contents.parts import part_reader
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.contents.recognition import RecognitionJob, job_of
from pknd.storage.store.index.document_texts import DocumentText, document_text, problems_of
from pknd.storage.store.records.lookup import StoredRecord, get, get_row
from pknd.storage.store.records.recognised import stored_words
from pknd.storage.store.store import Store

SMALL_PIXELS = 480
SHOWN_CHARS = 1024 * 1024
"""Maximum length of the text shown for a document, about 400 printed pages."""
_PARTLY_RECOGNISED = "only a part of its words has been recognised"
_MAX_LISTED_DOCUMENTS = 10
_MAX_CACHE_ENTRIES = 256
"""Number of entries in each cache. A thumbnail takes some 20 KB."""
_MAX_LAYOUTS = 4
"""Number of cached HTML renderings of documents. Each may take megabytes.

They are cached because the browser requests a rendering's pictures right after the rendering.
"""
_Found = TypeVar("_Found")


class Media:
    """Service that extracts and caches media metadata, document text and thumbnails in a worker thread."""

    def __init__(self, store: Store, reader: MediaReader) -> None:
        self._store = store
        self.reader = reader
        self._thread = background_threads(1, "pkn-media")
        self._facts, self._small = Memo(_MAX_CACHE_ENTRIES), Memo(_MAX_CACHE_ENTRIES)
        self._layouts = Memo(_MAX_LAYOUTS)

    async def layout(self, held: StoredRecord, *, retries: bool = True) -> Facts | None:
        """Render a stored document as HTML. Return None if it is unsupported or not downloaded."""
        kind, key = document_of(held.record), held.record.id
        if kind is None or kind.suffixes[0] not in STRUCTURED_SUFFIXES:
            return None
        slot: Slot[Facts] = self._layouts.slot(key)
        if (found := slot.value) is None or (retries and found.problem is Problem.BUSY):
            found = await self._read_now(
                held, lambda payload, part: self.reader.layout(kind, part, payload.size)
            )
            if found is not None and found.problem is not Problem.READER:
                slot.keep(found)
        return found

    async def picture(self, held: StoredRecord, number: str) -> tuple[str, bytes] | None:
        """Return the media type and bytes of picture `number` in a document's HTML rendering."""
        layout = await self.layout(held, retries=False)
        name = {str(at): one for at, one in enumerate(layout.pictures if layout else ())}.get(number, "")
        if (kind := PICTURE_TYPES.get(suffix_of(name))) is None:
            return None
        data = await self._read_now(held, lambda payload, part: self.reader.picture(name, part, payload.size))
        return None if data is None else (kind, data)

    async def facts(self, held: StoredRecord) -> Facts:
        """Return an item's media metadata, such as width. It is empty if the content is unreadable."""

        def read(payload: Payload, part: Read) -> Facts | None:
            return self.reader.facts(payload.type, part, payload.size, text=False)

        return await self._read(held, self._facts, read) or Facts()

    async def text(self, held: StoredRecord) -> str | None:
        """Return the text extracted from a document, if it has any."""
        found = await self.document(held)
        return None if found is None else found.text or None

    async def document(self, held: StoredRecord) -> DocumentText | None:
        """Extract the text of a stored document, such as a PDF."""
        if (kind := document_of(held.record)) is None:
            return None
        if (kept := await self._store.read(lambda db: document_text(db, held.rowid))) is not None:
            return kept

        # It is an earlier version, or the background reader has not reached it.
        def read(payload: Payload, part: Read) -> DocumentText:
            facts = self.reader.document(kind, part, payload.size)
            return DocumentText(facts.text, facts.problem)

        # None if the document is not downloaded.
        return await self._read_now(held, read)

    async def with_document(self, detail: ItemDetail, held: StoredRecord) -> ItemDetail:
        """Add a file's extracted text and recognised words to the details shown for an item."""
        found = await self.document(held)
        shown = detail if found is None else _with_text(detail, found.text, found.missing_text)
        # An episode's page shows the words of its recording. No search for them leads to a transcript.
        if detail.media_type == "text/plain" and detail.spoken:
            return shown
        if not (detail.kind == "file" or detail.recordings):
            return shown
        file = parse_cid(detail.recordings[0].id) if detail.recordings else held.record.id
        return await self._store.read(lambda db: _with_words(db, shown, found or DocumentText(""), file))

    async def alerts(self, me: AuthorId) -> list[Alert]:
        """Report the user's documents whose text could not be extracted, grouped by reason."""

        def work(db: sqlite3.Connection) -> list[Alert]:
            rows: dict[str | None, list[int]] = {}
            for row, problem, has_text in problems_of(db, me):
                held = get_row(db, row) if problem in SCANS else None
                if held is None or not stored_words(db, held.record).is_complete:
                    rows.setdefault(missing_text(problem, in_part=has_text), []).append(row)
            return [Alert("missing-text", f"{_named(db, some)}: {said}") for said, some in rows.items()]

        return await self._store.read(work)

    async def small_picture(self, held: StoredRecord) -> bytes | None:
        """Return a JPEG thumbnail of a picture, or of an audio file's cover."""

        def read(payload: Payload, part: Read) -> bytes | None:
            return self.reader.small_picture(payload.type, part, payload.size, most=SMALL_PIXELS)

        return await self._read(held, self._small, read)

    async def _read(
        self,
        held: StoredRecord,
        known: Memo,
        read: Callable[[Payload, Read], _Found | None],
    ) -> _Found | None:
        item = held.record.body
        payload = item.payload if isinstance(item, Item) else None
        if payload is None or not is_medium(payload.type):
            return None
        # The id of a record, not of its content: that of a sealed one is another each time anyway.
        slot: Slot[tuple[_Found | None]] = known.slot(held.record.id)
        if (found := slot.value) is None:
            if not await self._store.read(lambda db: is_complete(db, held.rowid)):
                return None
            found = slot.keep((await self._read_now(held, read),))
        return found[0]

    async def _read_now(
        self, held: StoredRecord, read: Callable[[Payload, Read], _Found | None]
    ) -> _Found | None:
        item = held.record.body
        payload = item.payload if isinstance(item, Item) else None
        if payload is None or not await self._store.read(lambda db: is_complete(db, held.rowid)):
            return None

        def work() -> _Found | None:
            try:
                return read(payload, part_reader(self._store, payload))
            except (LookupError, OriginalChanged, BadManifest, BadChunk):
                return None

        return await asyncio.get_running_loop().run_in_executor(self._thread, work)

    def close(self) -> None:
        """End the worker thread and the child process that parses media."""
        self.reader.close()
        self._thread.shutdown(cancel_futures=True)


def _with_text(detail: ItemDetail, text: str, missing: str | None) -> ItemDetail:
    return replace(
        detail,
        document_text=text[:SHOWN_CHARS].replace(PAGE_BREAK, "") or None,
        document_cut=len(text) > SHOWN_CHARS,
        missing_text=missing,
    )


def _with_words(db: sqlite3.Connection, detail: ItemDetail, found: DocumentText, file: Cid) -> ItemDetail:
    """Add the recognised words of a file to the details of an item that shows it."""
    if (held := get(db, file)) is None:
        return detail
    words, kind, missing = stored_words(db, held.record), recognition_kind_of(held.record), found.missing_text
    if not detail.spoken:
        detail = replace(detail, recognition=_outcome(job_of(db, held), words))
    if not words.parts:
        return detail
    spoken = tuple(starmap(TimedParagraph, words.paragraphs)) if kind == SPEECH else ()
    if detail.spoken:
        # The transcript came later, and is better. Search still finds the recording by these words.
        return replace(detail, recognised=bool(spoken), heard=spoken)
    if found.problem is None or found.problem in SCANS:
        missing = None if words.is_complete and not words.has_gaps else _PARTLY_RECOGNISED
    if detail.kind == "file":
        detail = _with_text(detail, words.to_text(kind, found.text), missing)
    return replace(detail, recognised=bool(words.paragraphs), spoken=spoken)


def _outcome(job: RecognitionJob, words: RecognisedText) -> RecognitionOutcome | None:
    """Tell what came of a file. Another computer may have read what this one could not."""
    if words.has_gaps or (job.problem and not words.is_complete):
        return RecognitionOutcome(UNREADABLE, job.problem or GAPS)
    if job.no_words and not words.paragraphs:
        return RecognitionOutcome(NO_WORDS, job.no_words)
    return RecognitionOutcome(READ) if words.paragraphs else None


def _named(db: sqlite3.Connection, rows: list[int]) -> str:
    items = [
        held.record.body for row in rows[:_MAX_LISTED_DOCUMENTS] if (held := get_row(db, row)) is not None
    ]
    names = ", ".join(item.name or item.title for item in items if isinstance(item, Item))
    if len(rows) == 1:
        return names
    return f"each of {len(rows)} documents ({names}{', ...' if len(rows) > _MAX_LISTED_DOCUMENTS else ''})"
