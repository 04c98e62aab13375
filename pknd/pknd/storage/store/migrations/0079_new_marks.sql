-- Imports now know more marks of privacy, and credentials. Items up to this time were shared without these checks.
INSERT OR REPLACE INTO setting (key, value)
SELECT 'old-rules-until:0.10', CAST(time AS BLOB) FROM record
WHERE author = (SELECT value FROM setting WHERE key = 'owner') ORDER BY time DESC LIMIT 1;
-- Followed folders look at each file once more, so that the user learns which of those items are concerned.
DELETE FROM followed_file;
