"""The losses of a deleting act, and the signed versions that only an admin may delete."""

from __future__ import annotations

import sqlite3
from collections import Counter
from collections.abc import Collection, Iterable
from itertools import filterfalse

from pkn_protocol.amounts import count
from pkn_protocol.control.losses import Losses
from pkn_protocol.control.sign_offs import APPROVED, PLEASE_READ, READ
from pkn_protocol.pages.history import authors_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.recognised import is_recognised_part
from pkn_protocol.records.referrals import status_of
from pkn_protocol.records.rosters import name_in
from pkn_protocol.sign_offs.marks import parse_sign_off
from pknd.library.versions.editors import is_admin
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import COLUMNS, held_of_row
from pknd.storage.store.records.remarks import REMARKS, name_of
from pknd.storage.store.records.sign_offs import sign_offs_on

SIGNED_STAYS = "versions that others have signed, approved or asked to read stay; an admin can erase them"
_MARKS = {READ: "signatures", APPROVED: "approvals", PLEASE_READ: "requests"}


def losses_of(db: sqlite3.Connection, records: Collection[Record]) -> Losses:
    """Count what is lost with some versions and remarks."""
    things, ids = set[tuple[str, Cid]](), {record.id for record in records}
    for record in filterfalse(is_recognised_part, records):
        if status_of(record) is not None:
            continue
        if record.is_item:
            things.add(("versions", record.id))
        elif (said := parse_sign_off(record)) is None:
            things.add(("comments" if record.kind == "comment" else "remarks", name_of(record)))
        elif said.mark in _MARKS:
            things.add((_MARKS[said.mark], said.request))
    for item in {one.item_id for one in records if one.is_item and name_in(one.audience or "")}:
        for said in sign_offs_on(db, item):
            if said.mark != PLEASE_READ and said.record.id not in ids and not ids.isdisjoint(said.base):
                things.add(("unproven", said.record.id))
    return Losses(**Counter(kind for kind, _ in things))


def described(db: sqlite3.Connection, records: Collection[Record], view: PeopleView) -> str:
    """Describe losses for the user, as in "2 versions and 1 comment by Anna"."""
    losses = losses_of(db, records)
    proof = f", and the proof of {count(losses.unproven, 'signature')}" if losses.unproven else ""
    return f"{losses.words() or 'a remark'} by {writers(records, view)}{proof}"


def writers(records: Iterable[Record], view: PeopleView) -> str:
    people = {person for one in records for person in authors_of(one)}
    return ", ".join(filter(None, ("you" if view.me in people else "", view.listed(people - {view.me}))))


def all_remarks(db: sqlite3.Connection, item: Cid) -> list[Record]:
    """List the remarks on an item for any audience, including their old versions."""
    query = f"SELECT {COLUMNS} FROM record WHERE item = ? AND {REMARKS}"  # noqa: S608
    return [held_of_row(row).record for row in db.execute(query, (item,))]


def protected_versions(db: sqlite3.Connection, state: ItemState, view: PeopleView) -> set[Cid]:
    """Find the versions that another person's sign-off keeps the user from deleting or moving."""
    if state.circle not in view.circles or is_admin(state, view):
        return set()
    others = (one for one in sign_offs_on(db, state.item) if one.record.author != view.me)
    return {version for one in others if one.record.audience == state.circle for version in one.base}


def unsigned(
    db: sqlite3.Connection, state: ItemState, view: PeopleView, versions: Collection[Record]
) -> tuple[tuple[Record, ...], tuple[str, ...]]:
    """Select those of the user's versions that they may delete. Also return warnings about signatures."""
    protected = protected_versions(db, state, view)
    free = tuple(one for one in versions if one.id not in protected)
    warnings = [SIGNED_STAYS] if len(free) < len(versions) else []
    if unproven := losses_of(db, free).unproven:
        warnings.append(f"{count(unproven, 'signature')} on these versions can no longer be proven")
    return free, tuple(warnings)
