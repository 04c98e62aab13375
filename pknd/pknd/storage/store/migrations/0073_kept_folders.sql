-- The files of kept-back folders, by which such a folder is known under another name. It holds hashes alone.
CREATE TABLE kept_folder (
    place BLOB PRIMARY KEY,
    parents BLOB NOT NULL,
    role TEXT NOT NULL,
    is_gone INTEGER NOT NULL,
    seen INTEGER NOT NULL,
    current_count INTEGER NOT NULL,
    members BLOB NOT NULL
);
