-- Index the records that newer peers sent while this program did not know their fields.

-- By a handle, links name an item that had no id yet.
CREATE TABLE handle (
    record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE, handle BLOB NOT NULL
);
CREATE INDEX handle_value ON handle(handle);
REPLACE INTO recomputation (name) VALUES ('item_parts');
