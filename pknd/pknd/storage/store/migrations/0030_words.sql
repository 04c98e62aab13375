-- Have texts in the newly stemmed languages read again in the background, with their comments.

-- The sorted list of all words.
CREATE TABLE word (word TEXT PRIMARY KEY, documents INTEGER NOT NULL) WITHOUT ROWID;
-- Rows of document_words that `word` does not count yet.
CREATE TABLE uncounted_words (doc INTEGER PRIMARY KEY);
INSERT INTO uncounted_words SELECT doc FROM document_words;
CREATE TRIGGER words_came AFTER INSERT ON document_words
BEGIN INSERT INTO uncounted_words (doc) VALUES (new.doc); END;
CREATE TRIGGER counted_words_go BEFORE DELETE ON document_words
    WHEN NOT EXISTS (SELECT 1 FROM uncounted_words WHERE doc = old.doc) BEGIN
    DELETE FROM word WHERE documents = 1
    AND word IN (SELECT value FROM json_each('[' || replace(json_quote(old.words), '\n', '","') || ']'));
    UPDATE word SET documents = documents - 1
    WHERE word IN (SELECT value FROM json_each('[' || replace(json_quote(old.words), '\n', '","') || ']'));
END;
CREATE TRIGGER words_went AFTER DELETE ON document_words
BEGIN DELETE FROM uncounted_words WHERE doc = old.doc; END;
-- outdated: the postings were made by other rules, so no difference to them can be worked out.
ALTER TABLE unread_document ADD COLUMN outdated INTEGER NOT NULL DEFAULT 0;
REPLACE INTO recomputation (name) VALUES ('local_stems');
