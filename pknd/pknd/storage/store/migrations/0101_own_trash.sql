-- Another computer of the user's may have put items into her trash before this one was upgraded.
INSERT OR REPLACE INTO recomputation (name) VALUES ('withdrawal_fields'), ('withdrawals'), ('private_trash');
