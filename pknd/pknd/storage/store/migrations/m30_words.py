"""The schema of the sorted list of all words, and of word forms in further languages."""

from __future__ import annotations

import json

from sqlite_utils import Database

from pkn_protocol.text.inflection import LOCAL_STEMMERS
from pkn_protocol.text.languages import primary
from pknd.storage.store.index.index import languages

_OLD_WORDS = r"""SELECT value FROM json_each('[' || replace(json_quote(old.words), '\n', '","') || ']')"""
_STATEMENTS = (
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
    for statement in _STATEMENTS:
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
