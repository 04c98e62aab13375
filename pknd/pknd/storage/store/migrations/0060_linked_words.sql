-- The files that have or await recognised words. Search leaves out the words of an attachment that no page links.
CREATE TABLE file_use (
    item BLOB PRIMARY KEY,
    is_unlinked INTEGER NOT NULL,
    is_stale INTEGER NOT NULL DEFAULT 1
) WITHOUT ROWID;
CREATE INDEX file_use_stale ON file_use(is_stale) WHERE is_stale;
-- The items and link targets on which `is_unlinked` depends.
CREATE TABLE file_use_key (
    key BLOB NOT NULL,
    item BLOB NOT NULL REFERENCES file_use ON DELETE CASCADE,
    PRIMARY KEY (key, item)
) WITHOUT ROWID;
CREATE INDEX file_use_key_item ON file_use_key(item);

CREATE TRIGGER file_use_link_came AFTER INSERT ON link WHEN new.target IN (SELECT key FROM file_use_key) BEGIN
    UPDATE file_use SET is_stale = 1 WHERE item IN (SELECT item FROM file_use_key WHERE key = new.target);
END;
CREATE TRIGGER file_use_state_came AFTER INSERT ON item_state WHEN new.item IN (SELECT key FROM file_use_key) BEGIN
    UPDATE file_use SET is_stale = 1 WHERE item IN (SELECT item FROM file_use_key WHERE key = new.item);
END;
CREATE TRIGGER file_use_state_went AFTER DELETE ON item_state WHEN old.item IN (SELECT key FROM file_use_key) BEGIN
    UPDATE file_use SET is_stale = 1 WHERE item IN (SELECT item FROM file_use_key WHERE key = old.item);
END;

INSERT INTO file_use (item, is_unlinked)
    SELECT item, 0 FROM record WHERE mark = 'words' AND item NOT NULL
    UNION SELECT item, 0 FROM recognition CROSS JOIN record ON record.rowid = record WHERE recognition.kind NOT NULL;
