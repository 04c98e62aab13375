-- The index of requests to read. Sign-offs that an earlier program took for comments leave the lists.

CREATE INDEX IF NOT EXISTS record_asking ON record(item)
    WHERE kind = 'comment' AND (instr(block, CAST('dmarkkplease-read' AS BLOB)) OR instr(block,
    CAST('dmarkmrequest-ended' AS BLOB)) OR instr(block, CAST('dmarkhapproved' AS BLOB)));
REPLACE INTO recomputation (name) VALUES ('sign_offs');
