-- `no_words` says why a file has none. `asked` counts the open requests to recognise it again.
ALTER TABLE recognition ADD COLUMN no_words TEXT;
ALTER TABLE recognition ADD COLUMN asked INTEGER NOT NULL DEFAULT 0;
ALTER TABLE recognition ADD COLUMN is_offered INTEGER NOT NULL DEFAULT 0;
-- A digest of the ids of the erasures that the user was warned of. NULL until this machine's first try has ended.
ALTER TABLE recognition ADD COLUMN agreed BLOB;

-- Files that pkn cannot decode are now named.
DELETE FROM recognition WHERE kind IS NULL;
UPDATE recognition SET no_words = 'an earlier version of pkn found none'
    WHERE is_done AND problem IS NULL AND record NOT IN (SELECT doc FROM document_text) AND NOT EXISTS
    (SELECT 1 FROM record WHERE mark = 'words' AND item = (SELECT item FROM record WHERE rowid = recognition.record));
UPDATE recognition SET agreed = x'', is_offered = kind = 'scan' OR coalesce(problem, no_words) NOT NULL WHERE is_done;
-- "Not modified" would withhold the old episodes that pkn now takes.
UPDATE feed SET etag = NULL, modified = NULL;
REPLACE INTO recomputation (name) VALUES ('transcripts'), ('stamped_scans');
