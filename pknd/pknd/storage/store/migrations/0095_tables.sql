-- Readers are told of a sheet's hidden rows. Office files are read again, for their heads, links and charts.
ALTER TABLE document_text ADD COLUMN has_hidden_rows INTEGER NOT NULL DEFAULT 0;
REPLACE INTO recomputation (name) VALUES ('tables');
