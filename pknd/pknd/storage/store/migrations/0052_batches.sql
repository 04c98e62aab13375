-- The batch of an item's last change, followed by its author.
ALTER TABLE item_state ADD COLUMN batch BLOB;
CREATE INDEX state_batch ON item_state(circle, batch) WHERE batch NOT NULL;
REPLACE INTO recomputation (name) VALUES ('item_states');
