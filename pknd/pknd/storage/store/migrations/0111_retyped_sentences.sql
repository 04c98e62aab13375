-- A comment that retypes a sentence which its item's owner took out is past too.
INSERT OR IGNORE INTO unbridged_item SELECT item FROM item_state
WHERE circle IS NULL AND (SELECT id <> item FROM record WHERE rowid = item_state.record)
    AND EXISTS (SELECT 1 FROM record WHERE item = item_state.item AND kind = 'comment' AND NOT past);
