-- Index titles and file names.

CREATE TABLE item_name (
    name TEXT NOT NULL, record INTEGER NOT NULL REFERENCES record(rowid) ON DELETE CASCADE,
    is_file INTEGER NOT NULL, folder TEXT, PRIMARY KEY (record, name)
) WITHOUT ROWID;
CREATE INDEX item_name_name ON item_name(name, folder);
REPLACE INTO recomputation (name) VALUES ('item_parts');
