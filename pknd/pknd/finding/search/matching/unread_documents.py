"""Reindexing of documents whose text arrived or was removed after indexing (SPEC, On disk, Postings).

SQL triggers queue these documents in the table `unread_document`. Only changed index entries are written.
"""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Sequence
from dataclasses import replace

from pkn_protocol.file_formats import PAGE_NAMES
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.limits import TEXT_BYTES
from pkn_protocol.records.model import Item, Payload, Record
from pkn_protocol.records.recognised import NO_WORDS, Recognised, kind_of
from pkn_protocol.search.believed import analysed_as, counted_sketch, document_of
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.search.documents import indexed_text, item_stems, terms_of, without_sketch
from pkn_protocol.text.indexed import IndexedText
from pkn_protocol.text.languages import guess_language
from pkn_protocol.text.sketch import Sketch
from pkn_protocol.text.sketch_making import make_sketches
from pkn_protocol.text.sketches import decode_sketches
from pkn_protocol.values import value_class
from pknd.formats.capture.parsed_content import ANALYSED_TEXT_BYTES
from pknd.formats.capture.syntax.html import seen_text
from pknd.formats.capture.syntax.marks import markup_reader
from pknd.formats.missing_text import SCANS
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import read_text
from pknd.storage.store.index import term_vectors, vocabulary
from pknd.storage.store.index.document_texts import DocumentText, document_text, put_text
from pknd.storage.store.index.doubted_authors import all_doubted
from pknd.storage.store.index.index import NewDocument, add_documents, change_documents
from pknd.storage.store.index.postings import IndexedTerms
from pknd.storage.store.records.lookup import get_row
from pknd.storage.store.records.recognised import recognised_in

AT_ONCE = 500
"""Maximum number of documents in one batch."""
AT_ONCE_BYTES = 1024 * 1024
"""Rough limit on the text in one batch. A batch that drops postings rewrites many chunks of the index."""
_SAMPLE_PARAGRAPHS = 50


@value_class
class PendingDocument:
    """Current state of a document that waits to be reindexed.

    `is_whole`: the index has all words of its text. `is_here`: the text is on the disk. `text`: the raw text.
    `outdated`: its index entries were made by older rules. `extracted`: the text extracted from its file,
    such as a PDF. `kept`: the text of an earlier extraction. `words`: those recognised in its file.
    """

    doc: int
    record: Record
    public: bool
    is_whole: bool
    is_here: bool
    doubted: bool
    text: str | None
    extracted: DocumentText | None = None
    outdated: bool = False
    kept: DocumentText | None = None
    words: Recognised = NO_WORDS

    @property
    def file(self) -> Payload | None:
        """The document's file, such as a PDF, if text must be extracted from it. That may take seconds."""
        item, is_due = self.record.body, self.is_here and self.extracted is None
        return item.payload if isinstance(item, Item) and is_due and document_of(self.record) else None


@value_class
class Change:
    """Update of a document's index entries: a full rewrite (`anew`), or the terms `added` and `dropped`.

    `refuted` is true if the sketch of words in the record does not match the real text.
    """

    document: PendingDocument
    text: IndexedText | None = None
    anew: bool = False
    added: IndexedTerms | None = None
    dropped: Sequence[int] = ()
    refuted: bool = False


def unread(db: sqlite3.Connection, files: BlockFiles, slow: set[int]) -> list[PendingDocument]:
    """Load the next documents that wait to be reindexed, newest first.

    Documents that need text extraction come last, one at a time. `slow` remembers them between calls.
    """
    while found := _read(db, files, slow, among=False):
        slow.update(one.doc for one in found if one.file is not None)
        if texts := [one for one in found if one.file is None]:
            return texts
    while slow and not found:
        newest = max(slow)
        slow.remove(newest)
        found = _read(db, files, {newest}, among=True)
    return found


