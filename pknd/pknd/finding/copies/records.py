"""Selection and storage of the records that make up a cached copy of a public item.

A go-between passes on only the current state. So a long history costs nothing, and erased words leave with
their version.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Sequence
from itertools import accumulate
from typing import NamedTuple

from pkn_protocol.control.verdicts import MARK_TEXTS
from pkn_protocol.pages.history import VersionHistory, body_of
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.model import Record
from pkn_protocol.trust.leads import MAX_LEADS_BYTES
from pkn_protocol.trust.quotas import SMALL_CAP_BYTES, STRANGER_BYTES, Caps
from pknd.library.versions.item_text import load_full_history, load_versions
from pknd.social.trust.view import PeopleView
from pknd.storage.store.engine.erasure import schedule_erasure
from pknd.storage.store.records.audience_changes import redirect_notice_of
from pknd.storage.store.records.batch import IncomingRecord, ingest_many
from pknd.storage.store.records.caps import CapCheck
from pknd.storage.store.records.floors import without_floors
from pknd.storage.store.records.lookup import (
    StoredRecord,
    current_record,
    decode_stored,
    get_wire_record,
    stored_versions,
)
from pknd.storage.store.records.removal import remove_records
from pknd.storage.store.records.states import current_version, owner_of, state_of
from pknd.storage.store.records.supplied import (
    COPY_LIFETIME_MS,
    Copy,
    copy_of,
    is_shared,
    is_synced_from_lead,
    put_copy,
    supplied_records,
)
from pknd.storage.store.records.version_list import writers_of
from pknd.storage.store.records.versions import refresh_item
from pknd.storage.store.social.leads import is_hidden_lead

_SELECT_PUBLIC = "SELECT block FROM record WHERE +wire AND +scope = x'' AND"
_MAX_RECORDS_PER_KIND = 32
"""Limit on the records of one kind in a reply: twice the devices that a person can have at a time."""
_ITEM_STATUS_KINDS = ("retraction", "place")
_MAX_HEADS, _MAX_BASES, _MAX_COMMENTS, _MAX_COMMENTS_BYTES = 16, 32, 100, 64 * 1024
"""Bounds of an item's state. They leave room for its pictures in one message."""
_CONFIRMATION_SLACK_MS = 600_000
"""A confirmation this soon after the last is not stored, since each write makes open browsers ask again."""


class CopySource(NamedTuple):
    """The peer that supplied a copy of an item, and the time at which the item was known to be current."""

    supplier: AuthorId
    device: DeviceId
    confirmed_at: int
    is_trusted: bool
    """The peer that sent the records is a colleague, or within the horizon."""
    has_full_state: bool = False
    """A trusted peer sent the item's full state."""
    is_opened: bool = False


def is_synced(db: sqlite3.Connection, version: Record, view: PeopleView) -> bool:
    """Tell whether sync keeps an item current. A neighbour's edit of a remote page is not enough for that."""
    owner = owner_of(db, version.item_id) or (None if version.kind == "page" else version.author)
    return owner in view.neighbours


def copy_for_lead_item(db: sqlite3.Connection, version: Record, view: PeopleView, now: int) -> Copy | None:
    """Describe an item by a lead as an unopened copy. Return None for other items.

    The copy's device stays empty until the first reply of a partner names it.
    """
    partners = view.leads.get(version.author)
    if not partners or version.audience or is_synced(db, version, view):
        return None
    return Copy(version.item_id, version.author, partners[0], DeviceId(b""), now, opened=False)


def item_records(db: sqlite3.Connection, item: Cid, authors: Collection[AuthorId]) -> list[Record]:
    """List a public item's current version, and its trash and retraction records.

    The item must be a cached copy that has not lapsed, or be by one of `authors`.
    """
    current_head = current_version(db, item)
    copy = copy_of(db, item)
    main_version = current_head.record if current_head and current_head.head else redirect_notice_of(db, item)
    if main_version and (
        main_version.audience or (copy.lapsed if copy else main_version.author not in authors)
    ):
        return []
    rows = db.execute(
        f"{_SELECT_PUBLIC} item = ? AND +kind IN {_ITEM_STATUS_KINDS} ORDER BY time DESC LIMIT ?",
        (item, _MAX_RECORDS_PER_KIND),
    )
    return [*filter(None, [main_version]), *(decode_stored(block) for (block,) in rows)]


