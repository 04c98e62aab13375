-- Index held remarks, and delete retracted ones that earlier programs kept.

-- With the kind, the versions of an item are found without reading the remarks on it.
DROP INDEX record_item;
CREATE INDEX record_item ON record(item, kind) WHERE item IS NOT NULL;
-- These find an author's newest remark on an item, and the remarks that count.
CREATE INDEX record_remark ON record(item, kind, author, time)
    WHERE kind IN ('comment', 'rating', 'share', 'tagging');
CREATE INDEX record_remark_shown ON record(item, kind, author)
    WHERE kind IN ('comment', 'rating', 'share', 'tagging') AND shown;
CREATE TABLE rating (
    record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE,
    item BLOB NOT NULL, author BLOB NOT NULL, time INTEGER NOT NULL, expires INTEGER,
    value INTEGER NOT NULL
);
-- A covering index for all reads of ratings.
CREATE INDEX rating_item ON rating(item, time, author, value, expires);
CREATE INDEX rating_author ON rating(author, item);
-- Earlier programs showed every remark.
UPDATE record SET shown = 0 WHERE kind IN ('comment', 'rating', 'share', 'tagging');
REPLACE INTO recomputation (name) VALUES ('remarks');
