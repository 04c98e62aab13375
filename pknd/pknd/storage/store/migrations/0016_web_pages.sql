-- Earlier programs kept the words of others' web pages without indexing them.

-- The texts of the web pages behind bookmarks.
CREATE TABLE web_page (item BLOB PRIMARY KEY, text TEXT NOT NULL);
CREATE TRIGGER bookmark_went AFTER DELETE ON record WHEN old.kind = 'bookmark' BEGIN
    DELETE FROM web_page WHERE item = old.item AND NOT EXISTS (
        SELECT 1 FROM record WHERE item = old.item AND +kind = 'bookmark'
    );
END;
REPLACE INTO recomputation (name) VALUES ('web_pages');
