-- News of watched pages and folders, and read marks that are deleted with their versions.

-- The number of the version before the unread edits of a watched page; 0 for a new page.
ALTER TABLE news ADD COLUMN since INTEGER;
ALTER TABLE seen_news ADD COLUMN since INTEGER;
CREATE TRIGGER move_arrived AFTER INSERT ON record
WHEN new.kind = 'place' AND new.item IS NOT NULL AND NOT instr(new.block, CAST('trash' AS BLOB))
AND EXISTS (SELECT 1 FROM setting WHERE key > 'watched:' AND key < 'watched;')
BEGIN INSERT INTO arrival (record) VALUES (new.rowid); END;
-- age: 0 for the text that was read last, and 1 for the one before. position: among a text's versions.
CREATE TABLE read_mark (
    item BLOB NOT NULL, age INTEGER NOT NULL, position INTEGER NOT NULL,
    record INTEGER NOT NULL REFERENCES record(rowid) ON DELETE CASCADE, PRIMARY KEY (item, age, position)
) WITHOUT ROWID;
CREATE INDEX read_mark_record ON read_mark(record);
-- 0.3.0 kept these topics without effect. The user's other devices send them again, and then they count.
DELETE FROM own_setting WHERE seen = x'' AND (key GLOB 'watched/*' OR key GLOB 'forgotten/*');
REPLACE INTO recomputation (name) VALUES ('read_marks');
