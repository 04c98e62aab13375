-- Circles with several admins. Their changes are not records, so no cleanup of records touches them.

-- device: the signer's `device` record. stamp tells a row from one that had its number before a rollback.
-- root: the first change of the continuation that the row belongs to.
CREATE TABLE circle_change (
    number INTEGER PRIMARY KEY,
    id BLOB NOT NULL UNIQUE, circle TEXT NOT NULL, block BLOB NOT NULL, device BLOB NOT NULL,
    received INTEGER NOT NULL, stamp INTEGER NOT NULL DEFAULT (random()), root BLOB NOT NULL DEFAULT x''
);
CREATE INDEX circle_change_by_circle ON circle_change(circle, root);
CREATE TABLE circle_key (change BLOB PRIMARY KEY, tag BLOB NOT NULL, secret BLOB NOT NULL);
