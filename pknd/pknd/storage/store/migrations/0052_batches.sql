-- The batch of an item's last change, followed by its act and author, and the row of that change.
ALTER TABLE item_state ADD COLUMN batch BLOB;
ALTER TABLE item_state ADD COLUMN batch_record INTEGER;
CREATE INDEX state_batch ON item_state(circle, batch) WHERE batch NOT NULL;
REPLACE INTO recomputation (name) VALUES ('item_states');
