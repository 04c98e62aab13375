-- The latest changes of the index, by which answers to peers keep their list of documents up to date.
CREATE TABLE document_change (
    seq INTEGER PRIMARY KEY,
    doc INTEGER NOT NULL
);
CREATE TRIGGER document_change_added AFTER INSERT ON document_change WHEN new.seq % 1000 = 0
BEGIN DELETE FROM document_change WHERE seq <= new.seq - 10000; END;
CREATE TRIGGER document_listed AFTER INSERT ON document
BEGIN INSERT INTO document_change (doc) VALUES (new.doc); END;
CREATE TRIGGER document_unlisted AFTER DELETE ON document
BEGIN INSERT INTO document_change (doc) VALUES (old.doc); END;
CREATE TRIGGER document_resealed AFTER UPDATE OF scope ON record WHEN new.head
BEGIN INSERT INTO document_change (doc) VALUES (new.rowid); END;

-- A saved search keeps all filters of a query.
ALTER TABLE watch ADD COLUMN audience TEXT;
ALTER TABLE watch ADD COLUMN folder TEXT;
ALTER TABLE watch ADD COLUMN dated_from TEXT;
ALTER TABLE watch ADD COLUMN dated_until TEXT;
ALTER TABLE watch ADD COLUMN sections INTEGER NOT NULL DEFAULT 0;
ALTER TABLE watch ADD COLUMN only_texts INTEGER NOT NULL DEFAULT 0;

-- Items that saved searches have seen without all their words. They arrive again when these are indexed.
ALTER TABLE arrival ADD COLUMN is_text INTEGER NOT NULL DEFAULT 0;
CREATE TABLE awaited_text (
    record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE,
    seq INTEGER NOT NULL,
    watches TEXT NOT NULL
);
CREATE TRIGGER awaited_text_came AFTER INSERT ON whole_document
    WHEN EXISTS (SELECT 1 FROM awaited_text)
BEGIN
    INSERT INTO arrival (record, is_text) SELECT awaited_text.record, 1 FROM record AS indexed_record
    CROSS JOIN record ON record.item = indexed_record.item CROSS JOIN awaited_text ON awaited_text.record = record.rowid
    WHERE indexed_record.rowid = new.doc AND (record.rowid = new.doc OR indexed_record.is_join);
END;
CREATE TRIGGER awaited_text_had_come AFTER INSERT ON awaited_text
BEGIN INSERT INTO arrival (record, is_text) SELECT doc, 1 FROM whole_document WHERE doc = new.record; END;
