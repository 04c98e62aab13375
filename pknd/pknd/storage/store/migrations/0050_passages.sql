-- The passages of whole texts (`pkn_protocol.text.passage_index`).
CREATE TABLE passage_index (doc INTEGER PRIMARY KEY, starts BLOB NOT NULL, words BLOB NOT NULL);
CREATE TRIGGER passage_index_went AFTER DELETE ON document
BEGIN DELETE FROM passage_index WHERE doc = old.doc; END;
-- The background reader adds them. Until then a search reads the texts.
INSERT OR IGNORE INTO unread_document (doc) SELECT doc FROM whole_document;
-- Postings of the first releases are outdated like any others. Nothing reads `plain` any more.
UPDATE unread_document SET outdated = 1 WHERE plain;
