-- Running totals, which triggers keep in the writing transaction, and indexes for the newest items.
-- A row whose count falls to 0 is deleted, so that an erased tag or folder leaves no name behind.

ALTER TABLE item_state ADD COLUMN head_author BLOB NOT NULL DEFAULT x'';
ALTER TABLE item_state ADD COLUMN head_time INTEGER NOT NULL DEFAULT 0;
ALTER TABLE item_state ADD COLUMN head_received INTEGER NOT NULL DEFAULT 0;
ALTER TABLE item_state ADD COLUMN head_is_file INTEGER NOT NULL DEFAULT 0;
ALTER TABLE item_state ADD COLUMN is_blank INTEGER NOT NULL DEFAULT 0;
UPDATE item_state SET
    (head_author, head_time, head_received, head_is_file) =
        (SELECT author, time, received, kind = 'file' FROM record WHERE rowid = item_state.record),
    is_blank = name IS 'README.md' AND coalesce(folder, '/') <> '/'
        AND EXISTS (SELECT 1 FROM payload WHERE payload.record = item_state.record AND size <= 1);

DROP INDEX state_batch;
DROP INDEX state_outside;
CREATE INDEX state_batch ON item_state(circle, batch, attached, batch_record) WHERE batch NOT NULL;
CREATE INDEX state_batch_folder ON item_state(circle, batch, attached, folder) WHERE batch NOT NULL;
CREATE INDEX state_outside ON item_state(owner, folder, position) WHERE circle IS NULL AND live AND NOT attached;
CREATE INDEX state_blank ON item_state(record) WHERE is_blank;
CREATE INDEX state_newest ON item_state(owner, head_time);
CREATE INDEX state_changed_by_owner ON item_state(owner, head_time) WHERE batch IS NULL AND live AND NOT attached;
CREATE INDEX state_changed_in_circle ON item_state(circle, head_time)
    WHERE circle NOT NULL AND batch IS NULL AND live AND NOT attached;
CREATE INDEX state_received ON item_state(circle, head_received)
    WHERE circle NOT NULL AND NOT substr(batch, 9, 1) IS x'69';
-- Only a query that names this expression can choose the index.
CREATE INDEX record_audience ON record(ifnull(audience, 'public'), author, time) WHERE head AND shown;


CREATE TABLE item_total (
    circle TEXT,
    batch BLOB,
    owner BLOB,
    live INTEGER,
    attached INTEGER,
    has_folder INTEGER,
    is_file INTEGER,
    is_blank INTEGER,
    items INTEGER NOT NULL,
    PRIMARY KEY (circle, batch, owner, live, attached, has_folder, is_file, is_blank)
) WITHOUT ROWID;
CREATE TRIGGER item_total_emptied AFTER UPDATE ON item_total WHEN new.items = 0
BEGIN DELETE FROM item_total WHERE circle = new.circle AND batch = new.batch AND items = 0; END;

CREATE TABLE folder_total (
    owner BLOB,
    folder TEXT,
    circle TEXT,
    author BLOB,
    items INTEGER NOT NULL,
    PRIMARY KEY (owner, folder, circle, author)
) WITHOUT ROWID;
CREATE TRIGGER folder_total_emptied AFTER UPDATE ON folder_total WHEN new.items = 0
BEGIN DELETE FROM folder_total WHERE owner = new.owner AND folder = new.folder AND items = 0; END;

-- SQLite has no procedures. Inserting into one of the empty views below stands in for a call.
CREATE VIEW count_state (items, circle, batch, owner, author, folder, live, attached, is_file, is_blank) AS
    SELECT 0, 0, 0, 0, 0, 0, 0, 0, 0, 0 WHERE 0;
CREATE TRIGGER count_state INSTEAD OF INSERT ON count_state BEGIN
    INSERT INTO item_total VALUES (
        ifnull(new.circle, ''), ifnull(new.batch, x''), ifnull(new.owner, x''),
        new.live, new.attached, new.folder NOT NULL, new.is_file, new.is_blank, new.items
    ) ON CONFLICT DO UPDATE SET items = items + excluded.items;
    INSERT INTO folder_total SELECT ifnull(new.owner, x''), new.folder, ifnull(new.circle, ''), new.author, new.items
    WHERE new.live AND NOT new.attached AND new.folder NOT NULL
    ON CONFLICT DO UPDATE SET items = items + excluded.items;
