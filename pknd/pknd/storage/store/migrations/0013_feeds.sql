-- Feeds that the user follows.

-- site: its home page. tags: a JSON list for all entries. due: the next refresh, NULL if the feed ended.
-- not_before: the earliest next request. problem: the last attempt's error.
CREATE TABLE feed (
    number INTEGER PRIMARY KEY AUTOINCREMENT, url TEXT NOT NULL UNIQUE, title TEXT NOT NULL,
    site TEXT NOT NULL DEFAULT '', tags TEXT NOT NULL DEFAULT '[]', every INTEGER, etag TEXT,
    modified TEXT, added INTEGER NOT NULL, looked INTEGER, due INTEGER,
    not_before INTEGER NOT NULL DEFAULT 0, failures INTEGER NOT NULL DEFAULT 0, problem TEXT
);
-- guid, address, digest: digests of the entry's id, URL and whole content. record, written: the resulting
-- version and its time. listed: the feed still has it.
CREATE TABLE feed_entry (
    feed INTEGER NOT NULL REFERENCES feed(number) ON DELETE CASCADE, guid BLOB NOT NULL, address BLOB,
    digest BLOB NOT NULL, item BLOB NOT NULL, record BLOB NOT NULL, written INTEGER NOT NULL,
    expires INTEGER, listed INTEGER NOT NULL DEFAULT 1, PRIMARY KEY (feed, guid)
) WITHOUT ROWID;
CREATE INDEX feed_entry_item ON feed_entry(item);
CREATE INDEX feed_entry_address ON feed_entry(address) WHERE address IS NOT NULL;
-- Media of entries. size: as the feed claims.
CREATE TABLE enclosure (
    item BLOB NOT NULL, position INTEGER NOT NULL, url TEXT NOT NULL, type TEXT NOT NULL,
    size INTEGER NOT NULL, PRIMARY KEY (item, position)
) WITHOUT ROWID;
