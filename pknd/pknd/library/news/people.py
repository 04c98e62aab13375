"""News of people: those who now trust the user, and those who joined or left a circle."""

from __future__ import annotations

import sqlite3

from pkn_protocol.control.news import Joined, MemberChange, Truster
from pkn_protocol.records.ids import AuthorId, did_key
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.own_circles import TRUSTED
from pknd.social.trust.view import PeopleView
from pknd.storage.store.social.circle_members import Change, changes_after
from pknd.storage.store.social.invitations import joined_after

MOST_TOLD = 10
"""Anybody who connects can say so, under any number of keys."""


def new_trusters(db: sqlite3.Connection, view: PeopleView, *, after: int) -> tuple[Truster, ...]:
    """Those whose first grant came later than `after` (ms), the latest first."""
    rows = db.execute(
        "SELECT author, min(made) AS first FROM epoch WHERE author <> ? AND circle = ?"
        " AND author NOT IN (SELECT author FROM person WHERE trust <> 'none')"
        " GROUP BY author HAVING first > ? ORDER BY first DESC LIMIT ?",
        (view.me, TRUSTED, after, MOST_TOLD),
    )
    return tuple(
        Truster(did_key(AuthorId(author)), view.names.get(AuthorId(author), ""), int(first))
        for author, first in rows
    )


def new_friends(db: sqlite3.Connection, view: PeopleView, *, after: int) -> tuple[Joined, ...]:
    """List the people who joined by an invitation later than `after` (ms), the latest first."""
    return tuple(
        Joined(
            did_key(saved.person),
            view.petname(saved.person) or saved.name or view.names.get(saved.person, ""),
            saved.joined,
            inviter=not saved.own,
        )
        for saved in joined_after(db, after)
        if saved.person is not None
        and saved.joined is not None
        and saved.person in view.trusted
        and saved.circle is None
    )


def member_changes(db: sqlite3.Connection, view: PeopleView, *, after: int) -> tuple[MemberChange, ...]:
    """List the changes that became known later than `after` (ms), and invitation links used since."""
    invited = [
        Change(one.circle, view.me, True, one.joined)
        for one in joined_after(db, after)
        if one.circle and one.joined
    ]
    return tuple(
        MemberChange(
            audience_label(view, one.circle),
            did_key(one.person),
            *view.name(one.person),
            one.present,
            one.time,
            own=one.person == view.me,
            trusted=one.person in view.trusted,
        )
        for one in (*invited, *changes_after(db, after))
        if one.circle not in view.offered and one.person not in view.blocked
    )