def state_records(
    db: sqlite3.Connection, main_version: Record, authors: Collection[AuthorId]
) -> list[Record]:
    """List the heads, comments and merge bases to send together with an item's `main_version`."""
    item = main_version.item_id
    copy = copy_of(db, main_version.item_id)

    def load_sendable(ids: Collection[Cid]) -> list[Record]:
        public = (version.record for version in load_versions(db, ids) if version.shown and not version.scope)
        return [record for record in public if record.author in authors or (copy and copy.covers(record))]

    heads = load_sendable(state_of(db, item).heads)[:_MAX_HEADS]
    head_ids = [head.id for head in heads]
    bases = [first for first in load_sendable([item]) if first.kind == "page"]
    if len(heads) > 1:
        history = load_full_history(db, item)
        between = (
            history.upto(head_ids)
            - history.ancestors_of(history.common_ancestors([[cid] for cid in head_ids]))
            - set(head_ids)
        )
        if len(between) <= _MAX_BASES:
            bases = load_sendable(history.in_order(between, history.sort_key)[::-1]) + bases
    # If the versions between were missing, the receiver would take an old version for a head.
    ancestors = VersionHistory(heads + bases).ancestors_of(head_ids)
    commenters = (
        authors if main_version.kind == "question" else set(writers_of(db, item)).intersection(authors)
    )
    rows = db.execute(
        "SELECT id, author FROM record WHERE item = ? AND kind = 'comment' AND shown AND +wire"  # noqa: S608
        f" AND +scope = x'' ORDER BY coalesce(mark, '') IN {tuple(MARK_TEXTS)} DESC, time DESC, id",
        (item,),
    )
    comment_ids = [cid for cid, author in rows if author in commenters or (copy and copy.lists_record(cid))]
    comments = load_sendable(comment_ids[:_MAX_COMMENTS])
    fitting_count = sum(
        size <= _MAX_COMMENTS_BYTES for size in accumulate(len(comment.block) for comment in comments)
    )
    return heads + comments[:fitting_count] + [base for base in bases if base.id in ancestors]


def author_blocks(db: sqlite3.Connection, author: AuthorId, *, with_profile: bool) -> list[bytes]:
    """List the encoded records of an author's devices and their removals, and optionally the profile."""
    rows = db.execute(
        f"{_SELECT_PUBLIC} (id IN (SELECT record FROM device WHERE author = ?1 LIMIT ?2)"  # noqa: S608
        " OR rowid IN (SELECT record FROM device_retraction WHERE author = ?1 LIMIT ?2))",
        (author, _MAX_RECORDS_PER_KIND),
    ).fetchall()
    profile = current_record(db, author, "profile") if with_profile else None
    return [block for (block,) in rows] + ([profile.record.block] if profile and not profile.scope else [])


def select_relevant_records(
    records: Sequence[Record], item: Cid, known_version: Record | None, source: CopySource
) -> list[Record]:
    """Select the records of a reply that belong to the item, to its linked items, or to their authors.

    Anybody may write a public page's next version, but only a trusted supplier can say that it counts.
    """
    public = [record for record in records if record.audience is None]
    accepts_any_author = source.is_trusted and (known_version is None or known_version.kind == "page")
    state = [
        record
        for record in public
        if record.item_id == item
        and (
            accepts_any_author or (known_version and record.author == known_version.author)
            if record.is_item or record.kind in _ITEM_STATUS_KINDS
            else record.kind == "comment" and source.has_full_state
        )
    ]
    authors = {record.author for record in state}
    links = {cid for record in state if record.is_item for cid in body_of(record).links}
    # A link by handle names no id, but always an item of the same author.
    relevant = state + [
        record
        for record in public
        if (record.is_item or (record.kind in _ITEM_STATUS_KINDS and record.item))
        and record.item_id != item
        and (record.author in authors or (source.is_trusted and record.item_id in links))
    ]
    authors |= {record.author for record in relevant}
    author_info_kinds = ("device", "profile", "retraction")
    return [
        record
        for record in public
        if record.kind in author_info_kinds and not record.item and record.author in authors
    ] + relevant


