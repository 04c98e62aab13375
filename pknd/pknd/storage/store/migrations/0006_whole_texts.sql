-- Mark all documents as unread, for the background reader.

-- Documents indexed by their full text, not only their summary.
CREATE TABLE whole_document (doc INTEGER PRIMARY KEY);
-- The words of each document, each after a line feed (`pknd.storage.store.index.vocabulary`).
CREATE TABLE document_words (doc INTEGER PRIMARY KEY, words TEXT NOT NULL);
-- Documents whose text arrived or was deleted since indexing. plain: indexed by an earlier release,
-- without name postings.
CREATE TABLE unread_document (doc INTEGER PRIMARY KEY, plain INTEGER NOT NULL DEFAULT 0);
INSERT INTO unread_document (doc, plain) SELECT doc, 1 FROM document;
-- Triggers keep the code that changes contents independent of the index.
CREATE TRIGGER document_came AFTER INSERT ON document
    WHEN NOT EXISTS (SELECT 1 FROM whole_document WHERE doc = new.doc)
    AND EXISTS (SELECT 1 FROM payload WHERE record = new.doc AND complete)
BEGIN INSERT OR IGNORE INTO unread_document (doc) VALUES (new.doc); END;
CREATE TRIGGER document_went AFTER DELETE ON document BEGIN
    DELETE FROM whole_document WHERE doc = old.doc;
    DELETE FROM unread_document WHERE doc = old.doc;
    DELETE FROM document_words WHERE doc = old.doc;
END;
CREATE TRIGGER text_is_here AFTER INSERT ON payload
    WHEN new.complete AND EXISTS (SELECT 1 FROM document WHERE doc = new.record)
    AND NOT EXISTS (SELECT 1 FROM whole_document WHERE doc = new.record)
BEGIN INSERT OR IGNORE INTO unread_document (doc) VALUES (new.record); END;
CREATE TRIGGER text_came_or_went AFTER UPDATE OF complete ON payload
    WHEN new.complete <> EXISTS (SELECT 1 FROM whole_document WHERE doc = new.record)
    AND EXISTS (SELECT 1 FROM document WHERE doc = new.record)
BEGIN INSERT OR IGNORE INTO unread_document (doc) VALUES (new.record); END;
