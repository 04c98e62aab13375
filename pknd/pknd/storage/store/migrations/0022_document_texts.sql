-- Note all documents as unread: earlier programs read only PDFs, and missed the text of many.

CREATE TABLE document_text (doc INTEGER PRIMARY KEY, problem TEXT, text BLOB NOT NULL);
CREATE TRIGGER document_text_went AFTER DELETE ON document
BEGIN DELETE FROM document_text WHERE doc = old.doc; END;
CREATE TRIGGER document_file_went AFTER UPDATE OF complete ON payload WHEN NOT new.complete
BEGIN DELETE FROM document_text WHERE doc = new.record; END;
REPLACE INTO recomputation (name) VALUES ('document_texts');
