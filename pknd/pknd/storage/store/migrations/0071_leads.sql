-- The friends that a partner's device has named, as keys one after another.
CREATE TABLE lead_list (
    device BLOB PRIMARY KEY,
    partner BLOB NOT NULL,
    heard INTEGER NOT NULL,
    authors BLOB NOT NULL
);

-- Leads whom the user has never met. A row outlasts its lead's records.
CREATE TABLE lead (
    author BLOB PRIMARY KEY
) WITHOUT ROWID;

-- Leads who lost records to the quota, with the spare bytes of that moment.
CREATE TABLE lead_cut (
    author BLOB PRIMARY KEY,
    spare INTEGER NOT NULL,
    is_left_out INTEGER NOT NULL
) WITHOUT ROWID;

-- The records of leads that the user has not opened. They are no news, and are not embedded.
CREATE VIEW unopened_lead AS
    SELECT record.rowid AS record FROM record WHERE +author IN lead AND audience IS NULL AND NOT EXISTS (
        SELECT 1 FROM supplied WHERE supplied.item = record.item AND opened
        AND (supplied.author = record.author OR instr(supplied.records, record.id))
    );
CREATE TRIGGER lead_arrived BEFORE INSERT ON arrival
    WHEN EXISTS (SELECT 1 FROM lead) AND EXISTS (SELECT 1 FROM unopened_lead WHERE record = new.record)
BEGIN SELECT RAISE(IGNORE); END;
CREATE TRIGGER lead_to_embed BEFORE INSERT ON unembedded_document
    WHEN EXISTS (SELECT 1 FROM unopened_lead WHERE record = new.doc)
BEGIN SELECT RAISE(IGNORE); END;
CREATE TRIGGER lead_went AFTER DELETE ON lead WHEN EXISTS (SELECT 1 FROM embedding_model) BEGIN
    INSERT OR IGNORE INTO unembedded_document
        SELECT doc, 0 FROM record CROSS JOIN document ON doc = record.rowid
        WHERE author = old.author AND doc NOT IN (SELECT doc FROM embedding);
END;