END;
CREATE TRIGGER counted_state_came AFTER INSERT ON item_state BEGIN
    INSERT INTO count_state VALUES
        (1, new.circle, new.batch, new.owner, new.head_author, new.folder,
            new.live, new.attached, new.head_is_file, new.is_blank);
END;
CREATE TRIGGER counted_state_changed AFTER UPDATE ON item_state BEGIN
    INSERT INTO count_state VALUES
        (1, new.circle, new.batch, new.owner, new.head_author, new.folder,
            new.live, new.attached, new.head_is_file, new.is_blank),
        (-1, old.circle, old.batch, old.owner, old.head_author, old.folder,
            old.live, old.attached, old.head_is_file, old.is_blank);
END;
CREATE TRIGGER counted_state_went AFTER DELETE ON item_state BEGIN
    INSERT INTO count_state VALUES
        (-1, old.circle, old.batch, old.owner, old.head_author, old.folder,
            old.live, old.attached, old.head_is_file, old.is_blank);
END;
INSERT INTO count_state
    SELECT 1, circle, batch, owner, head_author, folder, live, attached, head_is_file, is_blank FROM item_state;


CREATE TABLE tag_total (
    author BLOB,
    tag TEXT,
    is_public INTEGER,
    in_circle INTEGER,
    is_feed_entry INTEGER,
    items INTEGER NOT NULL,
    PRIMARY KEY (author, tag, is_public, in_circle, is_feed_entry)
) WITHOUT ROWID;
CREATE TRIGGER tag_total_emptied AFTER UPDATE ON tag_total WHEN new.items = 0
BEGIN DELETE FROM tag_total WHERE author = new.author AND tag = new.tag AND items = 0; END;
CREATE VIEW counted_tag AS
    SELECT record, author, tag, audience IS NULL AS is_public, ifnull(instr(audience, '/'), 0) > 0 AS in_circle,
        kind = 'bookmark' AND (has_feed OR audience IS 'private' AND expires NOT NULL) AS is_feed_entry
    FROM tag CROSS JOIN record ON record.rowid = tag.record WHERE head AND shown;
CREATE TRIGGER counted_tag_came AFTER INSERT ON tag BEGIN
    INSERT INTO tag_total SELECT author, tag, is_public, in_circle, is_feed_entry, 1 FROM counted_tag
    WHERE record = new.record AND tag = new.tag ON CONFLICT DO UPDATE SET items = items + 1;
END;
INSERT INTO tag_total
    SELECT author, tag, is_public, in_circle, is_feed_entry, count(*) FROM counted_tag GROUP BY 1, 2, 3, 4, 5;


CREATE TABLE public_document_total (
    author BLOB,
    lang TEXT,
    documents INTEGER NOT NULL,
    length INTEGER NOT NULL,
    PRIMARY KEY (author, lang)
) WITHOUT ROWID;
CREATE TRIGGER public_document_total_emptied AFTER UPDATE ON public_document_total WHEN new.documents = 0
BEGIN DELETE FROM public_document_total WHERE author = new.author AND lang = new.lang; END;
CREATE VIEW count_document (documents, length, doc, lang) AS SELECT 0, 0, 0, 0 WHERE 0;
CREATE TRIGGER count_document INSTEAD OF INSERT ON count_document BEGIN
    INSERT INTO public_document_total SELECT author, new.lang, new.documents, new.length FROM record WHERE rowid = new.doc
    ON CONFLICT DO UPDATE SET documents = documents + excluded.documents, length = length + excluded.length;
END;
CREATE TRIGGER counted_document_came AFTER INSERT ON document WHEN new.public
BEGIN INSERT INTO count_document VALUES (1, new.length, new.doc, new.lang); END;
CREATE TRIGGER counted_document_changed AFTER UPDATE OF length ON document WHEN new.public
BEGIN INSERT INTO count_document VALUES (0, new.length - old.length, new.doc, new.lang); END;
CREATE TRIGGER counted_document_went AFTER DELETE ON document WHEN old.public
BEGIN INSERT INTO count_document VALUES (-1, -old.length, old.doc, old.lang); END;
INSERT INTO count_document SELECT 1, length, doc, lang FROM document WHERE public;


