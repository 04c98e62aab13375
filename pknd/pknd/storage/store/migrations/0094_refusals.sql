-- A search that keeps looking among the user's teams asks nobody else, and lets nobody forward it.
ALTER TABLE ongoing_search ADD COLUMN only_teams INTEGER NOT NULL DEFAULT 0;
-- Whether the device called itself a helper at the last connection.
ALTER TABLE peer ADD COLUMN is_helper INTEGER NOT NULL DEFAULT 0;
