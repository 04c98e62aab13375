-- Shared drafts of pages.

CREATE TABLE live_draft (
    number INTEGER PRIMARY KEY AUTOINCREMENT, item BLOB NOT NULL, versions BLOB NOT NULL,
    standing INTEGER NOT NULL, time INTEGER NOT NULL, clock BLOB NOT NULL, published BLOB NOT NULL
);
CREATE TABLE live_entry (
    draft INTEGER NOT NULL REFERENCES live_draft ON DELETE CASCADE, position INTEGER NOT NULL,
    entry BLOB NOT NULL, PRIMARY KEY (draft, position)
) WITHOUT ROWID;
