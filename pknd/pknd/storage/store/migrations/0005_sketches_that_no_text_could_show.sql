-- Rebuild the index: earlier programs believed sketches that no text could have.

DELETE FROM posting;
DELETE FROM posting_run;
DELETE FROM recent_posting;
DELETE FROM forgotten_document;
DELETE FROM document;
DELETE FROM document_total;
REPLACE INTO recomputation (name) VALUES ('documents');
