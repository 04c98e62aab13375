"""Migrations of the search index and of the texts that it reads, the oldest first."""

from __future__ import annotations

import json

from sqlite_utils import Database

from pkn_protocol.file_formats import LAID_OUT
from pkn_protocol.records.codec import decode_record
from pkn_protocol.search.believed import document_of
from pkn_protocol.text.inflection import LOCAL_STEMMERS
from pkn_protocol.text.languages import primary
from pknd.storage.store.index.index import languages
from pknd.storage.store.sources.web_pages import reindex_web_pages

_WHOLE_TEXTS = (
    # Documents indexed by their full text, not only their summary.
    "CREATE TABLE whole_document (doc INTEGER PRIMARY KEY)",
    # The words of each document, each after a line feed (`pknd.storage.store.index.vocabulary`).
    "CREATE TABLE document_words (doc INTEGER PRIMARY KEY, words TEXT NOT NULL)",
    # Documents whose text arrived or was deleted since indexing. plain: indexed by an earlier release,
    # without name postings.
    "CREATE TABLE unread_document (doc INTEGER PRIMARY KEY, plain INTEGER NOT NULL DEFAULT 0)",
    "INSERT INTO unread_document (doc, plain) SELECT doc, 1 FROM document",
    # Triggers keep the code that changes contents independent of the index.
    """CREATE TRIGGER document_came AFTER INSERT ON document
        WHEN NOT EXISTS (SELECT 1 FROM whole_document WHERE doc = new.doc)
        AND EXISTS (SELECT 1 FROM payload WHERE record = new.doc AND complete)
    BEGIN INSERT OR IGNORE INTO unread_document (doc) VALUES (new.doc); END""",
    """CREATE TRIGGER document_went AFTER DELETE ON document BEGIN
        DELETE FROM whole_document WHERE doc = old.doc;
        DELETE FROM unread_document WHERE doc = old.doc;
        DELETE FROM document_words WHERE doc = old.doc;
    END""",
    """CREATE TRIGGER text_is_here AFTER INSERT ON payload
        WHEN new.complete AND EXISTS (SELECT 1 FROM document WHERE doc = new.record)
        AND NOT EXISTS (SELECT 1 FROM whole_document WHERE doc = new.record)
    BEGIN INSERT OR IGNORE INTO unread_document (doc) VALUES (new.record); END""",
    """CREATE TRIGGER text_came_or_went AFTER UPDATE OF complete ON payload
        WHEN new.complete <> EXISTS (SELECT 1 FROM whole_document WHERE doc = new.record)
        AND EXISTS (SELECT 1 FROM document WHERE doc = new.record)
    BEGIN INSERT OR IGNORE INTO unread_document (doc) VALUES (new.record); END""",
)


def whole_texts(db: Database) -> None:
    """Mark all documents as unread, for the background reader."""
    for statement in _WHOLE_TEXTS:
        db.execute(statement)


def term_vectors(db: Database) -> None:
    """Note whole texts as unread again, so that they get their vectors in the background."""
    db.execute(
        "CREATE TABLE term_vector (doc INTEGER PRIMARY KEY, length INTEGER NOT NULL,"
        " tokens INTEGER NOT NULL, stems BLOB NOT NULL, sizes BLOB NOT NULL)"
    )
    db.execute(
        "CREATE TRIGGER term_vector_went AFTER DELETE ON document"
        " BEGIN DELETE FROM term_vector WHERE doc = old.doc; END"
    )
    db.execute("INSERT OR IGNORE INTO unread_document (doc) SELECT doc FROM whole_document")


_WEB_PAGES = (
    # The texts of the web pages behind bookmarks.
    "CREATE TABLE web_page (item BLOB PRIMARY KEY, text TEXT NOT NULL)",
    """CREATE TRIGGER bookmark_went AFTER DELETE ON record WHEN old.kind = 'bookmark' BEGIN
        DELETE FROM web_page WHERE item = old.item AND NOT EXISTS (
            SELECT 1 FROM record WHERE item = old.item AND +kind = 'bookmark'
        );
    END""",
)


def web_pages(db: Database) -> None:
    """Prepare the table. Earlier programs kept the words of others' web pages without indexing them."""
    for statement in _WEB_PAGES:
        db.execute(statement)
    reindex_web_pages(db.conn, [author for (author,) in db.execute("SELECT author FROM near")])


