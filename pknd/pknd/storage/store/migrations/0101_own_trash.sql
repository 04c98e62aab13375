-- An attachment is in the trash only along with its note.
ALTER TABLE item_state ADD COLUMN along INTEGER NOT NULL DEFAULT 0;
-- Another computer of the user's may have put items into her trash before this one was upgraded.
INSERT OR REPLACE INTO recomputation (name) VALUES ('withdrawal_fields'), ('withdrawals'), ('private_trash');
