-- News is bundled by the person whose words a record repeats, and lists leave out the user's referrals.
ALTER TABLE record ADD COLUMN speaker TEXT;
-- An automatic retraction is no act of its author.
ALTER TABLE kept_copy ADD COLUMN withdrawn INTEGER NOT NULL DEFAULT 0;

REPLACE INTO recomputation (name) VALUES ('speakers');
