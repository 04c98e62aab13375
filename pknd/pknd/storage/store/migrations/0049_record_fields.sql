-- Columns for the fields that queries need. Earlier programs searched the records' bytes.

ALTER TABLE record ADD COLUMN signer BLOB;
ALTER TABLE record ADD COLUMN subject BLOB;
ALTER TABLE record ADD COLUMN mark TEXT;
ALTER TABLE record ADD COLUMN url TEXT;
ALTER TABLE record ADD COLUMN source_hash BLOB;
ALTER TABLE record ADD COLUMN has_patch INTEGER NOT NULL DEFAULT 0;
ALTER TABLE record ADD COLUMN has_quote INTEGER NOT NULL DEFAULT 0;
ALTER TABLE record ADD COLUMN has_mentions INTEGER NOT NULL DEFAULT 0;
ALTER TABLE record ADD COLUMN has_targets INTEGER NOT NULL DEFAULT 0;
ALTER TABLE record ADD COLUMN has_draft INTEGER NOT NULL DEFAULT 0;
ALTER TABLE record ADD COLUMN has_page_sketch INTEGER NOT NULL DEFAULT 0;
ALTER TABLE record ADD COLUMN is_derived INTEGER NOT NULL DEFAULT 0;
ALTER TABLE record ADD COLUMN is_join INTEGER NOT NULL DEFAULT 0;
ALTER TABLE record ADD COLUMN is_notice INTEGER NOT NULL DEFAULT 0;
ALTER TABLE record ADD COLUMN sets_trash INTEGER NOT NULL DEFAULT 0;
CREATE TABLE named_id (
    record INTEGER NOT NULL REFERENCES record(rowid) ON DELETE CASCADE, named BLOB NOT NULL,
    PRIMARY KEY (record, named)
) WITHOUT ROWID;

DROP INDEX record_about;
CREATE INDEX record_about ON record(item, subject) WHERE kind = 'comment' AND shown;
DROP INDEX record_asking;
CREATE INDEX record_mark ON record(mark, item) WHERE mark NOT NULL;
DROP INDEX record_marked;
CREATE INDEX record_marked ON record(item, author, mark) WHERE mark NOT NULL;
DROP INDEX record_patch;
CREATE INDEX record_patch ON record(item) WHERE has_patch;
DROP INDEX record_quote;
CREATE INDEX record_quote ON record(item, time) WHERE has_quote AND shown;

DROP TRIGGER trash_arrived;
DROP TRIGGER move_arrived;
CREATE TRIGGER place_arrived AFTER INSERT ON record WHEN new.kind = 'place' AND new.item NOT NULL
    AND (new.sets_trash OR EXISTS (SELECT 1 FROM setting WHERE key > 'watched:' AND key < 'watched;'))
BEGIN INSERT INTO arrival (record) VALUES (new.rowid); END;

REPLACE INTO recomputation (name) VALUES ('fields');