_DOCUMENT_TEXTS = (
    "CREATE TABLE document_text (doc INTEGER PRIMARY KEY, problem TEXT, text BLOB NOT NULL)",
    """CREATE TRIGGER document_text_went AFTER DELETE ON document
    BEGIN DELETE FROM document_text WHERE doc = old.doc; END""",
    """CREATE TRIGGER document_file_went AFTER UPDATE OF complete ON payload WHEN NOT new.complete
    BEGIN DELETE FROM document_text WHERE doc = new.record; END""",
)


def document_texts(db: Database) -> None:
    """Note all documents as unread: earlier programs read only PDFs, and missed the text of many."""
    for statement in _DOCUMENT_TEXTS:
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


def office_texts(db: Database) -> None:
    """Note office files as unread: earlier programs indexed their hidden parts, and misread cells."""
    rows = db.conn.execute("SELECT doc, block FROM document_text JOIN record ON record.rowid = doc")
    kinds = ((doc, document_of(decode_record(block))) for doc, block in rows)
    # A mail may have such a file attached.
    docs = [(doc,) for doc, kind in kinds if kind and kind.suffixes[0] in (*LAID_OUT, ".eml")]
    db.conn.executemany("INSERT OR IGNORE INTO unread_document (doc) VALUES (?)", docs)
    db.conn.executemany("DELETE FROM document_text WHERE doc = ?", docs)
    # So were the hidden elements of HTML files. These bytes are their type in CBOR.
    db.execute(
        "INSERT OR REPLACE INTO unread_document (doc, outdated)"
        " SELECT doc, 1 FROM whole_document JOIN record ON record.rowid = doc WHERE instr(block, ?)",
        [b"\x69text/html"],
    )


_OLD_WORDS = r"""SELECT value FROM json_each('[' || replace(json_quote(old.words), '\n', '","') || ']')"""
_WORDS = (
    # The sorted list of all words.
    "CREATE TABLE word (word TEXT PRIMARY KEY, documents INTEGER NOT NULL) WITHOUT ROWID",
    # Rows of document_words that `word` does not count yet.
    "CREATE TABLE uncounted_words (doc INTEGER PRIMARY KEY)",
    "INSERT INTO uncounted_words SELECT doc FROM document_words",
    """CREATE TRIGGER words_came AFTER INSERT ON document_words
    BEGIN INSERT INTO uncounted_words (doc) VALUES (new.doc); END""",
    f"""CREATE TRIGGER counted_words_go BEFORE DELETE ON document_words
        WHEN NOT EXISTS (SELECT 1 FROM uncounted_words WHERE doc = old.doc) BEGIN
        DELETE FROM word WHERE documents = 1 AND word IN ({_OLD_WORDS});
        UPDATE word SET documents = documents - 1 WHERE word IN ({_OLD_WORDS});
    END""",  # noqa: S608
    """CREATE TRIGGER words_went AFTER DELETE ON document_words
    BEGIN DELETE FROM uncounted_words WHERE doc = old.doc; END""",
    # outdated: the postings were made by other rules, so no difference to them can be worked out.
    "ALTER TABLE unread_document ADD COLUMN outdated INTEGER NOT NULL DEFAULT 0",
)


def words(db: Database) -> None:
    """Have texts in the newly stemmed languages read again in the background, with their comments."""
    for statement in _WORDS:
        db.execute(statement)
    stemmed = [lang for lang in languages(db.conn) if primary(lang) in LOCAL_STEMMERS]
    db.execute(
        "INSERT OR REPLACE INTO unread_document (doc, outdated)"
        " SELECT doc, 1 FROM document WHERE lang IN (SELECT value FROM json_each(?))",
        [json.dumps(stemmed)],
    )
    comments = db.execute(
        "INSERT OR IGNORE INTO unread_comment (record) SELECT rowid FROM record"
        " WHERE kind = 'comment' AND shown"
        " AND item IN (SELECT item FROM unread_document JOIN record ON record.rowid = doc WHERE outdated)"
        " RETURNING record"
    ).fetchall()
    db.conn.executemany("INSERT OR IGNORE INTO forgotten_document (doc) VALUES (?)", comments)
