-- The downloads that expire, which are few among the entries of feeds.
CREATE INDEX record_download ON record(author) WHERE kind = 'file' AND expires NOT NULL;
