-- Fingerprints of kept-back notes, by which such a note is known after it was renamed and edited at once.
CREATE TABLE kept_text (
    place BLOB PRIMARY KEY,
    parents BLOB NOT NULL,
    audience TEXT NOT NULL,
    seen INTEGER NOT NULL,
    hash_key BLOB NOT NULL,
    sample BLOB NOT NULL
);

-- The kept-back files are read once more, for their fingerprints.
UPDATE kept_back SET state = NULL WHERE content <> x'';
