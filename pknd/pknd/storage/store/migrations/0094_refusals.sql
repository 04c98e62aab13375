-- A search that keeps looking among the user's teams asks nobody else, and lets nobody forward it.
ALTER TABLE ongoing_search ADD COLUMN only_teams INTEGER NOT NULL DEFAULT 0;
-- The setting `search_scope` when the search began, since a later, narrower one limits it.
ALTER TABLE ongoing_search ADD COLUMN scope_setting TEXT NOT NULL DEFAULT 'horizon';
-- Whether the device called itself a helper at the last connection.
ALTER TABLE peer ADD COLUMN is_helper INTEGER NOT NULL DEFAULT 0;
