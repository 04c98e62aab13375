-- The last change of a mailbox after which this place was known to be the team's.
ALTER TABLE mailbox ADD COLUMN confirmed BLOB;
