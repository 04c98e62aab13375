-- Totals of each author's records and blocks, kept by triggers, so that the status reads no record.

CREATE TABLE author_total (
    author BLOB PRIMARY KEY, records INTEGER NOT NULL, items INTEGER NOT NULL, bytes INTEGER NOT NULL
) WITHOUT ROWID;
INSERT INTO author_total
    SELECT author, count(*), sum(head AND shown), sum(length(block)) FROM record GROUP BY author;
UPDATE author_total SET bytes = bytes + used.size FROM (
    SELECT author, sum(size) AS size FROM (
        SELECT DISTINCT author, cid FROM block_use CROSS JOIN record ON record.rowid = block_use.record
    ) JOIN block USING (cid) WHERE place <> 2 GROUP BY author
) AS used WHERE used.author = author_total.author;
CREATE TRIGGER total_record_came AFTER INSERT ON record BEGIN
    INSERT INTO author_total VALUES (new.author, 1, new.head AND new.shown, length(new.block))
    ON CONFLICT (author) DO UPDATE
    SET records = records + 1, items = items + excluded.items, bytes = bytes + excluded.bytes;
END;
CREATE TRIGGER total_record_changed AFTER UPDATE OF head, shown ON record BEGIN
    UPDATE author_total SET items = items + (new.head AND new.shown) - (old.head AND old.shown)
    WHERE author = new.author;
END;
-- The foreign key would delete the uses when their author can no longer be looked up.
CREATE TRIGGER total_record_goes BEFORE DELETE ON record BEGIN
    DELETE FROM block_use WHERE record = old.rowid;
    UPDATE author_total SET records = records - 1, items = items - (old.head AND old.shown),
        bytes = bytes - length(old.block) WHERE author = old.author;
    DELETE FROM author_total WHERE author = old.author AND records = 0;
END;
-- A block counts once for an author, however many of their records use it.
CREATE TRIGGER total_use_came AFTER INSERT ON block_use BEGIN
    UPDATE author_total
    SET bytes = bytes + coalesce((SELECT size FROM block WHERE cid = new.cid AND place <> 2), 0)
    WHERE author = (SELECT author FROM record WHERE rowid = new.record) AND NOT EXISTS (
        SELECT 1 FROM block_use CROSS JOIN record ON record.rowid = block_use.record
        WHERE cid = new.cid AND block_use.record <> new.record AND record.author = author_total.author
    );
END;
CREATE TRIGGER total_use_went AFTER DELETE ON block_use BEGIN
    UPDATE author_total
    SET bytes = bytes - coalesce((SELECT size FROM block WHERE cid = old.cid AND place <> 2), 0)
    WHERE author = (SELECT author FROM record WHERE rowid = old.record) AND NOT EXISTS (
        SELECT 1 FROM block_use CROSS JOIN record ON record.rowid = block_use.record
        WHERE cid = old.cid AND block_use.record <> old.record AND record.author = author_total.author
    );
END;
CREATE TRIGGER total_block_came AFTER INSERT ON block
    WHEN EXISTS (SELECT 1 FROM block_use WHERE cid = new.cid) BEGIN
    UPDATE author_total SET bytes = bytes + new.size WHERE new.place <> 2 AND author IN
        (SELECT author FROM block_use CROSS JOIN record ON record.rowid = block_use.record WHERE cid = new.cid);
END;
CREATE TRIGGER total_block_went AFTER DELETE ON block BEGIN
    UPDATE author_total SET bytes = bytes - old.size WHERE old.place <> 2 AND author IN
        (SELECT author FROM block_use CROSS JOIN record ON record.rowid = block_use.record WHERE cid = old.cid);
END;
CREATE TRIGGER total_block_changed AFTER UPDATE OF size, place ON block BEGIN
    UPDATE author_total SET bytes = bytes - old.size WHERE old.place <> 2 AND author IN
        (SELECT author FROM block_use CROSS JOIN record ON record.rowid = block_use.record WHERE cid = old.cid);
    UPDATE author_total SET bytes = bytes + new.size WHERE new.place <> 2 AND author IN
        (SELECT author FROM block_use CROSS JOIN record ON record.rowid = block_use.record WHERE cid = new.cid);
END;
