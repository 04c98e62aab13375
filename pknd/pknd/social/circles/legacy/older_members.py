"""Warnings about members with a pkn before 0.4, which keeps erased records (SPEC, Pages, Erasing).

Such a member offers these records on each connection. Updated members refuse them, and too many refusals
close the connection.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection

from pkn_protocol.alerts import AlertKind
from pkn_protocol.control.status import Alert
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.drops import read_drop
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.sync.agreement import MAX_REFUSED_RECORDS
from pknd.social.circles.legacy.abilities import Ability, known_peer_versions, people_without_ability
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import decode_stored

REFUSAL_WARNING_THRESHOLD = 2000
"""Number of refused records that triggers a warning.

It is about half the number that closes a connection, which leaves the member time to update pkn.
"""


def older_members(db: sqlite3.Connection, view: PeopleView, circle: str) -> list[AuthorId]:
    """List a circle's members who were last seen with a pkn before 0.4, or were never seen."""
    members = view.members(circle)
    unseen = members - {person for person, _ in known_peer_versions(db)} - {view.me}
    return sorted(unseen | people_without_ability(db, members, Ability.ERASING))


def erasure_undo_warnings(db: sqlite3.Connection, view: PeopleView, circle: str) -> list[str]:
    """Return a warning that names the members whose older pkn could bring erased text back, or [].

    A pkn before 0.5 cannot tell whether a version of a page predates an erasure, or that an item was erased
    or moved away.
    """
    names = view.join_names(
        people_without_ability(db, view.members(circle), Ability.LEVELS).union(
            older_members(db, view, circle)
        )
    )
    warning = "members with a pkn older than 0.5 can bring the text back by an edit or an upload"
    return [f"{warning}; that may be {names}"] if names else []


def remaining_erasures(db: sqlite3.Connection, view: PeopleView, circle: str) -> int | None:
    """Count how many more records of other people an admin can safely erase in a circle.

    Members with a pkn before 0.4 keep offering erased records, and too many such offers close a connection.
    Return None if the circle has no such members.
    """
    counts = count_refused_records(db, view, older_members(db, view, circle))
    return max(0, MAX_REFUSED_RECORDS - max(counts.values())) if counts else None


def refusal_alerts(db: sqlite3.Connection, view: PeopleView) -> list[Alert]:
    """Build an alert if a member's pkn before 0.4 keeps at least `REFUSAL_WARNING_THRESHOLD` erased records.

    Too many such records make connections to that member fail. The alert warns of this in advance, and
    explains the failure afterwards.
    """
    members = frozenset[AuthorId]().union(*map(view.members, view.circles))
    counts = (
        count_refused_records(db, view, people_without_ability(db, members, Ability.ERASING))
        if members
        else {}
    )
    if not (people := [person for person, count in counts.items() if count >= REFUSAL_WARNING_THRESHOLD]):
        return []
    text = (
        f"the older pkn of {view.join_names(people)} keeps up to {max(counts.values()):,} records"
        f" that admins erased, and cannot stay connected above {MAX_REFUSED_RECORDS:,}"
    )
    return [AlertKind.OLDER_MEMBERS.fault(text)]


def count_refused_records(
    db: sqlite3.Connection, view: PeopleView, people: Collection[AuthorId]
) -> dict[AuthorId, int]:
    """Count, for each of `people`, the records that admins erased in the circles shared with that person.

    A pkn before 0.4 keeps these records and offers them at each sync, where they are refused.
    The circles are added up, because one connection serves them all.
    """
    dropped = [
        (circle.people, _count_admin_erasures(db, audience, circle.removers))
        for audience, circle in view.circles.items()
        if not circle.people.isdisjoint(people)
    ]
    return {person: sum(count for members, count in dropped if person in members) for person in people}


def _count_admin_erasures(db: sqlite3.Connection, circle: str, admins: Collection[AuthorId]) -> int:
    """Count the records that `admins` erased in a circle.

    The result may be too high. It includes records that an admin wrote themselves, since the author of an
    erased record is no longer known.
    """
    query = "SELECT block FROM record WHERE kind = ? AND author = ? AND audience = ? AND understood"
    drops = (
        read_drop(decode_stored(block))
        for admin in admins
        for (block,) in db.execute(query, (DROP, admin, circle))
    )
    # Older releases write no `owner`, and drop only their own user's records.
    return len({cid for drop in drops if drop.owner is not None for cid in drop.record.replaces})
