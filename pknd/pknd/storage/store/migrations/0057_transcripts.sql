-- The transcripts that feeds offer. Stored ones lose their time codes in the index, and episodes leave the tree.

-- urls is a JSON list of the addresses for an entry, the best first.
CREATE TABLE feed_transcript (item BLOB PRIMARY KEY, urls TEXT NOT NULL) WITHOUT ROWID;
-- A podcast that has not changed is read again for them.
UPDATE feed SET etag = NULL, modified = NULL
WHERE number IN (SELECT feed FROM feed_entry JOIN enclosure USING (item));
REPLACE INTO recomputation (name) VALUES ('transcripts'), ('episode_files');
