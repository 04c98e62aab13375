-- Store each period's size, so that quotas need not recount it.

ALTER TABLE period_sum ADD COLUMN bytes INTEGER NOT NULL DEFAULT 0;
UPDATE period_sum SET bytes = (SELECT coalesce(sum(length(block)), 0) FROM record
    WHERE wire AND record.scope = period_sum.scope AND record.author = period_sum.author AND record.period =
    period_sum.period);
