"""The schema of invitations."""

from __future__ import annotations

from sqlite_utils import Database


def invitations(db: Database) -> None:
    """Remember invitations, those made here and those received."""
    # text: as people send it, with the secret. own: made here. petname: the user's name for the other side.
    # person, name, joined: who was let in, or who let us in; their claimed name; when. ended: why a received
    # invitation is not tried any more. proved: a received one whose secret was sent to the inviter.
    db.execute(
        """CREATE TABLE invitation (
            number INTEGER PRIMARY KEY AUTOINCREMENT, text TEXT NOT NULL UNIQUE, own INTEGER NOT NULL,
            made INTEGER NOT NULL, petname TEXT, person BLOB, name TEXT, joined INTEGER, ended TEXT,
            proved INTEGER NOT NULL DEFAULT 0
        )"""
    )
