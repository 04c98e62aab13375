-- Tables and indexes that keep costs level for pages with many versions, comments or unread entries.

-- facts: a hash of all that makes a version distinct.
CREATE TABLE IF NOT EXISTS version (
    record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE, item BLOB NOT NULL,
    number INTEGER NOT NULL, facts BLOB NOT NULL, is_distinct INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS version_number ON version(item, number);
CREATE INDEX IF NOT EXISTS version_distinct ON version(item, facts, is_distinct) WHERE is_distinct;
CREATE INDEX record_head ON record(item) WHERE head;
CREATE INDEX record_comment ON record(item, time, id, author, audience, expires, kind, shown)
    WHERE kind = 'comment' AND shown;
CREATE INDEX record_marked ON record(item)
    WHERE kind = 'comment' AND instr(block, CAST('dmark' AS BLOB));
CREATE INDEX record_patch ON record(item)
    WHERE kind = 'comment' AND instr(block, CAST('epatch' AS BLOB));
ALTER TABLE news ADD COLUMN about BLOB;
UPDATE news SET about = (SELECT item FROM record WHERE record.rowid = news.record);
CREATE INDEX news_about ON news(about, reason);
-- The vectors of a version that was current, until those of the next one are made from them.
CREATE TABLE former_embedding (
    record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE, item BLOB NOT NULL UNIQUE,
    vectors BLOB NOT NULL, sentences BLOB NOT NULL
);
-- A summary alone does not displace passages.
CREATE TRIGGER embedding_outdated BEFORE DELETE ON document BEGIN
    INSERT OR REPLACE INTO former_embedding SELECT doc, item, vectors, sentences
    FROM embedding CROSS JOIN record ON record.rowid = doc WHERE doc = old.doc
    AND (length(sentences) OR item NOT IN (SELECT item FROM former_embedding));
END;
REPLACE INTO recomputation (name) VALUES ('item_states');