def _read(db: sqlite3.Connection, files: BlockFiles, docs: set[int], *, among: bool) -> list[PendingDocument]:
    """Load the newest waiting documents: only those in `docs` if `among` is true, else only the others."""
    rows = db.execute(
        "SELECT doc, outdated, public, doc IN (SELECT doc FROM whole_document),"
        " EXISTS (SELECT 1 FROM payload WHERE record = doc AND complete)"
        " FROM unread_document JOIN document USING (doc)"
        " WHERE (doc IN (SELECT value FROM json_each(?))) = ? ORDER BY doc DESC LIMIT ?",
        (json.dumps([*docs]), among, AT_ONCE),
    )
    found: list[PendingDocument] = []
    size, all_in_doubt = 0, all_doubted(db)
    for doc, outdated, public, is_whole, is_here in rows.fetchall():
        held = get_row(db, doc)
        if held is None:
            continue
        text = read_text(db, files, held, most=ANALYSED_TEXT_BYTES) if is_here else None
        kind = document_of(held.record) if is_whole and is_here and not outdated else None
        kept = document_text(db, doc) if kind and not term_vectors.passages_of(db, held) else None
        # Earlier releases kept no page breaks.
        is_final = kind and kept and kept.problem is None and kind.suffixes[0] not in PAGE_NAMES
        # Each further part of a long scan must not extract the file again.
        if (words := recognised_in(db, held.record)).parts and (scan := document_text(db, doc)):
            kept, is_final = scan, scan.problem in SCANS
        doubted = held.record.author in all_in_doubt
        found.append(
            PendingDocument(
                doc,
                _with_language(held.record, words),
                bool(public),
                bool(is_whole),
                bool(is_here),
                doubted,
                text,
                kept if is_final else None,
                outdated=bool(outdated),
                kept=kept,
                words=words,
            )
        )
        size += len(kept.text if kept else text or "") + TEXT_BYTES * len(words.parts)
        if size >= AT_ONCE_BYTES:
            break
    return found


def _with_language(record: Record, words: Recognised) -> Record:
    """Give a file that states no language that of its recognised words."""
    if not words.parts or (item := body_of(record)).lang is not None:
        return record
    sample = " ".join(one.text for one in words.paragraphs[:_SAMPLE_PARAGRAPHS])
    return replace(record, body=replace(item, lang=guess_language(sample, analysed_as(item))))


def changes_of(documents: Sequence[PendingDocument]) -> list[Change]:
    """Work out the index update for each document, and check its sketch against its real text."""
    if not documents:
        return []
    claimed = [_believed_sketch(one) for one in documents]
    analysed = [_analyse(one) for one in documents]
    made = make_sketches([stems or () for _, stems in analysed])
    changes = []
    for one, blob, sketch, (text, stems), true in zip(
        documents, claimed, decode_sketches(claimed).each(), analysed, made, strict=True
    ):
        change = _change_of(one, text, sketch)
        # A sketch that does not decode counts as none, as one by another analyser does.
        is_false = sketch is not None and stems is not None and blob != true
        changes.append(replace(change, refuted=True) if is_false else change)
    return changes


def _believed_sketch(one: PendingDocument) -> bytes:
    item = one.record.body
    return (counted_sketch(item) or b"") if isinstance(item, Item) and not one.doubted else b""


def _analyse(one: PendingDocument) -> tuple[IndexedText | None, list[int] | None]:
    """Split a document's text into word stems. Return (stems to index, stems to check its sketch against).

    Both are None if there is no text. The second is None if the sketch is not to be checked.
    """
    item = one.record.body
    source = (one.extracted.text if one.extracted else None) or one.text
    if one.words.parts:
        source = one.words.joined(kind_of(one.record), source or "")
    if source is None or not isinstance(item, Item) or item.payload is None:
        return None, None
    seen = seen_text(source, item.payload.type)
    stems = item_stems(item, seen)
    text = indexed_text(item, seen, stems, markup_reader(item.payload.type))
    if one.text is None or one.is_whole or item.lang is None:
        return text, None
    return text, (stems if seen == one.text else item_stems(item, one.text)).analysed


