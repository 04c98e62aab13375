-- The owner to whom a public comment's writer may be named.
ALTER TABLE record ADD COLUMN tells BLOB;
CREATE INDEX record_teller ON record(author, tells) WHERE tells NOT NULL AND shown;
CREATE INDEX record_tells ON record(tells, received) WHERE tells NOT NULL;
REPLACE INTO recomputation (name) VALUES ('tells');

-- A lead's comment that tells the user is checked for news.
DROP TRIGGER lead_arrived;
CREATE TRIGGER lead_arrived BEFORE INSERT ON arrival
    WHEN EXISTS (SELECT 1 FROM lead) AND EXISTS (SELECT 1 FROM unopened_lead WHERE record = new.record)
    AND NOT EXISTS (
        SELECT 1 FROM record WHERE rowid = new.record
        AND +tells = (SELECT value FROM setting WHERE key = 'owner')
    )
BEGIN SELECT RAISE(IGNORE); END;

-- Whether the user asked for a copy's text while none was stored.
ALTER TABLE supplied ADD COLUMN awaited INTEGER NOT NULL DEFAULT 0;
