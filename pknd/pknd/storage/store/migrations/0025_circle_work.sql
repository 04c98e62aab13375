-- Former members of circles, and texts that have a copy. The daemon fills the tables when it starts.

-- parts: digest of the departure records that were applied. listed_from: absent until one is complete.
CREATE TABLE former_member (
    author BLOB, circle TEXT, parts BLOB NOT NULL, listed_from INTEGER, PRIMARY KEY (author, circle)
) WITHOUT ROWID;
CREATE TABLE listed_record (
    author BLOB, id BLOB, circle TEXT, PRIMARY KEY (author, id, circle)
) WITHOUT ROWID;
CREATE INDEX record_without_effect ON record(author) WHERE NOT understood;
CREATE TABLE copied_text (record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE);
