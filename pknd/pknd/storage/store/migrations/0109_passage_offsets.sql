-- New rows hold the offsets of a text's passages. Older ones, with a row for each sentence, are still read.
ALTER TABLE embedding RENAME COLUMN sentences TO passages;
ALTER TABLE former_embedding RENAME COLUMN sentences TO passages;
