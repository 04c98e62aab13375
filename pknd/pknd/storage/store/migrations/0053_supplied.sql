-- Public items from beyond the horizon, which sync does not keep current.
CREATE TABLE supplied (
    item BLOB PRIMARY KEY,
    author BLOB NOT NULL,
    supplier BLOB NOT NULL,
    device BLOB NOT NULL,
    confirmed INTEGER NOT NULL,
    opened INTEGER NOT NULL,
    lapsed INTEGER NOT NULL DEFAULT 0
) WITHOUT ROWID;
