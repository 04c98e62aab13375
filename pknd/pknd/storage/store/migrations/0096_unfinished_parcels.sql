-- The parcels whose upload has stopped midway. Only their senders see them.
CREATE TABLE unfinished_parcel (
    sender BLOB NOT NULL,
    name BLOB NOT NULL,
    PRIMARY KEY (sender, name),
    FOREIGN KEY (sender, name) REFERENCES parcel (sender, name) ON DELETE CASCADE
) WITHOUT ROWID;
-- The blocks of earlier releases have deleted what the user had confirmed, too.
INSERT OR IGNORE INTO setting SELECT 'lost-by-block:' || lower(hex(author)), x'' FROM person WHERE trust = 'blocked';
-- An own invitation that the user's server has made for this computer has that device as its `host`.
-- On the server, its `origin` is the computer that has asked for it.
ALTER TABLE invitation ADD COLUMN host BLOB;
ALTER TABLE invitation ADD COLUMN origin BLOB;
