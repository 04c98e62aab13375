-- The state that the user's devices share.

-- block: a key's last `setting` record. seen: the local value at the last check. received: when it came
-- from another device.
CREATE TABLE own_setting (
    key TEXT PRIMARY KEY, block BLOB NOT NULL, seen BLOB NOT NULL, received INTEGER
) WITHOUT ROWID;
