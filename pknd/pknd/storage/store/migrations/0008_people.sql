-- The mark of a new or restored database whose friends have more records.

-- At most one row. began: when the loss was noticed. applied: the time of the recovered state.
CREATE TABLE recovery (
    one INTEGER PRIMARY KEY CHECK (one = 1), began INTEGER NOT NULL, applied INTEGER NOT NULL DEFAULT 0
);
