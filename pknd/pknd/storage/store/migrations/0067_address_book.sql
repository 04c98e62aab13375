-- `address_book` maps each address to its origin and its last success. `public_address` is the peer's own word.
ALTER TABLE peer ADD COLUMN address_book TEXT NOT NULL DEFAULT '{}';
ALTER TABLE peer ADD COLUMN public_address TEXT;
UPDATE peer SET address_book = (
    SELECT json_group_object(value, json_array(found, NULL)) FROM json_each(addresses)
);
