-- Triggers that tell when the unread news or the rosters in memory are outdated.

CREATE TABLE news_change (seq INTEGER PRIMARY KEY, item BLOB);
CREATE TRIGGER news_change_added AFTER INSERT ON news_change
BEGIN DELETE FROM news_change WHERE seq <= new.seq - 1000; END;
-- The writes that can change what is unread, each with the item. NULL stands for all items.
CREATE TRIGGER news_change_0 AFTER INSERT ON news
    BEGIN INSERT INTO news_change (item) VALUES (new.about); END;
CREATE TRIGGER news_change_1 AFTER UPDATE ON news
    BEGIN INSERT INTO news_change (item) VALUES (new.about); END;
CREATE TRIGGER news_change_2 AFTER DELETE ON news
    BEGIN INSERT INTO news_change (item) VALUES (old.about); END;
CREATE TRIGGER news_change_3 AFTER INSERT ON record WHEN EXISTS (SELECT 1 FROM news WHERE about = new.item)
    BEGIN INSERT INTO news_change (item) VALUES (new.item); END;
CREATE TRIGGER news_change_4 AFTER UPDATE ON record WHEN EXISTS (SELECT 1 FROM news WHERE about = new.item)
    BEGIN INSERT INTO news_change (item) VALUES (new.item); END;
CREATE TRIGGER news_change_5 AFTER DELETE ON record WHEN EXISTS (SELECT 1 FROM news WHERE about = old.item)
    BEGIN INSERT INTO news_change (item) VALUES (old.item); END;
CREATE TRIGGER news_change_6 AFTER INSERT ON item_state WHEN EXISTS (SELECT 1 FROM news WHERE about =
    new.item)
    BEGIN INSERT INTO news_change (item) VALUES (new.item); END;
CREATE TRIGGER news_change_7 AFTER UPDATE ON item_state WHEN EXISTS (SELECT 1 FROM news WHERE about =
    new.item)
    BEGIN INSERT INTO news_change (item) VALUES (new.item); END;
CREATE TRIGGER news_change_8 AFTER DELETE ON item_state WHEN EXISTS (SELECT 1 FROM news WHERE about =
    old.item)
    BEGIN INSERT INTO news_change (item) VALUES (old.item); END;
CREATE TRIGGER news_change_9 AFTER INSERT ON feed_entry WHEN EXISTS (SELECT 1 FROM news WHERE about =
    new.item)
    BEGIN INSERT INTO news_change (item) VALUES (new.item); END;
CREATE TRIGGER news_change_10 AFTER UPDATE ON feed_entry WHEN EXISTS (SELECT 1 FROM news WHERE about =
    new.item)
    BEGIN INSERT INTO news_change (item) VALUES (new.item); END;
CREATE TRIGGER news_change_11 AFTER DELETE ON feed_entry WHEN EXISTS (SELECT 1 FROM news WHERE about =
    old.item)
    BEGIN INSERT INTO news_change (item) VALUES (old.item); END;
CREATE TRIGGER news_change_12 AFTER INSERT ON watch_match
    BEGIN INSERT INTO news_change (item) VALUES ((SELECT about FROM news WHERE record = new.record)); END;
CREATE TRIGGER news_change_13 AFTER INSERT ON person WHEN EXISTS (SELECT 1 FROM news)
    BEGIN INSERT INTO news_change (item) VALUES (NULL); END;
CREATE TRIGGER news_change_14 AFTER UPDATE ON person WHEN EXISTS (SELECT 1 FROM news)
    BEGIN INSERT INTO news_change (item) VALUES (NULL); END;
CREATE TRIGGER news_change_15 AFTER DELETE ON person WHEN EXISTS (SELECT 1 FROM news)
    BEGIN INSERT INTO news_change (item) VALUES (NULL); END;
CREATE TRIGGER news_change_16 AFTER INSERT ON near WHEN EXISTS (SELECT 1 FROM news)
    BEGIN INSERT INTO news_change (item) VALUES (NULL); END;
CREATE TRIGGER news_change_17 AFTER UPDATE ON near WHEN EXISTS (SELECT 1 FROM news)
    BEGIN INSERT INTO news_change (item) VALUES (NULL); END;
CREATE TRIGGER news_change_18 AFTER DELETE ON near WHEN EXISTS (SELECT 1 FROM news)
    BEGIN INSERT INTO news_change (item) VALUES (NULL); END;
CREATE TRIGGER news_change_19 AFTER INSERT ON circle_member WHEN EXISTS (SELECT 1 FROM news)
    BEGIN INSERT INTO news_change (item) VALUES (NULL); END;
CREATE TRIGGER news_change_20 AFTER UPDATE ON circle_member WHEN EXISTS (SELECT 1 FROM news)
    BEGIN INSERT INTO news_change (item) VALUES (NULL); END;
CREATE TRIGGER news_change_21 AFTER DELETE ON circle_member WHEN EXISTS (SELECT 1 FROM news)
    BEGIN INSERT INTO news_change (item) VALUES (NULL); END;
CREATE TRIGGER news_change_22 AFTER INSERT ON watch WHEN EXISTS (SELECT 1 FROM news)
    BEGIN INSERT INTO news_change (item) VALUES (NULL); END;
CREATE TRIGGER news_change_23 AFTER UPDATE ON watch WHEN EXISTS (SELECT 1 FROM news)
    BEGIN INSERT INTO news_change (item) VALUES (NULL); END;
CREATE TRIGGER news_change_24 AFTER DELETE ON watch WHEN EXISTS (SELECT 1 FROM news)
    BEGIN INSERT INTO news_change (item) VALUES (NULL); END;
-- One row. A counter would repeat itself after a rollback.
CREATE TABLE roster_stamp (stamp BLOB NOT NULL);
INSERT INTO roster_stamp VALUES (randomblob(16));
CREATE TRIGGER roster_change_0 AFTER INSERT ON record WHEN new.kind = 'grant'
    BEGIN UPDATE roster_stamp SET stamp = randomblob(16); END;
CREATE TRIGGER roster_change_1 AFTER DELETE ON record WHEN old.kind = 'grant'
    BEGIN UPDATE roster_stamp SET stamp = randomblob(16); END;
CREATE TRIGGER roster_change_2 AFTER INSERT ON epoch
    BEGIN UPDATE roster_stamp SET stamp = randomblob(16); END;
CREATE TRIGGER roster_change_3 AFTER DELETE ON epoch
    BEGIN UPDATE roster_stamp SET stamp = randomblob(16); END;
CREATE TRIGGER roster_change_4 AFTER UPDATE OF author, secret ON epoch
    BEGIN UPDATE roster_stamp SET stamp = randomblob(16); END;
CREATE INDEX record_grant ON record(scope, author, time, id) WHERE kind = 'grant';
DROP INDEX record_head;
CREATE INDEX record_head ON record(item, author) WHERE head;