def store_stranger_records(
    db: sqlite3.Connection, records: Sequence[Record], view: PeopleView, now: int
) -> None:
    """Store verified records that sync does not bring, within the storage limits for strangers."""

    def caps_for(author: AuthorId) -> Caps:
        if author in view.known_people:
            return Caps(SMALL_CAP_BYTES)
        # The summaries that sync brings of a lead must leave room for copies.
        return Caps(SMALL_CAP_BYTES, STRANGER_BYTES + (MAX_LEADS_BYTES if author in view.leads else 0))

    cap_check = CapCheck(db, caps_for)
    ordered = sorted(records, key=lambda record: (record.kind != "device", record.is_item))
    admitted = [
        IncomingRecord(record)
        for record in ordered
        if record.author not in view.blocked and cap_check.try_admit(record)
    ]
    with without_floors(db, view.leads.keys() & {record.author for record in ordered}):
        ingest_many(db, admitted, now=now, near=view.trust_network)


def is_worth_storing(
    db: sqlite3.Connection, item: Cid, records: Sequence[Record], source: CopySource, view: PeopleView
) -> bool:
    """Tell whether a supplier's records would change enough to be worth a write to the store."""
    copy = copy_of(db, item)
    state = _select_item_state(records, item)
    if any(
        get_wire_record(db, record.id) is None
        for record in records
        if not (copy and copy.lists_record(record.id))
    ):
        return True
    if not state:
        return _reports_retraction(records, item) and bool(_records_to_erase(db, item, source, view))
    if copy is None:
        return any(record.author not in view.neighbours for record in state)
    is_recently_confirmed = (
        copy.device == source.device and copy.confirmed > source.confirmed_at - _CONFIRMATION_SLACK_MS
    )
    has_other_records = source.has_full_state and copy.records != _pack_far_ids(state, view)
    return not is_recently_confirmed or has_other_records or current_version(db, item) is None


def store_copies(
    db: sqlite3.Connection,
    item: Cid,
    records: Sequence[Record],
    source: CopySource,
    view: PeopleView,
    now: int,
) -> None:
    """Store a supplier's records of an item, and of the items that it links."""
    store_stranger_records(
        db, [record for record in records if not record.is_item and record.kind != "comment"], view, now
    )
    for item_id in dict.fromkeys(record.item_id for record in records if record.is_item):
        item_source = source if item_id == item else source._replace(has_full_state=False, is_opened=False)
        _store_copy(
            db,
            _select_item_state(records, item_id)[: None if item_source.has_full_state else 1],
            item_source,
            view,
            now,
        )
    if _reports_retraction(records, item):
        _erase_records(db, _records_to_erase(db, item, source, view))


