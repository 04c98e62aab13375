"""Refused removals in teams: those that this machine refused, and the user's own that members refused."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection
from typing import NamedTuple

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.teams.disputes import without_changes
from pknd.storage.store.settings import FORGOTTEN, REFUSERS, STALE_REMOVALS
from pknd.storage.store.social.teams import team_from


class Refusal(NamedTuple):
    """Stale removals of `people` by `remover`. This machine first refused them at `time`, in ms."""

    circle: str
    remover: AuthorId
    people: frozenset[AuthorId]
    time: int


def note_refusal(db: sqlite3.Connection, refusal: Refusal) -> None:
    """Store a refusal for the news. A peer that repeats its removals makes no further news."""
    key = STALE_REMOVALS.of(refusal.remover)
    noted = key.get(db) or {}
    before, _ = noted.get(refusal.circle, ([], 0))
    if new := sorted({one.hex() for one in refusal.people}.difference(before)):
        noted[refusal.circle] = [*before, *new], refusal.time
        key.put(db, noted)


def refusals(db: sqlite3.Connection) -> list[Refusal]:
    return [
        Refusal(circle, _person(remover), frozenset(map(_person, people)), time)
        for remover, noted in STALE_REMOVALS.members(db).items()
        for circle, (people, time) in noted.items()
    ]


def refusers(db: sqlite3.Connection, circle: str) -> set[AuthorId]:
    """Read the people whose machines refused this machine's last changes of a circle."""
    return {_person(one) for one in REFUSERS.of(circle.encode(), "").members(db)}


def note_refuser(db: sqlite3.Connection, circle: str, person: AuthorId, *, refuses: bool) -> None:
    if refuses:
        REFUSERS.of(circle.encode(), person).put(db, True)
    else:
        REFUSERS.of(circle.encode(), person).remove(db)


def forgotten_changes(db: sqlite3.Connection) -> dict[Cid, str]:
    """Map the changes that the user chose to forget to their circles."""
    return {Cid(bytes.fromhex(one)): circle for one, circle in FORGOTTEN.members(db).items()}


def forget_changes(db: sqlite3.Connection, circle: str, changes: Collection[Cid]) -> None:
    """Delete changes and all that know them. Their keys stay, so the records under them stay readable."""
    for change in changes:
        FORGOTTEN.of(change).put(db, circle)
    for person in refusers(db, circle):
        note_refuser(db, circle, person, refuses=False)
    for (root,) in db.execute(
        "SELECT DISTINCT root FROM circle_change WHERE circle = ?", (circle,)
    ).fetchall():
        if (team := team_from(db, circle, root)) is not None and any(one in team.log for one in changes):
            kept = without_changes(team.log, changes)
            gone = [(one.id,) for one in team.log.changes if one.id not in kept]
            db.executemany("DELETE FROM circle_change WHERE id = ?", gone)


def forgotten_tags(db: sqlite3.Connection, circle: str) -> list[bytes]:
    """List the epochs of a circle whose changes were forgotten."""
    rows = db.execute(
        "SELECT tag FROM circle_key JOIN epoch USING (tag)"
        " WHERE circle = ? AND change NOT IN (SELECT id FROM circle_change)",
        (circle,),
    )
    return [tag for (tag,) in rows]


def _person(digits: str) -> AuthorId:
    return AuthorId(bytes.fromhex(digits))
