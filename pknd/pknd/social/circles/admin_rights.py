"""Upkeep of admin right, by which records change and erase other people's work (SPEC, Pages, Erasing)."""

from __future__ import annotations

import sqlite3
from collections import defaultdict

from pkn_protocol.records.departures import KIND, DeparturePart, departure_part
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.teams.team import AnyCircle
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.admins import noted_admins
from pknd.storage.store.records.departures import apply_admin, digest_of
from pknd.storage.store.records.lookup import decoded


def admins_due(
    db: sqlite3.Connection, view: PeopleView
) -> list[tuple[str, AuthorId, bytes | None, set[Cid]]]:
    """Find the present and former admins whose stored right is out of date."""
    noted, due = noted_admins(db), list[tuple[str, AuthorId, bytes | None, set[Cid]]]()
    for audience, circle in view.circles.items():
        former = {one for name, one in noted if name == audience}.union(circle.removers) - circle.admins
        lists = _departures(db, circle) if former else {}
        due += [
            (audience, one, None, set())
            for one in circle.admins
            if noted.get((audience, one), b"") is not None
        ]
        for person in former:
            parts = lists.get(person, []) if person in circle.removers else []
            if noted.get((audience, person)) != (digest := digest_of(one.record for one in parts)):
                due.append((audience, person, digest, {cid for one in parts for cid in one.ids}))
    return due


def apply_admins(db: sqlite3.Connection, view: PeopleView) -> bool:
    """Store the admins' rights. Return whether records that were refused must be fetched again."""
    again = [apply_admin(db, *one) for one in admins_due(db, view)]
    return any(again)


def _departures(db: sqlite3.Connection, circle: AnyCircle) -> dict[AuthorId, list[DeparturePart]]:
    """Read the departures with admin right, so that a demoted admin cannot list their own records."""
    rows = db.execute(
        "SELECT sealed.id, record.block FROM record"
        " CROSS JOIN record AS sealed ON sealed.inner = record.rowid"
        " WHERE record.kind = ? AND record.audience = ? AND record.understood",
        (KIND, circle.id),
    )
    waiting = {cid: part for cid, block in rows if (part := departure_part(decoded(block)))}
    found: dict[AuthorId, list[DeparturePart]] = defaultdict(list)

    def has_right(sealed: Cid, author: AuthorId) -> bool:
        return author in circle.admins or (
            author in circle.removers and any(sealed in one.ids for one in found[author])
        )

    while valid := [cid for cid, part in waiting.items() if has_right(cid, part.record.author)]:
        for part in map(waiting.pop, valid):
            found[part.person].append(part)
    return found
