-- A file that is marked, ignored or emptied counts as gone for its item.
ALTER TABLE source ADD COLUMN cause TEXT;
DELETE FROM setting WHERE key GLOB 'named-once:*';
-- Followed folders read the files again that have left an item behind, since a mark may be the reason.
UPDATE source SET link_state = 'stale'
WHERE gone = 0 AND path IN (SELECT value FROM setting WHERE key GLOB 'left-item:*')
AND EXISTS (SELECT 1 FROM followed_folder AS folder WHERE substr(source.path, 1, length(folder.path)) = folder.path);
