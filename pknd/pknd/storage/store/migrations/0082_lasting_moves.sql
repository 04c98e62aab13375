-- An edit that missed a move no longer brings the old item back. Computing a state now queues such edits.
DROP TRIGGER notice_came;
INSERT OR REPLACE INTO stale_item SELECT DISTINCT item, 1 FROM record CROSS JOIN item_state USING (item)
    WHERE is_notice AND (live OR trashed NOT NULL);
