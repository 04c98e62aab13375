-- An author's stamp changes with their profiles and vouches, so that only theirs are decoded again.
CREATE TABLE claim_stamp (
    author BLOB PRIMARY KEY,
    stamp BLOB NOT NULL
) WITHOUT ROWID;
INSERT INTO claim_stamp SELECT author, randomblob(16) FROM record WHERE kind IN ('profile', 'vouch') GROUP BY author;
CREATE TRIGGER claim_came AFTER INSERT ON record WHEN new.kind IN ('profile', 'vouch') BEGIN
    INSERT INTO claim_stamp VALUES (new.author, randomblob(16)) ON CONFLICT DO UPDATE SET stamp = excluded.stamp;
END;
CREATE TRIGGER claim_went AFTER DELETE ON record WHEN old.kind IN ('profile', 'vouch') BEGIN
    UPDATE claim_stamp SET stamp = randomblob(16) WHERE author = old.author;
    DELETE FROM claim_stamp WHERE author = old.author
        AND NOT EXISTS (SELECT 1 FROM record WHERE kind IN ('profile', 'vouch') AND author = old.author);
END;

CREATE INDEX named_id_named ON named_id(named);

-- Loops that follow each new record find their few rows without reading the others.
CREATE INDEX record_sealed_remark ON record(audience)
    WHERE kind IN ('comment', 'rating', 'tagging') AND audience NOT NULL;
CREATE INDEX record_in_circle ON record(kind) WHERE instr(audience, '/');
