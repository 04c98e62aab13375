-- Vectors for search by meaning.

-- At most one row. It is no setting, since a repair copies those without the vectors.
CREATE TABLE embedding_model (fingerprint TEXT NOT NULL);
-- seq is never reused, so a copy in memory can read only what is new.
CREATE TABLE embedding (
    seq INTEGER PRIMARY KEY AUTOINCREMENT, doc INTEGER NOT NULL UNIQUE,
    vectors BLOB NOT NULL, sentences BLOB NOT NULL
);
CREATE TABLE unembedded_document (doc INTEGER PRIMARY KEY, stage INTEGER NOT NULL);
CREATE INDEX unembedded_stage ON unembedded_document(stage, doc DESC);
CREATE TRIGGER summary_to_embed AFTER INSERT ON document WHEN EXISTS (SELECT 1 FROM embedding_model)
BEGIN INSERT OR IGNORE INTO unembedded_document VALUES (new.doc, 0); END;
CREATE TRIGGER text_to_embed AFTER INSERT ON whole_document
    WHEN EXISTS (SELECT 1 FROM embedding WHERE doc = new.doc)
BEGIN INSERT OR IGNORE INTO unembedded_document VALUES (new.doc, 1); END;
CREATE TRIGGER embedding_went AFTER DELETE ON document BEGIN
    DELETE FROM embedding WHERE doc = old.doc;
    DELETE FROM unembedded_document WHERE doc = old.doc;
END;
