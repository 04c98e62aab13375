-- The ids of the versions and comments that a neighbour gave for a copy, one after another.
ALTER TABLE supplied ADD COLUMN records BLOB NOT NULL DEFAULT x'';
REPLACE INTO recomputation (name) VALUES ('comment_links');
