-- Index the records that newer peers sent while this program did not know their fields.

-- Items that take the place of earlier ones.
CREATE TABLE moved (
    old BLOB, record INTEGER REFERENCES record(rowid) ON DELETE CASCADE, PRIMARY KEY (old, record)
) WITHOUT ROWID;
CREATE INDEX moved_record ON moved(record);
REPLACE INTO recomputation (name) VALUES ('item_parts');
