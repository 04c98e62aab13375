-- Searches that keep looking. They belong to one computer, so they are no rows of `watch`.
CREATE TABLE ongoing_search (
    number INTEGER PRIMARY KEY AUTOINCREMENT,
    name TEXT NOT NULL UNIQUE COLLATE NOCASE,
    words TEXT NOT NULL,
    filters TEXT NOT NULL,
    device BLOB NOT NULL,
    began INTEGER NOT NULL,
    checked INTEGER NOT NULL,
    nodes_left INTEGER NOT NULL,
    has_ended INTEGER NOT NULL DEFAULT 0,
    end_seen INTEGER
);
CREATE TABLE ongoing_person (
    search INTEGER NOT NULL REFERENCES ongoing_search(number) ON DELETE CASCADE,
    person BLOB NOT NULL,
    attempts INTEGER NOT NULL DEFAULT 0,
    answered_by BLOB,
    PRIMARY KEY (search, person)
) WITHOUT ROWID;
CREATE TABLE ongoing_result (
    search INTEGER NOT NULL REFERENCES ongoing_search(number) ON DELETE CASCADE,
    item BLOB NOT NULL,
    state TEXT NOT NULL,
    position INTEGER NOT NULL,
    PRIMARY KEY (search, item)
) WITHOUT ROWID;
CREATE TABLE ongoing_news (
    seq INTEGER PRIMARY KEY AUTOINCREMENT,
    search INTEGER NOT NULL REFERENCES ongoing_search(number) ON DELETE CASCADE,
    item BLOB
);

-- The result for whose sake an unopened copy is stored: its own item, or one that links to it.
ALTER TABLE supplied ADD COLUMN reserved_for BLOB;

-- The notes of leads that saved searches have reported, each with the partner for whom it counts.
CREATE TABLE lead_match (
    item BLOB PRIMARY KEY,
    partner BLOB NOT NULL,
    time INTEGER NOT NULL
) WITHOUT ROWID;

-- Documents that are new or have got their text. Unlike `arrival`, this queue has those of leads too.
CREATE TABLE unmatched_document (
    seq INTEGER PRIMARY KEY AUTOINCREMENT,
    doc INTEGER NOT NULL
);
CREATE VIEW document_to_match AS
    SELECT rowid AS doc FROM record WHERE +author <> (SELECT value FROM setting WHERE key = 'owner') AND (
        EXISTS (SELECT 1 FROM ongoing_search WHERE NOT has_ended)
        OR (+author IN lead AND EXISTS (SELECT 1 FROM watch))
    );
CREATE TRIGGER summary_to_match AFTER INSERT ON document
    WHEN EXISTS (SELECT 1 FROM ongoing_search) OR EXISTS (SELECT 1 FROM watch)
BEGIN INSERT INTO unmatched_document (doc) SELECT doc FROM document_to_match WHERE doc = new.doc; END;
CREATE TRIGGER text_to_match AFTER INSERT ON whole_document
    WHEN EXISTS (SELECT 1 FROM ongoing_search) OR EXISTS (SELECT 1 FROM watch)
BEGIN INSERT INTO unmatched_document (doc) SELECT doc FROM document_to_match WHERE doc = new.doc; END;
