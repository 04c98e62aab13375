-- One stored state for each item. Drops and `place` records that earlier programs kept unread take effect.

DROP TABLE IF EXISTS place;
-- record: the head that stands for the item. live: it has heads, and is not in the trash. state: NULL
-- while the first version is the item's only record. The other columns are copies, for queries.
CREATE TABLE item_state (
    record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE, item BLOB NOT NULL UNIQUE,
    owner BLOB, circle TEXT, live INTEGER NOT NULL, folder TEXT, position TEXT NOT NULL,
    title TEXT NOT NULL, name TEXT, filed INTEGER NOT NULL, picture INTEGER NOT NULL,
    attached INTEGER NOT NULL, trashed INTEGER, state BLOB
);
CREATE INDEX state_owner ON item_state(owner, folder, position) WHERE live AND NOT attached;
CREATE INDEX state_circle ON item_state(circle, folder, position)
    WHERE circle IS NOT NULL AND live AND NOT attached;
CREATE INDEX state_attached ON item_state(owner, circle) WHERE attached;
CREATE INDEX state_trashed ON item_state(circle, trashed) WHERE trashed IS NOT NULL;
-- Items whose state is refreshed before the commit. by_records: more than their texts has changed.
CREATE TABLE stale_item (item BLOB PRIMARY KEY, by_records INTEGER NOT NULL) WITHOUT ROWID;
CREATE TRIGGER state_text_changed AFTER UPDATE OF complete ON payload WHEN new.complete <> old.complete
BEGIN
    INSERT INTO stale_item SELECT item, 0 FROM record CROSS JOIN item_state USING (item)
    WHERE record.rowid = new.record AND state IS NOT NULL AND item NOT IN (SELECT item FROM stale_item);
END;
-- lists: NULL for a present admin, and the digest of the departures of a former one.
CREATE TABLE admin (circle TEXT, author BLOB, lists BLOB, PRIMARY KEY (circle, author)) WITHOUT ROWID;
-- The sealed records of former admins that keep admin right.
CREATE TABLE admin_record (
    circle TEXT, author BLOB, id BLOB, PRIMARY KEY (circle, author, id)
) WITHOUT ROWID;
REPLACE INTO recomputation (name) VALUES
    ('item_parts'), ('first_states'), ('item_states'), ('drops'), ('relayed_remarks');
