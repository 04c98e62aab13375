-- Invitations, both sent and received.

-- text: as sent, with the secret. own: made here. petname: the user's name for the other person. person,
-- name, joined: that person, their claimed name, and the time of joining. ended: why a received invitation
-- was given up. proved: its secret was sent to the inviter.
CREATE TABLE invitation (
    number INTEGER PRIMARY KEY AUTOINCREMENT, text TEXT NOT NULL UNIQUE, own INTEGER NOT NULL,
    made INTEGER NOT NULL, petname TEXT, person BLOB, name TEXT, joined INTEGER, ended TEXT,
    proved INTEGER NOT NULL DEFAULT 0
);
