-- Add tables for news and saved questions. Existing items are not news.

-- Items not yet checked for news. Numbers are never reused.
CREATE TABLE arrival (
    seq INTEGER PRIMARY KEY AUTOINCREMENT,
    record INTEGER NOT NULL REFERENCES record(rowid) ON DELETE CASCADE
);
CREATE INDEX arrival_record ON arrival(record);
-- seq: the arrival's. reason: NULL if it only matches a saved question.
CREATE TABLE news (
    seq INTEGER PRIMARY KEY,
    record INTEGER NOT NULL UNIQUE REFERENCES record(rowid) ON DELETE CASCADE, reason TEXT
);
CREATE TABLE watch (
    number INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL UNIQUE COLLATE NOCASE,
    query TEXT NOT NULL, tags TEXT NOT NULL, author BLOB, kind TEXT, since INTEGER,
    made INTEGER NOT NULL, after INTEGER NOT NULL
);
CREATE TABLE watch_match (
    watch INTEGER NOT NULL REFERENCES watch(number) ON DELETE CASCADE,
    record INTEGER NOT NULL REFERENCES record(rowid) ON DELETE CASCADE, PRIMARY KEY (watch, record)
) WITHOUT ROWID;
CREATE INDEX watch_match_record ON watch_match(record);
