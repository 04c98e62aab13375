-- Files and folders that were kept back, so that they gain readers only by a yes. It holds hashes alone.
CREATE TABLE kept_back (
    place BLOB NOT NULL,
    content BLOB NOT NULL,
    identity BLOB,
    state BLOB,
    reason TEXT NOT NULL,
    audience TEXT NOT NULL,
    extent TEXT NOT NULL,
    holds_place INTEGER NOT NULL,
    names_readers INTEGER NOT NULL,
    written INTEGER NOT NULL,
    seen INTEGER NOT NULL,
    PRIMARY KEY (place, content)
) WITHOUT ROWID;
CREATE INDEX kept_back_content ON kept_back(content) WHERE content <> x'';
CREATE INDEX kept_back_identity ON kept_back(identity) WHERE identity NOT NULL;
CREATE INDEX kept_back_tree ON kept_back(extent) WHERE extent = 'tree';
