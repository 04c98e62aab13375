-- Followed folders.

-- audience: the user's choice. usual: the default for files without one. mount: it was a mount point, so
-- it counts as missing while unmounted.
CREATE TABLE followed_folder (
    number INTEGER PRIMARY KEY AUTOINCREMENT, path BLOB NOT NULL UNIQUE, audience TEXT,
    usual TEXT NOT NULL, rest REAL NOT NULL, mount INTEGER NOT NULL
);
-- Files that were imported or left out, each as a hash of its path and state.
CREATE TABLE followed_file (
    folder INTEGER NOT NULL REFERENCES followed_folder(number) ON DELETE CASCADE, stamp BLOB NOT NULL,
    PRIMARY KEY (folder, stamp)
) WITHOUT ROWID;
