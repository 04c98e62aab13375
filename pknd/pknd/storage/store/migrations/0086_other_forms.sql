-- Documents and comments whose postings lack forms that the index has now. They answer until they are renewed.
CREATE TABLE outdated_postings (record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE);
INSERT INTO outdated_postings SELECT rowid FROM record
    WHERE rowid IN (SELECT doc FROM document) OR (kind = 'comment' AND shown);
CREATE TRIGGER outdated_postings_went AFTER DELETE ON document
BEGIN DELETE FROM outdated_postings WHERE record = old.doc; END;
