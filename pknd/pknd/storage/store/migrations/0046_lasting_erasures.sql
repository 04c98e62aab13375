ALTER TABLE item_state ADD COLUMN ended TEXT;
ALTER TABLE kept_copy ADD COLUMN moved INTEGER NOT NULL DEFAULT 0;
CREATE TABLE late_version (
    record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE,
    item BLOB NOT NULL,
    drafted INTEGER NOT NULL DEFAULT 0
);
CREATE INDEX late_version_item ON late_version(item);

-- Release 0.4 has stored the fields `cleaned` and `ended` unread.
REPLACE INTO recomputation (name) VALUES ('item_states'), ('endings');
