"""Refused removals in teams: those that this machine refused, and the user's own that members refused."""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Collection
from typing import NamedTuple

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.teams.disputes import without
from pknd.storage.store.settings import get_setting, put_setting, remove_setting, settings_below
from pknd.storage.store.social.teams import team_from

_FORGOTTEN = "forgotten:"
"""Settings with the circle of a forgotten change, by the change's id."""
_STALE = "stale:"
"""Settings with the refused removals in all circles, by their author."""


class Refusal(NamedTuple):
    """Stale removals of `people` by `remover`. This machine first refused them at `time`, in ms."""

    circle: str
    remover: AuthorId
    people: frozenset[AuthorId]
    time: int


def note_refusal(db: sqlite3.Connection, refusal: Refusal) -> None:
    """Store a refusal for the news. A peer that repeats its removals makes no further news."""
    key = _STALE + refusal.remover.hex()
    noted = json.loads(get_setting(db, key) or b"{}")
    before, _ = noted.get(refusal.circle, ([], 0))
    if new := sorted({one.hex() for one in refusal.people}.difference(before)):
        noted[refusal.circle] = [*before, *new], refusal.time
        put_setting(db, key, json.dumps(noted).encode())


def refusals(db: sqlite3.Connection) -> list[Refusal]:
    return [
        Refusal(circle, _person(remover), frozenset(map(_person, people)), time)
        for remover, noted in settings_below(db, _STALE)
        for circle, (people, time) in json.loads(noted).items()
    ]


def refusers(db: sqlite3.Connection, circle: str) -> set[AuthorId]:
    """Read the people whose machines refused this machine's last changes of a circle."""
    return {_person(one) for one, _ in settings_below(db, _refusers_key(circle))}


def note_refuser(db: sqlite3.Connection, circle: str, person: AuthorId, *, refuses: bool) -> None:
    if refuses:
        put_setting(db, _refusers_key(circle) + person.hex(), b"1")
    else:
        remove_setting(db, _refusers_key(circle) + person.hex())


def forgotten_changes(db: sqlite3.Connection) -> dict[Cid, str]:
    """Map the changes that the user chose to forget to their circles."""
    return {Cid(bytes.fromhex(one)): circle.decode() for one, circle in settings_below(db, _FORGOTTEN)}


def forget_changes(db: sqlite3.Connection, circle: str, changes: Collection[Cid]) -> None:
    """Delete changes and all that know them. Their keys stay, so the records under them stay readable."""
    for change in changes:
        put_setting(db, _FORGOTTEN + change.hex(), circle.encode())
    for person in refusers(db, circle):
        note_refuser(db, circle, person, refuses=False)
    for (root,) in db.execute(
        "SELECT DISTINCT root FROM circle_change WHERE circle = ?", (circle,)
    ).fetchall():
        if (team := team_from(db, circle, root)) is not None and any(one in team.log for one in changes):
            kept = without(team.log, changes)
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


def _refusers_key(circle: str) -> str:
    # In hexadecimal digits, so that one circle's key never begins with another's.
    return f"refusers:{circle.encode().hex()}:"


def _person(digits: str) -> AuthorId:
    return AuthorId(bytes.fromhex(digits))
