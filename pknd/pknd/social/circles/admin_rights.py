"""Tracking of which records count as signed by a circle's admin, and so may change or erase others' work.

This permission is called "admin right" (SPEC, Pages, Erasing).
"""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Sequence

from pkn_protocol.records.departures import KIND, DeparturePart, departure_part, listed_from
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.model import Record
from pkn_protocol.teams.team import AnyCircle
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.admins import stored_admins
from pknd.storage.store.records.departures import apply_admin, digest_of, ids_with_admin_right
from pknd.storage.store.records.lookup import decode_stored

_NO_RIGHT = b"void"
"""Marker stored instead of a digest for a person whose promotion to admin turned out to be invalid."""


def new_admins(db: sqlite3.Connection, view: PeopleView) -> list[tuple[str, AuthorId]]:
    """Find the current admins who are not yet stored as admins. Return (circle id, person) pairs."""
    noted = stored_admins(db)
    present = ((audience, one) for audience, circle in view.circles.items() for one in circle.admins)
    return [one for one in present if noted.get(one, b"") is not None]


def grant_admins(db: sqlite3.Connection, view: PeopleView) -> None:
    """Note each circle's new admins in the database, and let their changes to others' items take effect."""
    for audience, person in new_admins(db, view):
        apply_admin(db, audience, person, None, set())


def former_admins_due(
    db: sqlite3.Connection, view: PeopleView
) -> list[tuple[str, AuthorId, bytes, set[Cid]]]:
    """Find the former admins for whom the database must update which records still count as an admin's.

    Return tuples of (circle id, person, hash of the admins' lists of the person's valid records,
    ids of the records that still count).
    """
    noted, due = stored_admins(db), []
    for audience, circle in view.circles.items():
        former = {one for name, one in noted if name == audience}.union(circle.removers) - circle.admins
        lists = _departures(db, circle) if former or circle.root else {}
        stated = {one for one, parts in lists.items() if any(part.was_admin for part in parts)}
        for person in former | stated - circle.admins:
            parts = lists.get(person, []) if person in circle.removers or person in stated else None
            digest = _NO_RIGHT if parts is None else digest_of(one.record for one in parts)
            if noted.get((audience, person)) == digest:
                continue
            ids = {cid for one in parts or () for cid in one.ids}
            if parts is not None and listed_from(parts) is None:
                # The removal arrives before its departure. Erased words must not return in between.
                ids |= ids_with_admin_right(db, audience, person)
            due.append((audience, person, digest, ids))
    return due


def apply_former_admins(db: sqlite3.Connection, view: PeopleView) -> bool:
    """Store which records of former admins still count as signed by an admin.

    Return True if an erasure does not count, so that the erased records must be fetched again.
    """
    again = [apply_admin(db, *one) for one in former_admins_due(db, view)]
    return any(again)


def with_right(db: sqlite3.Connection, circle: AnyCircle, departures: Sequence[Record]) -> list[Record]:
    """Keep only those `departures` that their signer had the right to write.

    A departure is an admin's list of the records of a removed person that stay valid. One signed by a
    former admin is dropped if the list written at that admin's own removal omits it. Its date is ignored,
    or a removed admin could backdate a departure and so undo any other.
    """
    if all(one.author in circle.admins for one in departures):
        return list(departures)
    lists = _departures(db, circle)
    valid = {part.record.id for parts in lists.values() for part in parts}
    return [one for one in departures if one.id in valid or listed_from(lists[one.author]) is None]


def _departures(db: sqlite3.Connection, circle: AnyCircle) -> dict[AuthorId, list[DeparturePart]]:
    """Map each removed or demoted person to their departures: admins' lists of their still valid records.

    A list counts only if it was signed as an admin, so a demoted admin cannot validate their own records.
    """
    rows = db.execute(
        "SELECT sealed.id, record.block FROM record"
        " CROSS JOIN record AS sealed ON sealed.inner = record.rowid"
        " WHERE record.kind = ? AND record.audience = ? AND record.understood",
        (KIND, circle.id),
    )
    waiting = {cid: part for cid, block in rows if (part := departure_part(decode_stored(block)))}
    found: dict[AuthorId, list[DeparturePart]] = defaultdict(list)

    def has_right(sealed: Cid, author: AuthorId) -> bool:
        return author in circle.admins or (
            author in circle.removers and any(sealed in one.ids for one in found[author])
        )

    while valid := [cid for cid, part in waiting.items() if has_right(cid, part.record.author)]:
        for part in map(waiting.pop, valid):
            found[part.person].append(part)
    return found
