-- An assistant without access to private items wrote this version.
ALTER TABLE record ADD COLUMN is_open_to_assistants INTEGER NOT NULL DEFAULT 0;
CREATE INDEX record_assistant ON record (item) WHERE is_open_to_assistants;
-- The writers of the words that a version took from elsewhere. Its readers must not learn their names.
CREATE TABLE other_writer (
    record INTEGER NOT NULL REFERENCES record(rowid) ON DELETE CASCADE,
    writer BLOB NOT NULL,
    PRIMARY KEY (record, writer)
) WITHOUT ROWID;
