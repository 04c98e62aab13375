-- A view finds the user's own signature without reading their comments, or other people's signatures.

DROP INDEX record_marked;
CREATE INDEX record_marked ON record(item, author)
    WHERE kind = 'comment' AND instr(block, CAST('dmark' AS BLOB));