CREATE TABLE undelivered_total (
    audience TEXT,
    stage INTEGER,
    kind TEXT,
    subject BLOB,
    records INTEGER NOT NULL,
    PRIMARY KEY (audience, stage, kind, subject)
) WITHOUT ROWID;
CREATE TRIGGER undelivered_total_emptied AFTER UPDATE ON undelivered_total WHEN new.records = 0 BEGIN
    DELETE FROM undelivered_total
    WHERE audience = new.audience AND stage = new.stage AND kind = new.kind AND subject = new.subject;
END;
CREATE VIEW count_undelivered (records, record, stage) AS SELECT 0, 0, 0 WHERE 0;
CREATE TRIGGER count_undelivered INSTEAD OF INSERT ON count_undelivered BEGIN
    INSERT INTO undelivered_total SELECT ifnull(audience, 'public'), new.stage,
        CASE WHEN kind IN ('retraction', 'drop') THEN 'deletion'
            WHEN kind IN ('file', 'comment', 'departure') THEN kind ELSE 'text' END,
        CASE WHEN kind IN ('retraction', 'drop') THEN ifnull(item, id) WHEN kind = 'departure' THEN time ELSE x'' END,
        new.records
    FROM record WHERE rowid = new.record AND (head OR kind IN ('comment', 'retraction', 'drop', 'departure'))
    ON CONFLICT DO UPDATE SET records = records + excluded.records;
END;
CREATE TRIGGER counted_delivery_came AFTER INSERT ON undelivered BEGIN
    INSERT INTO count_undelivered VALUES (1, new.record, new.stage);
    INSERT INTO judge_copies SELECT item FROM record WHERE rowid = new.record AND head;
END;
CREATE TRIGGER counted_delivery_changed AFTER UPDATE ON undelivered BEGIN
    INSERT INTO count_undelivered VALUES (1, new.record, new.stage), (-1, old.record, old.stage);
    INSERT INTO judge_copies SELECT item FROM record WHERE rowid = new.record AND head;
END;
CREATE TRIGGER counted_delivery_went AFTER DELETE ON undelivered BEGIN
    INSERT INTO count_undelivered VALUES (-1, old.record, old.stage);
    INSERT INTO judge_copies SELECT item FROM record WHERE rowid = old.record AND head;
END;
INSERT INTO count_undelivered SELECT 1, record, stage FROM undelivered;


CREATE TABLE sole_copy (
    serial INTEGER PRIMARY KEY,
    item BLOB NOT NULL UNIQUE,
    reach INTEGER NOT NULL
);
CREATE TABLE sole_copy_total (
    reach INTEGER,
    span INTEGER,
    items INTEGER NOT NULL,
    PRIMARY KEY (reach, span)
) WITHOUT ROWID;
CREATE TRIGGER sole_copy_came AFTER INSERT ON sole_copy BEGIN
    INSERT INTO sole_copy_total VALUES (new.reach, (new.serial - 1) / 256, 1)
    ON CONFLICT DO UPDATE SET items = items + 1;
END;
CREATE TRIGGER sole_copy_went AFTER DELETE ON sole_copy BEGIN
    UPDATE sole_copy_total SET items = items - 1 WHERE reach = old.reach AND span = (old.serial - 1) / 256;
    DELETE FROM sole_copy_total WHERE reach = old.reach AND span = (old.serial - 1) / 256 AND items = 0;
