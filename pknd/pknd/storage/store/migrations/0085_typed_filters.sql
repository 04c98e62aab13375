-- Queries have more filters now. In a stored query, a word such as title:kiln stays a word.
ALTER TABLE watch ADD COLUMN words TEXT;
ALTER TABLE watch ADD COLUMN conditions TEXT NOT NULL DEFAULT '[]';
ALTER TABLE served_feed ADD COLUMN first_filters_only INTEGER NOT NULL DEFAULT 0;
UPDATE served_feed SET first_filters_only = 1;
