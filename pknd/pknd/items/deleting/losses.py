"""Counting of what a deletion destroys, and protection of the versions that others have signed off.

Only an admin may delete such a version.
"""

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
from pknd.items.versions.editors import is_admin
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.discussion.remarks import IS_REMARK, first_version_id
from pknd.storage.store.records.discussion.sign_offs import sign_offs_on
from pknd.storage.store.records.lookup import COLUMNS, stored_from_row

SIGNED_VERSIONS_WARNING = (
    "versions that others have signed, approved or asked to read stay; an admin can erase them"
)
_LOSS_KIND_BY_SIGN_OFF_MARK = {READ: "signatures", APPROVED: "approvals", PLEASE_READ: "requests"}


def count_losses(db: sqlite3.Connection, records: Collection[Record]) -> Losses:
    """Count the versions, comments, signatures and so on that are lost if `records` are deleted."""
    losses = set[tuple[str, Cid]]()
    ids = {record.id for record in records}
    for record in filterfalse(is_recognised_part, records):
        if status_of(record) is not None:
            continue
        if record.is_item:
            losses.add(("versions", record.id))
        elif (sign_off := parse_sign_off(record)) is None:
            losses.add(("comments" if record.kind == "comment" else "remarks", first_version_id(record)))
        elif sign_off.mark in _LOSS_KIND_BY_SIGN_OFF_MARK:
            losses.add((_LOSS_KIND_BY_SIGN_OFF_MARK[sign_off.mark], sign_off.request))
    for item in {record.item_id for record in records if record.is_item and name_in(record.audience or "")}:
        for sign_off in sign_offs_on(db, item):
            if (
                sign_off.mark != PLEASE_READ
                and sign_off.record.id not in ids
                and not ids.isdisjoint(sign_off.base)
            ):
                losses.add(("unproven", sign_off.record.id))
    return Losses(**Counter(kind for kind, _ in losses))


def describe_losses(db: sqlite3.Connection, records: Collection[Record], view: PeopleView) -> str:
    """Describe losses for the user, as in "2 versions and 1 comment by Anna"."""
    losses = count_losses(db, records)
    proof = f", and the proof of {count(losses.unproven, 'signature')}" if losses.unproven else ""
    return f"{losses.words() or 'a remark'} by {format_authors(records, view)}{proof}"


def format_authors(records: Iterable[Record], view: PeopleView) -> str:
    """Name the authors of some records for a message, as in "you, Anna"."""
    people = {person for record in records for person in authors_of(record)}
    return ", ".join(filter(None, ("you" if view.me in people else "", view.join_names(people - {view.me}))))


def all_remarks(db: sqlite3.Connection, item: Cid) -> list[Record]:
    """List the remarks on an item for any audience, including their old versions."""
    query = f"SELECT {COLUMNS} FROM record WHERE item = ? AND {IS_REMARK}"  # noqa: S608
    return [stored_from_row(row).record for row in db.execute(query, (item,))]


def protected_versions(db: sqlite3.Connection, state: ItemState, view: PeopleView) -> set[Cid]:
    """Find the versions that the user may not delete or move, because they have another person's sign-off."""
    return set() if is_admin(state, view) else signed_versions(db, state, view)


def signed_versions(db: sqlite3.Connection, state: ItemState, view: PeopleView) -> set[Cid]:
    """Find the versions of a team's item that have another person's sign-off."""
    if state.circle not in view.circles:
        return set()
    foreign_sign_offs = (
        sign_off for sign_off in sign_offs_on(db, state.item) if sign_off.record.author != view.me
    )
    return {
        version
        for sign_off in foreign_sign_offs
        if sign_off.record.audience == state.circle
        for version in sign_off.base
    }


def deletable_versions(
    db: sqlite3.Connection, state: ItemState, view: PeopleView, versions: Collection[Record]
) -> tuple[tuple[Record, ...], tuple[str, ...]]:
    """Return a pair: those of `versions` that the user may delete, and warnings about signatures."""
    protected_ids = protected_versions(db, state, view)
    unprotected_versions = tuple(version for version in versions if version.id not in protected_ids)
    warnings = [SIGNED_VERSIONS_WARNING] if len(unprotected_versions) < len(versions) else []
    if unproven := count_losses(db, unprotected_versions).unproven:
        warnings.append(f"{count(unproven, 'signature')} on these versions can no longer be proven")
    return unprotected_versions, tuple(warnings)
