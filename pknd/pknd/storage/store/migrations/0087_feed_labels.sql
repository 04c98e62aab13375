-- The label of a feed whose query has names to hide, as JSON. It must outlast the saved search that it came from.
ALTER TABLE served_feed ADD COLUMN label TEXT;
