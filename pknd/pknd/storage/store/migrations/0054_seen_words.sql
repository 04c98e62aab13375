-- The background reader indexes all documents again. Until then a search reads the texts for phrases and passages.
DELETE FROM passage_index;
-- `outdated` would discard an extracted text.
INSERT INTO unread_document (doc, outdated) SELECT doc, doc NOT IN (SELECT doc FROM document_text) FROM document WHERE true
    ON CONFLICT DO UPDATE SET outdated = outdated OR excluded.outdated;
-- Comments gain names such as Will.
INSERT OR IGNORE INTO forgotten_document (doc) SELECT rowid FROM record WHERE kind = 'comment' AND shown;
INSERT OR IGNORE INTO unread_comment (record) SELECT rowid FROM record WHERE kind = 'comment' AND shown;