def _store_copy(
    db: sqlite3.Connection, state: Sequence[Record], source: CopySource, view: PeopleView, now: int
) -> None:
    """Store the supplied state of one item, and remove the records that it supersedes.

    A state is ignored if it is older than the stored one, or names another author without the right to do so.
    """
    main_version = state[0]
    item = state[0].item_id
    supplied_ids = {record.id for record in state}
    old_versions = stored_versions(db, item)
    copy = copy_of(db, item)
    trusted_copy = copy if copy and copy.supplier in view.neighbours else None
    if others_versions := [
        version.record for version in old_versions if version.record.author != main_version.author
    ]:
        accepts_any_author = not trusted_copy or all(
            other.kind == "page" for other in others_versions if trusted_copy.covers(other)
        )
        if not (source.is_trusted and accepts_any_author):
            return
    absent = [
        version for version in old_versions if version.record.id not in supplied_ids and not version.scope
    ]
    # A supplier may take back the versions that it gave.
    may_revoke = copy and source.has_full_state and copy.device == source.device
    if any(
        _is_older(main_version, version.record)
        and not (copy and may_revoke and copy.lists_record(version.record.id))
        for version in absent
        if (copy.covers(version.record) if copy else version.record.author == main_version.author)
    ):
        return
    store_stranger_records(db, [record for record in state if record.is_item], view, now)
    new_versions = stored_versions(db, item)
    far_authors = (record.author for record in state if record.author not in view.neighbours)
    author = next(far_authors, copy.author if copy else None)
    needs_no_copy = not copy and any(
        version.scope or is_synced(db, version.record, view) for version in new_versions
    )
    if author is None or needs_no_copy or get_wire_record(db, main_version.id) is None:
        return
    store_stranger_records(db, [record for record in state if not record.is_item], view, now)
    obsolete = [
        version
        for version in absent
        if version.record.author not in view.known_people and len(new_versions) > len(old_versions)
    ]
    if source.has_full_state:
        obsolete += [
            stored for stored in _far_supplied_records(db, item, view) if stored.record.id not in supplied_ids
        ]
    obsolete = [stored for stored in obsolete if not is_synced_from_lead(db, stored.record, view.leads)]
    # Erasure reads the whole database and renews the backups, which is too much for each edit.
    replaced_rowids = {
        version.rowid for version in absent if version.head and len(new_versions) > len(old_versions)
    }
    remove_records(db, [stored.rowid for stored in obsolete if stored.rowid in replaced_rowids])
    _erase_records(db, [stored for stored in obsolete if stored.rowid not in replaced_rowids])
    retained = [] if source.has_full_state else [stored.record for stored in supplied_records(db, item)]
    far_ids = _pack_far_ids([*state, *retained] if source.is_trusted or trusted_copy else retained, view)
    confirmed_at = max(source.confirmed_at, min(now, copy.confirmed) if copy else 0)
    was_listed = any(not is_hidden_lead(db, version.record.author) for version in old_versions)
    opened = source.is_opened or (copy.opened if copy else was_listed)
    lapsed = confirmed_at <= now - COPY_LIFETIME_MS and not is_shared(db, item)
    origin = trusted_copy if trusted_copy and not source.is_trusted else source
    put_copy(db, Copy(item, author, origin.supplier, origin.device, confirmed_at, opened, lapsed, far_ids))
    if len(new_versions) > 1:
        refresh_item(db, item, view.trust_network)


def _select_item_state(records: Sequence[Record], item: Cid) -> list[Record]:
    """Select an item's versions from `records`, followed by its comments. Return [] if it has no version."""
    item_versions = [record for record in records if record.is_item and record.item_id == item]
    return item_versions and item_versions + [
        record for record in records if (record.kind, record.item) == ("comment", item)
    ]


def _pack_far_ids(records: Sequence[Record], view: PeopleView) -> bytes:
    """Concatenate the sorted ids of the records whose authors are not near, as `Copy.records` stores them."""
    return b"".join(sorted({record.id for record in records if record.author not in view.trust_network}))


def _far_supplied_records(db: sqlite3.Connection, item: Cid, view: PeopleView) -> list[StoredRecord]:
    """List an item's supplied records whose authors are not the user's neighbours."""
    return [stored for stored in supplied_records(db, item) if stored.record.author not in view.neighbours]


def _reports_retraction(records: Sequence[Record], item: Cid) -> bool:
    """Tell whether a reply has an item's retraction in place of a version."""
    of_item = [record for record in records if record.item_id == item]
    return any(record.kind == "retraction" for record in of_item) and not any(
        record.is_item for record in of_item
    )


def _records_to_erase(
    db: sqlite3.Connection, item: Cid, source: CopySource, view: PeopleView
) -> list[StoredRecord]:
    """List the records to erase when a trusted supplier reports that an item is retracted.

    The supplier's word has to do, because without the first version no owner is proven.
    """
    spared_authors = (view.known_people - {source.supplier}) | {view.me}
    pages = [
        version
        for version in stored_versions(db, item)
        if version.record.kind == "page" and not version.scope
    ]
    ended = _far_supplied_records(db, item, view) + [
        page for page in pages if page.record.author not in spared_authors
    ]
    ended = [stored for stored in ended if not is_synced_from_lead(db, stored.record, view.leads)]
    return ended if source.is_trusted else []


def _erase_records(db: sqlite3.Connection, records: Sequence[StoredRecord]) -> None:
    if remove_records(db, [stored.rowid for stored in records]).records:
        schedule_erasure(db, may_wait=True)


def _is_older(record: Record, other: Record) -> bool:
    return record.id in other.replaces or (record.time < other.time and other.id not in record.replaces)
