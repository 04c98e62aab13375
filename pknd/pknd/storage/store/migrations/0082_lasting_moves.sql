-- An edit that missed a move no longer brings the old item back. Computing a state now queues such edits.
DROP TRIGGER notice_came;
INSERT OR REPLACE INTO stale_item SELECT DISTINCT record.item, 1 FROM record
    WHERE is_notice AND EXISTS (SELECT 1 FROM record AS edit WHERE edit.item = record.item AND edit.head);
