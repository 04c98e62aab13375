-- What the last comparison with equal roots proved about the user's records on a device.
CREATE TABLE sync_mark (
    device BLOB PRIMARY KEY REFERENCES peer(device) ON DELETE CASCADE,
    time INTEGER NOT NULL,
    serial INTEGER NOT NULL,
    instant INTEGER NOT NULL,
    scopes BLOB NOT NULL,
    floor_time INTEGER,
    floor_id BLOB,
    refused BLOB NOT NULL
) WITHOUT ROWID;

-- A mark names records by their rowids, so a deleted record's rowid must not be used again.
CREATE TABLE last_deleted_record (
    serial INTEGER NOT NULL
);
INSERT INTO last_deleted_record VALUES (0);
CREATE TRIGGER record_serial_used AFTER DELETE ON record
    BEGIN UPDATE last_deleted_record SET serial = old.rowid WHERE serial < old.rowid; END;

-- The retractions and drops that delete the user's writing for other people, unlike pknd's internal ones.
CREATE TABLE own_deletion (
    record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE
);
CREATE TRIGGER own_deletion_written AFTER INSERT ON undelivered
    WHEN (SELECT kind FROM record WHERE rowid = new.record) IN ('retraction', 'drop')
    BEGIN INSERT OR IGNORE INTO own_deletion VALUES (new.record); END;
INSERT INTO own_deletion
    SELECT record FROM undelivered CROSS JOIN record ON record.rowid = undelivered.record
    WHERE kind IN ('retraction', 'drop');

-- When pknd noticed that an item's file is missing from a followed folder.
CREATE TABLE deleted_file (
    item BLOB PRIMARY KEY,
    noticed INTEGER NOT NULL
) WITHOUT ROWID;
