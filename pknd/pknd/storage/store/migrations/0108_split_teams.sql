-- In a split team, the other side's later edits no longer count.
REPLACE INTO stale_item (item, by_records)
SELECT item, 1 FROM item_state WHERE circle IN (SELECT circle FROM circle_change WHERE root <> x'');
-- 0.14.0 has stored the `hidden` records that arrived after the drop that names them.
REPLACE INTO recomputation (name) VALUES ('drops');
