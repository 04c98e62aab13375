-- The parcels that this helper keeps for others. The bytes of each are a file in the folder `parcels`.
CREATE TABLE parcel (
    sender BLOB NOT NULL,
    name BLOB NOT NULL,
    device BLOB NOT NULL,
    reader BLOB NOT NULL,
    size INTEGER NOT NULL,
    expires INTEGER NOT NULL,
    label BLOB NOT NULL,
    PRIMARY KEY (sender, name)
);
CREATE INDEX parcel_reader ON parcel (reader);
CREATE TABLE parcel_receipt (
    sender BLOB NOT NULL,
    name BLOB NOT NULL,
    device BLOB NOT NULL,
    signature BLOB NOT NULL,
    PRIMARY KEY (sender, name, device),
    FOREIGN KEY (sender, name) REFERENCES parcel (sender, name) ON DELETE CASCADE
) WITHOUT ROWID;
-- The user's sealed records that lay with a helper at the last meeting.
-- Without a record, the row stands for the keys of `trusted`. Without a reader, the helper has read the record.
CREATE TABLE left_record (
    helper BLOB NOT NULL,
    device BLOB NOT NULL,
    reader BLOB,
    record INTEGER REFERENCES record(rowid) ON DELETE CASCADE,
    expires INTEGER
);
CREATE INDEX left_record_record ON left_record (record);
-- The user's sealed records, and her keys of `trusted`, that a reader's device has confirmed.
CREATE TABLE record_receipt (
    record INTEGER NOT NULL REFERENCES record(rowid) ON DELETE CASCADE,
    device BLOB NOT NULL,
    PRIMARY KEY (record, device)
) WITHOUT ROWID;
CREATE TABLE key_receipt (
    device BLOB NOT NULL,
    tag BLOB NOT NULL,
    PRIMARY KEY (device, tag)
) WITHOUT ROWID;
