-- Notices of a move by other machines, until this one has checked whether they missed an edit of its own.
CREATE TABLE unchecked_notice (record INTEGER PRIMARY KEY REFERENCES record ON DELETE CASCADE);
CREATE TRIGGER notice_came AFTER INSERT ON record WHEN new.is_notice AND EXISTS (
    SELECT 1 FROM record WHERE item = new.item AND id <> item AND signer <> new.signer
    AND signer = (SELECT value FROM setting WHERE key = 'device')
) BEGIN INSERT INTO unchecked_notice VALUES (new.rowid); END;
