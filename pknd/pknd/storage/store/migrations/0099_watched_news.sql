-- A watched page's news get one of the usual reasons, and a flag of their own.
ALTER TABLE news ADD COLUMN is_watched INTEGER NOT NULL DEFAULT 0;
ALTER TABLE seen_news ADD COLUMN is_watched INTEGER NOT NULL DEFAULT 0;
UPDATE news SET is_watched = 1, reason = iif(
    (SELECT kind FROM record WHERE rowid = news.record) IN ('comment', 'rating', 'share'), 'comment', 'version'
) WHERE reason = 'watched';
UPDATE seen_news SET is_watched = 1, reason = iif(
    (SELECT kind FROM record WHERE rowid = seen_news.record) IN ('comment', 'rating', 'share'), 'comment', 'version'
) WHERE reason = 'watched';
