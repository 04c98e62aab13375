-- The person whose computer brought the last sign of life, if that was no connection.
ALTER TABLE peer ADD COLUMN heard_through BLOB;
-- Earlier releases knew only how a peer was first found.
ALTER TABLE peer ADD COLUMN has_dialled_in INTEGER NOT NULL DEFAULT 0;
UPDATE peer SET has_dialled_in = 1 WHERE found = 'inbound' AND addresses <> '[]';
