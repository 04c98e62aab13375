-- The places of this machine's mailboxes. A guest knows only the invitation, and a restored home only the name.
CREATE TABLE mailbox (
    number INTEGER PRIMARY KEY,
    address TEXT NOT NULL,
    since INTEGER NOT NULL,
    circle TEXT,
    name TEXT NOT NULL,
    invitation TEXT,
    removal_vanished INTEGER NOT NULL
);
-- Notes on the files there. Without them the files are fetched again.
CREATE TABLE mailbox_file (
    mailbox INTEGER NOT NULL REFERENCES mailbox(number) ON DELETE CASCADE,
    name TEXT NOT NULL,
    entry BLOB NOT NULL,
    UNIQUE (mailbox, name)
);
