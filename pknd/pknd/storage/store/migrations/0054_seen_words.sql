-- The background reader indexes all documents again. Until then a search reads the texts for phrases and passages.
DELETE FROM passage_index;
INSERT OR REPLACE INTO unread_document (doc, outdated) SELECT doc, 1 FROM document;
