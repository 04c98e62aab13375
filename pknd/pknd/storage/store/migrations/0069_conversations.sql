-- Lists and search leave out an enclosure, unless a comment brings it to the user as its last reader.
ALTER TABLE record ADD COLUMN is_enclosure INTEGER NOT NULL DEFAULT 0;
ALTER TABLE record ADD COLUMN brings BLOB;
CREATE INDEX record_brings ON record(brings) WHERE brings NOT NULL;
-- The relay finds its referrals, enclosures and kept notes without reading other items.
CREATE INDEX record_derived ON record(kind, author) WHERE is_enclosure OR is_derived;

REPLACE INTO recomputation (name) VALUES ('conversations');
