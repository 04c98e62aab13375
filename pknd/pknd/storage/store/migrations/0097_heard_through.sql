-- The last sign of life that another person's computer has brought, and that person.
-- It proves no exchange, so `last_seen` stays.
ALTER TABLE peer ADD COLUMN heard_at INTEGER;
ALTER TABLE peer ADD COLUMN heard_through BLOB;
-- Earlier releases knew only how a peer was first found.
ALTER TABLE peer ADD COLUMN has_dialled_in INTEGER NOT NULL DEFAULT 0;
UPDATE peer SET has_dialled_in = 1 WHERE found = 'inbound' AND addresses <> '[]';
