"""Lookups of the user's referrals and copies, and of the records that they came from."""

from __future__ import annotations

import sqlite3
from typing import NamedTuple

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.limits import REFERRAL_NAME_BYTES
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.records.referrals import PASSED_ON, referral_in
from pknd.formats.capture.syntax.excerpts import clipped
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.audience_changes import new_item_of
from pknd.storage.store.records.drops import dropped_versions
from pknd.storage.store.records.lookup import COLUMNS, get, held_of_row
from pknd.storage.store.records.states import current_version, state_of


class Copy(NamedTuple):
    """A comment that the user passed on, with the name and the version of its original."""

    record: Record
    name: Cid
    version: Cid
    enclosure: Cid | None
    introduces: bool


def own_referrals(db: sqlite3.Connection, me: AuthorId) -> list[tuple[Record, Cid]]:
    """List the user's last version of each of their referrals, with its question.

    In a team, an admin may have edited the referral since, or it may lie in the trash.
    """
    versions = _own(db, me, "record_kind", "kind = 'question' AND is_derived")
    last = {
        version.item_id: version
        for version in sorted(versions, key=lambda version: (version.time, version.id))
        if referral_in(version) and state_of(db, version.item_id).begun_by == me
    }
    return [(record, item) for record in last.values() for item in body_of(record).links[:1]]


def own_copies(db: sqlite3.Connection, me: AuthorId) -> list[Copy]:
    return [
        Copy(record, body.base[0], body.base[-1], body.encloses, body.introduces)
        for record in _own(db, me, "record_mark", f"mark = '{PASSED_ON}'")
        if isinstance(body := record.body, Comment) and body.base
    ]


def _own(db: sqlite3.Connection, me: AuthorId, index: str, condition: str) -> list[Record]:
    query = f"SELECT {COLUMNS} FROM record INDEXED BY {index} WHERE author = ? AND shown AND {condition}"  # noqa: S608
    return [held_of_row(row).record for row in db.execute(query, (me,))]


def is_retracted(db: sqlite3.Connection, name: Cid, by: AuthorId | None = None) -> bool:
    """Tell whether a record was deleted. After a restore or on a new device it may only be missing."""
    query = "SELECT 1 FROM retracted WHERE item = ? AND author = coalesce(?, author)"
    return bool(db.execute(query, (name, by)).fetchone()) and not (get(db, name) or current_version(db, name))


def has_ended(db: sqlite3.Connection, item: Cid, version: Cid | None) -> bool:
    """Tell whether a version has been taken from its readers for good. The trash can be undone."""
    is_taken = version in dropped_versions(db, item) or state_of(db, item).ended is not None
    return is_taken or is_retracted(db, item) or new_item_of(db, item) is not None


def own_name(view: PeopleView, person: AuthorId) -> str:
    """Return a person's own name. The user's name for them is private."""
    return clipped(" ".join(view.names.get(person, "").split()), REFERRAL_NAME_BYTES) or "A friend"
