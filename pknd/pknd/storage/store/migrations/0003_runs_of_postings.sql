-- Rebuild the index with postings in sorted arrays instead of rows.

DROP TABLE posting;
DROP TABLE recent_posting;
DROP TABLE document;
CREATE TABLE document (
    doc INTEGER PRIMARY KEY, length INTEGER NOT NULL, public INTEGER NOT NULL, lang TEXT NOT NULL
);
-- Number and total length of documents by language.
CREATE TABLE document_total (
    public INTEGER, lang TEXT, documents INTEGER NOT NULL, length INTEGER NOT NULL,
    PRIMARY KEY (public, lang)
) WITHOUT ROWID;
-- Removed documents that may still have postings.
CREATE TABLE forgotten_document (doc INTEGER PRIMARY KEY);
CREATE TABLE recent_posting (
    rowid INTEGER PRIMARY KEY, count INTEGER NOT NULL, stems BLOB NOT NULL, codes BLOB NOT NULL,
    entries BLOB NOT NULL
);
CREATE TABLE posting_run (run INTEGER PRIMARY KEY, level INTEGER NOT NULL, target INTEGER);
-- Large columns come last, so that SQLite can skip them.
CREATE TABLE posting (
    rowid INTEGER PRIMARY KEY, run INTEGER NOT NULL, first INTEGER NOT NULL, last INTEGER NOT NULL,
    count INTEGER NOT NULL, stems BLOB NOT NULL, ends BLOB NOT NULL, publics BLOB NOT NULL,
    codes BLOB NOT NULL, entries BLOB NOT NULL
);
CREATE UNIQUE INDEX posting_first ON posting(run, first);
REPLACE INTO recomputation (name) VALUES ('documents');
