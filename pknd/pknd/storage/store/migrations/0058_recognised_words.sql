-- This machine's work on each file. `kind` is NULL for a file that can have no recognised words.
CREATE TABLE recognition (
    record INTEGER PRIMARY KEY REFERENCES record ON DELETE CASCADE,
    kind TEXT,
    is_done INTEGER NOT NULL DEFAULT 0,
    problem TEXT
);
-- The user's parts that a drop has deleted here. Earlier releases keep them until they are retracted.
CREATE TABLE dropped_part (id BLOB PRIMARY KEY, audience TEXT, scope BLOB NOT NULL) WITHOUT ROWID;

-- A file's words are indexed whether its content is here or not.
CREATE TRIGGER recognised_document_came AFTER INSERT ON document WHEN EXISTS
    (SELECT 1 FROM record WHERE mark = 'words' AND item = (SELECT item FROM record WHERE rowid = new.doc))
BEGIN INSERT OR IGNORE INTO unread_document (doc) VALUES (new.doc); END;
CREATE TRIGGER recognised_file_came_or_went AFTER UPDATE OF complete ON payload WHEN EXISTS
    (SELECT 1 FROM record WHERE mark = 'words' AND item = (SELECT item FROM record WHERE rowid = new.record))
BEGIN INSERT OR IGNORE INTO unread_document (doc) SELECT doc FROM document WHERE doc = new.record; END;
-- Parts may have waited for the version that they are about.
CREATE TRIGGER recognised_version_came AFTER INSERT ON record
    WHEN new.kind = 'file' AND EXISTS (SELECT 1 FROM record WHERE mark = 'words' AND item = new.item)
BEGIN
    INSERT OR IGNORE INTO unread_document (doc)
        SELECT doc FROM record CROSS JOIN document ON doc = record.rowid WHERE item = new.item;
END;
REPLACE INTO recomputation (name) VALUES ('recognised_words');
