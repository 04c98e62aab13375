"""The schema of links into circles, and of news about their members."""

from __future__ import annotations

from sqlite_utils import Database


def circle_invitations(db: Database) -> None:
    """Remember the circle of a link, and who has joined or left a circle."""
    # circle: the audience of an own link. basis: a digest of the removals and restores before it.
    db.execute("ALTER TABLE invitation ADD COLUMN circle TEXT")
    db.execute("ALTER TABLE invitation ADD COLUMN basis BLOB")
    # time: when this machine learnt of the last change; 0 for those who were there before the user.
    db.execute(
        """CREATE TABLE circle_member (
            circle TEXT NOT NULL, person BLOB NOT NULL, present INTEGER NOT NULL, time INTEGER NOT NULL,
            PRIMARY KEY (circle, person)
        )"""
    )
