-- The steps of pknd/cleanups that are done. An upgraded home begins with none, and a new one with all.
CREATE TABLE cleanup (step INTEGER PRIMARY KEY);
