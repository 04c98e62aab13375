"""Departure records, in which an admin lists the records of a former member that remain valid.

Members hide ("withhold") the former member's other records in the circle.
"""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Iterable

from pkn_protocol.records.bodies import NONCE_BYTES
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.circles import EpochKey, seal_record
from pkn_protocol.records.codec import sign_record
from pkn_protocol.records.departures import KIND, departure_fields, departure_part
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Record, Unknown
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.departures import apply_departure, apply_return, digest_of
from pknd.storage.store.records.floors import floor_of
from pknd.storage.store.records.former_members import former_members
from pknd.storage.store.records.ingest import Status, ingest
from pknd.storage.store.records.lookup import decoded


def write_sealed(
    db: sqlite3.Connection,
    env: Environment,
    circle: str,
    epoch: EpochKey,
    kind: str,
    fields: Iterable[dict[str, Value]],
    *,
    expires: int | None = None,
) -> list[Record]:
    """Write signed and encrypted records to a circle. Each entry of `fields` becomes one record."""
    keys, now, written = env.keys, env.now(), []
    for extra in fields:
        record = sign_record(
            author=keys.author,
            key=keys.device_key,
            time=now,
            kind=kind,
            body=Unknown(),
            audience=circle,
            expires=expires,
            extra=extra,
        )
        wire = seal_record(record, epoch=epoch, key=keys.device_key, nonce=env.random_bytes(NONCE_BYTES))
        if ingest(db, wire, now=now, inner=record).status is Status.ADDED:
            written.append(wire)
    return written


def write_departure(
    db: sqlite3.Connection,
    env: Environment,
    circle: str,
    epoch: EpochKey,
    person: AuthorId,
    *,
    withheld: bool = True,
) -> list[Record]:
    """Sign a list of the records by a former member that stay visible in a circle."""
    # With `withheld`, the list includes the records that are hidden so far.
    rows = db.execute(
        "SELECT outside.id FROM record CROSS JOIN record AS outside ON outside.inner = record.rowid"
        " WHERE record.author = ? AND record.audience = ? AND outside.wire AND (? OR record.understood)",
        (person, circle, withheld),
    )
    floor = floor_of(db, person)
    fields = departure_fields(person, [cid for (cid,) in rows], floor=None if floor is None else floor.time)
    return write_sealed(db, env, circle, epoch, KIND, fields)


def departures_due(
    db: sqlite3.Connection, view: PeopleView
) -> dict[tuple[AuthorId, str], list[Record] | None]:
    """Find the former members whose records must now be hidden or shown again."""
    said: dict[tuple[bytes, str], list[Record]] = defaultdict(list)
    rows = db.execute("SELECT author, audience, block FROM record WHERE kind = ? AND understood", (KIND,))
    for author, circle, block in rows:
        if author in view.removers(circle) and isinstance(named := decoded(block).extra.get("person"), bytes):
            said[named, circle].append(decoded(block))
    applied = former_members(db)
    # Maps (person, circle id) to the admins' lists of visible records, or to None if the person rejoined.
    due: dict[tuple[AuthorId, str], list[Record] | None] = {}
    for circle in view.circles:
        due |= {(one, circle): None for one in view.members(circle) if (one, circle) in applied}
        for person in view.former_members(circle):
            if applied.get((person, circle)) != _digest(view, circle, person, said[person, circle]):
                due[person, circle] = said[person, circle]
    return due


def apply_departures(db: sqlite3.Connection, view: PeopleView) -> bool:
    """Hide or show the records of former members, as the circles' admins decided."""
    again = False  # True if records that were refused earlier must be fetched again.
    for (person, circle), records in departures_due(db, view).items():
        if records is None:
            apply_return(db, circle, person)
        else:
            parts = [part for one in records if (part := departure_part(one)) is not None]
            again |= apply_departure(
                db,
                circle,
                person,
                parts,
                _digest(view, circle, person, records),
                # No admin knew of such a person, so no departure will come.
                complete=person in view.circles[circle].never_seated,
            )
    return again


def _digest(view: PeopleView, circle: str, person: AuthorId, records: list[Record]) -> bytes:
    return digest_of(records) + (b"void" if person in view.circles[circle].never_seated else b"")
