-- The inbox's history. It begins empty, since earlier releases deleted news once seen.

CREATE TABLE seen_news (
    seq INTEGER PRIMARY KEY,
    record INTEGER NOT NULL UNIQUE REFERENCES record(rowid) ON DELETE CASCADE,
    reason TEXT NOT NULL, seen INTEGER NOT NULL
);
