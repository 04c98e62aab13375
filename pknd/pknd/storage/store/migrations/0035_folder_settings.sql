-- The titles and ranks of folders, from the `place` records that earlier programs kept unread.

-- tree: a circle, or "private". title, rank: NULL if the record leaves that setting alone.
CREATE TABLE folder_setting (
    record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE, tree TEXT NOT NULL,
    parent TEXT NOT NULL, name TEXT NOT NULL, title TEXT, rank TEXT
);
CREATE INDEX folder_setting_parent ON folder_setting(tree, parent, name);
REPLACE INTO recomputation (name) VALUES ('folder_settings');
