-- Feeds on several devices, and the dates that items state.

-- first_url names the feed on all devices, also after it has moved.
ALTER TABLE feed ADD COLUMN first_url TEXT NOT NULL DEFAULT '';
UPDATE feed SET first_url = url;
-- Two devices have each made an item of one entry. Lists show `kept`, and leave out `twin`.
CREATE TABLE feed_twin (twin BLOB PRIMARY KEY, kept BLOB NOT NULL) WITHOUT ROWID;
ALTER TABLE record ADD COLUMN dated INTEGER;
ALTER TABLE record ADD COLUMN has_feed INTEGER NOT NULL DEFAULT 0;
ALTER TABLE record ADD COLUMN feed_url TEXT;
CREATE INDEX record_feed ON record(feed_url) WHERE feed_url IS NOT NULL;
CREATE INDEX record_url ON record(url, kind) WHERE url IS NOT NULL;
DROP INDEX feed_entry_address;
CREATE INDEX feed_entry_address ON feed_entry(address);
REPLACE INTO recomputation (name) VALUES ('fields'), ('feed_twins');
