-- The stems of the names in an item's folder path, by which a search finds the item.
CREATE TABLE folder_word (
    record INTEGER NOT NULL REFERENCES item_state(record) ON DELETE CASCADE,
    stem INTEGER NOT NULL,
    PRIMARY KEY (record, stem)
) WITHOUT ROWID;
CREATE INDEX folder_word_stem ON folder_word(stem);
REPLACE INTO recomputation (name) VALUES ('folder_words');