END;
-- A comparison proves only that a peer has a record. Up to 1 MiB of content follows at once to the user's
-- computers, and up to 64 KiB of public content to any peer. Stage 1 is this computer, and 4 a helper.
CREATE VIEW judge_copies (item) AS SELECT 0 WHERE 0;
CREATE TRIGGER judge_copies INSTEAD OF INSERT ON judge_copies BEGIN
    DELETE FROM sole_copy WHERE item = new.item;
    INSERT INTO sole_copy SELECT max(record.rowid), item, min(CASE
        WHEN stage = 1 OR size > 1048576 THEN 0 WHEN audience NOT NULL OR size > 65536 THEN 1 ELSE 2 END)
    FROM record INDEXED BY record_head LEFT JOIN payload ON payload.record = record.rowid
    LEFT JOIN undelivered ON undelivered.record = record.rowid
    WHERE item = new.item AND author = (SELECT value FROM setting WHERE key = 'owner')
    AND head AND shown AND NOT has_feed AND expires IS NULL AND complete IS NOT 0
    AND (ifnull(audience, 'private') = 'private' OR stage = 1 OR stage = 4 AND NOT EXISTS (
        SELECT 1 FROM record AS sealed CROSS JOIN left_record ON left_record.record = sealed.rowid
        WHERE sealed.inner = record.rowid AND reader IS NULL
    )) GROUP BY item;
END;
CREATE TRIGGER own_content_came AFTER INSERT ON payload BEGIN
    INSERT INTO judge_copies SELECT item FROM record
    WHERE rowid = new.record AND head AND author = (SELECT value FROM setting WHERE key = 'owner');
END;
CREATE TRIGGER own_content_changed AFTER UPDATE OF complete ON payload WHEN new.complete <> old.complete BEGIN
    INSERT INTO judge_copies SELECT item FROM record
    WHERE rowid = new.record AND head AND author = (SELECT value FROM setting WHERE key = 'owner');
END;
CREATE TRIGGER helper_copy_came AFTER INSERT ON left_record WHEN new.reader IS NULL BEGIN
    INSERT INTO judge_copies SELECT item FROM record WHERE rowid = (SELECT inner FROM record WHERE rowid = new.record);
END;
CREATE TRIGGER helper_copy_went AFTER DELETE ON left_record WHEN old.reader IS NULL BEGIN
    INSERT INTO judge_copies SELECT item FROM record WHERE rowid = (SELECT inner FROM record WHERE rowid = old.record);
END;
CREATE TRIGGER owner_came AFTER INSERT ON setting WHEN new.key = 'owner' BEGIN
    DELETE FROM sole_copy;
    INSERT INTO judge_copies SELECT item FROM record WHERE author = new.value AND head;
END;
INSERT INTO judge_copies
    SELECT item FROM record WHERE author = (SELECT value FROM setting WHERE key = 'owner') AND head;


CREATE VIEW count_record (sign, record) AS SELECT 0, 0 WHERE 0;
CREATE TRIGGER count_record INSTEAD OF INSERT ON count_record BEGIN
    INSERT INTO tag_total SELECT author, tag, is_public, in_circle, is_feed_entry, new.sign FROM counted_tag
    WHERE record = new.record ON CONFLICT DO UPDATE SET items = items + excluded.items;
    INSERT INTO count_undelivered SELECT new.sign, record, stage FROM undelivered WHERE record = new.record;
END;
CREATE TRIGGER counted_record_came AFTER INSERT ON record
    WHEN new.head AND ifnull(new.audience, 'private') = 'private'
    AND new.author = (SELECT value FROM setting WHERE key = 'owner')
BEGIN INSERT INTO judge_copies VALUES (new.item); END;
CREATE TRIGGER counted_record_changes BEFORE UPDATE OF head, shown, has_feed ON record WHEN old.head OR new.head
BEGIN INSERT INTO count_record VALUES (-1, old.rowid); END;
CREATE TRIGGER counted_record_changed AFTER UPDATE OF head, shown, has_feed ON record WHEN old.head OR new.head BEGIN
    INSERT INTO count_record VALUES (1, new.rowid);
    INSERT INTO judge_copies VALUES (new.item);
END;
-- The rows that go with a record are deleted after it, when their triggers can no longer read it.
CREATE TRIGGER counted_record_goes BEFORE DELETE ON record BEGIN
    DELETE FROM left_record WHERE record = old.rowid;
    INSERT INTO count_record VALUES (-1, old.rowid);
END;
CREATE TRIGGER counted_record_went AFTER DELETE ON record WHEN old.head
BEGIN INSERT INTO judge_copies VALUES (old.item); END;
