-- A `place` record that hides an item from its readers counts as a deletion.
ALTER TABLE record ADD COLUMN is_deletion INTEGER NOT NULL DEFAULT 0;
UPDATE record SET is_deletion = 1 WHERE kind IN ('retraction', 'drop');
ALTER TABLE item_state ADD COLUMN trash INTEGER NOT NULL DEFAULT 0;

DROP TRIGGER own_deletion_written;
CREATE TRIGGER own_deletion_written AFTER INSERT ON undelivered
    WHEN (SELECT is_deletion FROM record WHERE rowid = new.record)
    BEGIN INSERT OR IGNORE INTO own_deletion VALUES (new.record); END;

DROP TRIGGER count_undelivered;
CREATE TRIGGER count_undelivered INSTEAD OF INSERT ON count_undelivered BEGIN
    INSERT INTO undelivered_total SELECT ifnull(audience, 'public'), new.stage,
        CASE WHEN is_deletion OR kind = 'place' THEN 'deletion'
            WHEN kind IN ('file', 'comment', 'departure') THEN kind ELSE 'text' END,
        CASE WHEN is_deletion OR kind = 'place' THEN ifnull(item, id) WHEN kind = 'departure' THEN time ELSE x'' END,
        new.records
    FROM record WHERE rowid = new.record AND (head OR is_deletion OR kind IN ('comment', 'place', 'departure'))
    ON CONFLICT DO UPDATE SET records = records + excluded.records;
END;

-- Release 0.15.0 has taken the trash of an upgraded owner for one that its readers may open.
REPLACE INTO recomputation (name) VALUES ('trash_fields'), ('trash_states');
