-- A file that loses `audience: public` takes its item back, so pkn has to know which files have that mark.
ALTER TABLE source ADD COLUMN says_public INTEGER;
-- Followed folders read the files again that may have it. One with named readers would narrow their items.
UPDATE source SET link_state = 'stale'
WHERE gone = 0 AND front_matter IS NOT x''
AND EXISTS (SELECT 1 FROM record WHERE id = source.record AND audience IS NULL)
AND EXISTS (
    SELECT 1 FROM followed_folder AS folder
    WHERE folder.audience IS NULL AND substr(source.path, 1, length(folder.path)) = folder.path
);
