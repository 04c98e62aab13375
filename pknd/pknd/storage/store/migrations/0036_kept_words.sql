-- Tables for the user's words that others erase, and news of the trash and of erasures.

-- Copies of an item's records, from an erasure until the private copy is written. cause: the retraction
-- or drop that deleted it, or NULL. current: readers saw it. borrowed: as in table `borrowed_lines`.
CREATE TABLE kept_record (
    id BLOB PRIMARY KEY, item BLOB NOT NULL, block BLOB NOT NULL, cause BLOB, current INTEGER NOT NULL,
    borrowed TEXT
);
CREATE INDEX kept_record_item ON kept_record(item);
CREATE TABLE kept_block (
    cid BLOB NOT NULL, version BLOB NOT NULL, PRIMARY KEY (cid, version)
) WITHOUT ROWID;
CREATE INDEX kept_block_version ON kept_block(version);
CREATE TRIGGER kept_block_stays BEFORE DELETE ON block
    WHEN EXISTS (SELECT 1 FROM kept_block WHERE cid = old.cid) BEGIN SELECT RAISE(IGNORE); END;
-- The private items that were made from them. handle and title: those of the first version.
CREATE TABLE kept_copy (
    item BLOB PRIMARY KEY, handle BLOB NOT NULL, title TEXT NOT NULL, eraser BLOB NOT NULL
) WITHOUT ROWID;
-- The numbers of the lines, as JSON, that a version by the user took from others' erased versions.
CREATE TABLE borrowed_lines (
    record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE, numbers TEXT NOT NULL
);
ALTER TABLE news ADD COLUMN event TEXT;
ALTER TABLE news ADD COLUMN actor BLOB;
ALTER TABLE seen_news ADD COLUMN event TEXT;
ALTER TABLE seen_news ADD COLUMN actor BLOB;
CREATE TRIGGER trash_arrived AFTER INSERT ON record
WHEN new.kind = 'place' AND new.item IS NOT NULL AND instr(new.block, CAST('trash' AS BLOB))
BEGIN INSERT INTO arrival (record) VALUES (new.rowid); END;
