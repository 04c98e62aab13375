-- Comments in the search index. All are marked as unread, for the background reader.

-- Shown comments whose words are not in the index yet.
CREATE TABLE unread_comment (record INTEGER PRIMARY KEY);
INSERT INTO unread_comment SELECT rowid FROM record WHERE kind = 'comment' AND shown;
-- Triggers keep the code that shows comments independent of the index.
CREATE TRIGGER comment_came AFTER UPDATE OF shown ON record
    WHEN new.kind = 'comment' AND new.shown AND NOT old.shown
BEGIN INSERT OR IGNORE INTO unread_comment (record) VALUES (new.rowid); END;
CREATE TRIGGER comment_was_hidden AFTER UPDATE OF shown ON record
    WHEN new.kind = 'comment' AND old.shown AND NOT new.shown BEGIN
    INSERT OR IGNORE INTO forgotten_document (doc)
        SELECT old.rowid WHERE NOT EXISTS (SELECT 1 FROM unread_comment WHERE record = old.rowid);
    DELETE FROM unread_comment WHERE record = old.rowid;
END;
CREATE TRIGGER comment_went AFTER DELETE ON record
    WHEN old.kind = 'comment' AND old.shown BEGIN
    INSERT OR IGNORE INTO forgotten_document (doc)
        SELECT old.rowid WHERE NOT EXISTS (SELECT 1 FROM unread_comment WHERE record = old.rowid);
    DELETE FROM unread_comment WHERE record = old.rowid;
END;
