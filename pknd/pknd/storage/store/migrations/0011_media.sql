-- Add pieces of own files, and schedule the reading of PDFs.

ALTER TABLE own_file ADD COLUMN pieces TEXT;
INSERT OR IGNORE INTO unread_document (doc) SELECT doc FROM document
    WHERE doc NOT IN (SELECT doc FROM whole_document) AND EXISTS (SELECT 1 FROM payload WHERE record = doc
    AND complete);
