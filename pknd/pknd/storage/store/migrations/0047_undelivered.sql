-- The user's sealed items and comments that no other person is known to have.

-- stage: 0 not known, 1 on this device, 2 on the user's devices, 3 in the mailbox.
CREATE TABLE undelivered (
    record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE, stage INTEGER NOT NULL
);
-- Earlier records count as delivered, unless they are newer than the last connection, or are a team's texts
-- for which members were asked in vain.
INSERT INTO undelivered SELECT rowid, 1 FROM record
WHERE author = (SELECT value FROM setting WHERE key = 'owner') AND audience <> 'private'
    AND (head OR kind = 'comment') AND rowid NOT IN copied_text
    AND (
        time > (SELECT coalesce(max(last_seen), 0) FROM peer)
        -- The end of a connection is not noted after a crash, nor at a stop of early releases.
        AND time > (
            SELECT coalesce(max(received), 0) FROM record
            WHERE author <> (SELECT value FROM setting WHERE key = 'owner')
        )
        OR kind IN ('page', 'note') AND rowid IN (SELECT record FROM payload)
        AND audience IN (SELECT audience FROM copied_text JOIN record ON record.rowid = copied_text.record)
    );
DROP TABLE copied_text;
