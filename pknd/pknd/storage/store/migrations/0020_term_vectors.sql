-- Note whole texts as unread again, so that they get their vectors in the background.

CREATE TABLE term_vector (
    doc INTEGER PRIMARY KEY, length INTEGER NOT NULL, tokens INTEGER NOT NULL, stems BLOB NOT NULL,
    sizes BLOB NOT NULL
);
CREATE TRIGGER term_vector_went AFTER DELETE ON document
    BEGIN DELETE FROM term_vector WHERE doc = old.doc; END;
INSERT OR IGNORE INTO unread_document (doc) SELECT doc FROM whole_document;