def _change_of(one: PendingDocument, text: IndexedText | None, sketch: Sketch | None) -> Change:
    item = one.record.body
    if text is not None and one.words.parts:
        # The typed pages of a file that is not here are known by its sketch.
        typed = sketch.classes if sketch is not None and one.extracted is None else {}
        return Change(one, replace(text, classes={**typed, **text.classes}), anew=True)
    if document_of(one.record) is not None:
        # Another release may have indexed other words. Those of a moved original stay.
        return Change(one, text, anew=not (one.is_here and one.is_whole and one.extracted is None))
    if one.outdated and (text is not None or not one.is_whole):
        return Change(one, text, anew=True)
    if one.is_whole or not isinstance(item, Item):
        # The words of a text that has gone are known only to the index. One that is here may lack its vector.
        return Change(one, text, anew=one.is_whole and not one.is_here)
    believed = without_sketch(one.record) if one.doubted else one.record
    before = terms_of(believed, sketch=sketch)
    after = terms_of(believed, text)
    if after.length != before.length or has_page(one.record):
        # Each posting says how long its document is. Only the index knows if a web page's words count.
        return Change(one, text, anew=True)
    added = {stem: kind for stem, kind in after.classes.items() if before.classes.get(stem) != kind}
    dropped = [stem for stem, kind in before.classes.items() if after.classes.get(stem) != kind]
    return Change(one, text, added=IndexedTerms(one.doc, added, after.length, one.public), dropped=dropped)


def apply(db: sqlite3.Connection, changes: Sequence[Change]) -> None:
    """Write changes in the caller's transaction, except for documents that have changed meanwhile."""
    due = _still_due(db, changes)
    change_documents(
        db,
        [one.added for one in due if one.added is not None],
        [(one.document.doc, stem) for one in due for stem in one.dropped],
        whole=[one.document.doc for one in due if one.text is not None and not one.anew],
    )
    term_vectors.put(db, ((one.document.doc, one.document.record, one.text) for one in due if not one.anew))
    vocabulary.put(
        db,
        (
            (one.document.doc, one.document.record, one.text.words)
            for one in due
            if not one.anew and one.text is not None
        ),
    )
    add_documents(
        db,
        [
            NewDocument(one.document.doc, _believed(one.document), one.document.public, one.text)
            for one in due
            if one.anew
        ],
    )
    # Last, since a trigger notes a new document without text as unread.
    db.execute("DELETE FROM unread_document WHERE doc IN (SELECT value FROM json_each(?))", (_docs(due),))
    for one in due:
        if one.document.extracted is not None:
            put_text(db, one.document.doc, one.document.extracted)


def _believed(one: PendingDocument) -> Record:
    """Return the record to index. Text extracted from its file, such as a PDF, replaces its sketch."""
    return one.record if one.extracted is None else without_sketch(one.record)


def _still_due(db: sqlite3.Connection, changes: Sequence[Change]) -> list[Change]:
    """Keep only the changes whose documents have not changed since they were loaded.

    SQLite reuses row numbers, and a text may have been removed.
    """
    now = set(
        db.execute(
            "SELECT doc, record.id, EXISTS (SELECT 1 FROM payload WHERE record = doc AND complete)"
            " FROM unread_document CROSS JOIN record ON record.rowid = doc"
            " WHERE doc IN (SELECT value FROM json_each(?))",
            (_docs(changes),),
        )
    )
    same = (one for one in changes if (one.document.doc, one.document.record.id, one.document.is_here) in now)
    return [one for one in same if recognised_in(db, one.document.record) == one.document.words]


def _docs(changes: Sequence[Change]) -> str:
    return json.dumps([one.document.doc for one in changes])


def has_unread(db: sqlite3.Connection) -> bool:
    """Tell whether any texts or comments still wait to be indexed."""
    [unread] = db.execute(
        "SELECT EXISTS (SELECT 1 FROM unread_document) OR EXISTS (SELECT 1 FROM unread_comment)"
    ).fetchone()
    return bool(unread)
