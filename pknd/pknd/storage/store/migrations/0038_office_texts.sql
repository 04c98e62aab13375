-- Note office files as unread: earlier programs indexed their hidden parts, and misread cells.

REPLACE INTO recomputation (name) VALUES ('office_texts');
