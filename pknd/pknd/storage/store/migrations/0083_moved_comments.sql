-- Another person's notice of a move is also checked if the user has commented on the old item, before or after the notice came.
DROP TRIGGER notice_came;
CREATE TRIGGER notice_came AFTER INSERT ON record WHEN new.is_notice AND EXISTS (
    SELECT 1 FROM record WHERE item = new.item AND id <> item AND (
        signer <> new.signer AND signer = (SELECT value FROM setting WHERE key = 'device')
        OR kind = 'comment' AND author <> new.author AND author = (SELECT value FROM setting WHERE key = 'owner')
    )
) BEGIN INSERT INTO unchecked_notice VALUES (new.rowid); END;
CREATE TRIGGER own_comment_came AFTER INSERT ON record
    WHEN new.kind = 'comment' AND new.author = (SELECT value FROM setting WHERE key = 'owner')
BEGIN
    INSERT INTO unchecked_notice SELECT rowid FROM record
        WHERE item = new.item AND kind IN ('note', 'page') AND +is_notice AND +author <> new.author
        AND rowid NOT IN (SELECT record FROM unchecked_notice);
END;
INSERT OR IGNORE INTO unchecked_notice SELECT notice.rowid
    FROM record AS own CROSS JOIN record AS notice ON notice.item = own.item
    WHERE own.kind = 'comment' AND own.author = (SELECT value FROM setting WHERE key = 'owner')
    AND notice.kind IN ('note', 'page') AND +notice.is_notice AND +notice.author <> own.author;
