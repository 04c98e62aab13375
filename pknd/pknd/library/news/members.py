"""News of people who have joined or left a circle."""

from __future__ import annotations

import sqlite3

from pkn_protocol.control.news import MemberChange
from pkn_protocol.records.ids import did_key
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.view import PeopleView
from pknd.storage.store.social.circle_members import Change, changes_after
from pknd.storage.store.social.invitations import joined_after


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
