-- Texts as the user last saw them. A row ends with any record or content of an item whose words it has.
CREATE TABLE rendering (
    item BLOB NOT NULL UNIQUE, inputs BLOB NOT NULL, used INTEGER NOT NULL, size INTEGER NOT NULL,
    body BLOB NOT NULL
);
CREATE INDEX rendering_used ON rendering(used, size);
CREATE TABLE rendering_source (
    source BLOB NOT NULL, item BLOB NOT NULL REFERENCES rendering(item) ON DELETE CASCADE,
    PRIMARY KEY (source, item)
) WITHOUT ROWID;
CREATE INDEX rendering_source_item ON rendering_source(item);
CREATE TRIGGER rendering_without_record AFTER DELETE ON record BEGIN
    DELETE FROM rendering WHERE item IN (SELECT item FROM rendering_source WHERE source = old.item);
END;
CREATE TRIGGER rendering_without_content AFTER UPDATE OF complete ON payload WHEN NOT new.complete BEGIN
    DELETE FROM rendering WHERE item IN (
        SELECT item FROM rendering_source WHERE source = (SELECT item FROM record WHERE rowid = new.record)
    );
END;
