-- Indexes that keep everyday reads from scanning all records or blocks.

-- Without the time SQLite prefers `record_author` for a person's newest profile or grant, and reads all
-- their records. The last two columns let it count items without reading any.
DROP INDEX record_kind;
CREATE INDEX record_kind ON record(kind, author, time, head, shown);
CREATE INDEX block_file ON block(place, size) WHERE place = 1;
