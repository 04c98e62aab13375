-- An import finds the items of its files without reading all items of a team.
CREATE INDEX record_source ON record(source_hash) WHERE source_hash NOT NULL;
CREATE INDEX state_ended ON item_state(circle) WHERE ended NOT NULL;
CREATE INDEX state_attached_folder ON item_state(folder) WHERE attached;
