-- Finds an item's notice of a move without reading all of its versions.
CREATE INDEX record_notice ON record(item) WHERE is_notice;
DROP TRIGGER own_comment_came;
CREATE TRIGGER own_comment_came AFTER INSERT ON record
    WHEN new.kind = 'comment' AND new.author = (SELECT value FROM setting WHERE key = 'owner')
BEGIN
    INSERT INTO unchecked_notice SELECT rowid FROM record
        WHERE item = new.item AND is_notice AND +kind IN ('note', 'page') AND +author <> new.author
        AND rowid NOT IN (SELECT record FROM unchecked_notice);
END;

-- Tells whether a friend has notes outside of teams without reading all of her pages in teams.
CREATE INDEX state_outside ON item_state(owner) WHERE circle IS NULL AND live AND NOT attached;
