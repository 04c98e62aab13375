-- Outside teams, a replaced record is passed on to the user's own devices alone.
ALTER TABLE record ADD COLUMN past INTEGER NOT NULL DEFAULT 0;
ALTER TABLE record ADD COLUMN is_bridge INTEGER NOT NULL DEFAULT 0;
CREATE INDEX record_past ON record(author, period, time) WHERE wire AND past;
CREATE TABLE unbridged_item (
    item BLOB PRIMARY KEY
) WITHOUT ROWID;
CREATE TABLE unjoined_item (
    item BLOB PRIMARY KEY
) WITHOUT ROWID;
INSERT OR REPLACE INTO recomputation (name) VALUES ('bridges'), ('past_versions'), ('past_remarks');
