-- `address_book` maps each address to its origin and its last success. `public_address` is the peer's own word.
ALTER TABLE peer ADD COLUMN address_book TEXT NOT NULL DEFAULT '{}';
ALTER TABLE peer ADD COLUMN public_address TEXT;
-- `addresses` has the latest first. The user typed the host names and the oldest; the others may be old leases.
UPDATE peer SET address_book = (
    SELECT json_group_object(value, json_array(
        CASE WHEN found = 'manual' AND (key = json_array_length(addresses) - 1 OR value GLOB '[a-zA-Z]*'
            OR value GLOB '[0-9]*[a-zA-Z]*') THEN 'manual' ELSE 'earlier' END,
        CASE key WHEN 0 THEN last_seen END
    )) FROM json_each(addresses)
);
