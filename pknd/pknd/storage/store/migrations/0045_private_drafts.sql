-- The user's unpublished texts. `fields`, `base` and `present` are JSON.
CREATE TABLE private_draft (
    id TEXT PRIMARY KEY NOT NULL, item BLOB, time INTEGER NOT NULL, cause TEXT NOT NULL, late TEXT NOT NULL,
    place TEXT NOT NULL, stamp TEXT NOT NULL, fields TEXT NOT NULL, base TEXT, present TEXT NOT NULL
);
CREATE INDEX private_draft_item ON private_draft(item);
CREATE TABLE draft_file (
    draft TEXT NOT NULL REFERENCES private_draft ON DELETE CASCADE, name TEXT NOT NULL,
    chosen INTEGER NOT NULL, data BLOB NOT NULL, PRIMARY KEY (draft, name)
);
-- Files that were published for the colleagues in a shared draft, and that no version shows yet.
CREATE TABLE early_file (file BLOB PRIMARY KEY, item BLOB NOT NULL) WITHOUT ROWID;
-- A tree of release 0.4 counts as all the user's, and only a later drop can erase it.
ALTER TABLE live_draft ADD COLUMN own BLOB;
ALTER TABLE live_draft ADD COLUMN drops INTEGER;
UPDATE live_draft SET drops =
    (SELECT count(*) FROM record WHERE record.item = live_draft.item AND kind = 'drop' AND understood);
