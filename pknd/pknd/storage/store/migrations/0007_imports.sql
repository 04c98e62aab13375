-- The history of imports.

-- content: a digest that identifies a renamed file. names: a JSON list of aliases and titles for links.
-- Both are NULL until the next import.
ALTER TABLE source ADD COLUMN content BLOB;
ALTER TABLE source ADD COLUMN names TEXT;
CREATE INDEX source_content ON source(content) WHERE content IS NOT NULL;
CREATE INDEX source_item ON source(item);
-- Recent imports that added items. paths: a JSON list of their arguments.
CREATE TABLE import_run (
    number INTEGER PRIMARY KEY AUTOINCREMENT, began INTEGER NOT NULL, paths TEXT NOT NULL
);
CREATE TABLE import_item (
    run INTEGER NOT NULL REFERENCES import_run(number) ON DELETE CASCADE, item BLOB NOT NULL,
    PRIMARY KEY (run, item)
) WITHOUT ROWID;
