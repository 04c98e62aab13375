"""Texts that were extracted from documents."""

from __future__ import annotations

from sqlite_utils import Database

from pkn_protocol.records.codec import decode_record
from pkn_protocol.search.believed import document_of

_SCHEMA = (
    "CREATE TABLE document_text (doc INTEGER PRIMARY KEY, problem TEXT, text BLOB NOT NULL)",
    """CREATE TRIGGER document_text_went AFTER DELETE ON document
    BEGIN DELETE FROM document_text WHERE doc = old.doc; END""",
    """CREATE TRIGGER document_file_went AFTER UPDATE OF complete ON payload WHEN NOT new.complete
    BEGIN DELETE FROM document_text WHERE doc = new.record; END""",
)


def document_texts(db: Database) -> None:
    """Note all documents as unread: earlier programs read only PDFs, and missed the text of many."""
    for statement in _SCHEMA:
        db.execute(statement)
    # Most records are Markdown notes, and need not be decoded. These bytes are their type in CBOR.
    rows = db.conn.execute(
        "SELECT doc, block FROM document JOIN record ON record.rowid = doc WHERE NOT instr(block, ?)",
        (b"\x6dtext/markdown",),
    )
    db.conn.executemany(
        "INSERT OR IGNORE INTO unread_document (doc) VALUES (?)",
        [(doc,) for doc, block in rows if document_of(decode_record(block)) is not None],
    )
