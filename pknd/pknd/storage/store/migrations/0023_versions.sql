-- Earlier programs mark all records of unknown kinds, and for a drop the mark means a proof.

-- Earlier programs mark all records of unknown kinds, and for a drop the mark means a proof.
UPDATE record SET shown = 0 WHERE kind = 'drop';
