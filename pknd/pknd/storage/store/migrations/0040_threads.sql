-- Indexes of replies and of comments on passages.

-- The bytes are the CBOR of the key `about` and of a link's head. No text can contain them.
CREATE INDEX record_about
    ON record(item, substr(block, instr(block, x'6561626f7574d82a582500') + 11, 36))
    WHERE kind = 'comment' AND shown;
CREATE INDEX record_quote ON record(item, time)
    WHERE kind = 'comment' AND shown AND instr(block, CAST('equote' AS BLOB));
