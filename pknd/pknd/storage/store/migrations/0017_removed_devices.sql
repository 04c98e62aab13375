-- Removed devices. Retractions that an earlier release kept take effect when the daemon starts.

-- parts: NULL if its list is invalid. renewed: when the user's circles got new keys, or 0.
CREATE TABLE device_retraction (
    record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE, author BLOB NOT NULL,
    device BLOB NOT NULL, time INTEGER NOT NULL, parts INTEGER, renewed INTEGER NOT NULL DEFAULT 0
);
CREATE INDEX device_retraction_device ON device_retraction(author, device, time, parts);
CREATE TABLE remaining_record (
    id BLOB NOT NULL, retraction INTEGER NOT NULL REFERENCES record(rowid) ON DELETE CASCADE,
    PRIMARY KEY (id, retraction)
) WITHOUT ROWID;
CREATE INDEX remaining_record_retraction ON remaining_record(retraction);
CREATE INDEX retracted_record_retraction ON retracted_record(retraction);
-- The user's records that their signing device retracted, perhaps in a thief's hands.
CREATE TABLE erased_record (
    id BLOB PRIMARY KEY, retraction BLOB NOT NULL, time INTEGER NOT NULL, received INTEGER NOT NULL
) WITHOUT ROWID;
