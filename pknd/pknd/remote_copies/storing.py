"""Storage of a supplier's reply as a cached copy of a public item.

`select_relevant_records` drops the records that were not asked for, `is_worth_storing` spares needless
writes, and `store_copies` stores the rest and removes the records that it supersedes.
"""

import sqlite3
from collections.abc import Sequence
from typing import NamedTuple

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.deletions import is_deletion
from pkn_protocol.records.drops import is_ancestry_record
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.model import Record
from pkn_protocol.trust.leads import MAX_LEADS_BYTES
from pkn_protocol.trust.quotas import SMALL_CAP_BYTES, STRANGER_BYTES, Caps
from pknd.remote_copies.serving import ITEM_STATUS_KINDS
from pknd.social.trust.view import PeopleView
from pknd.storage.store.engine.erasure import schedule_erasure
from pknd.storage.store.records.admission.batch import IncomingRecord, ingest_many
from pknd.storage.store.records.deleting.removal import remove_records
from pknd.storage.store.records.items.states import current_version, owner_of
from pknd.storage.store.records.items.versions import refresh_item
from pknd.storage.store.records.lookup import (
    StoredRecord,
    get_wire_record,
    stored_versions,
)
from pknd.storage.store.records.quotas.caps import CapCheck
from pknd.storage.store.records.quotas.floors import without_floors
from pknd.storage.store.records.quotas.supplied import (
    COPY_LIFETIME_MS,
    Copy,
    copy_of,
    has_content,
    is_shared,
    is_synced_from_lead,
    put_copy,
    supplied_records,
)
from pknd.storage.store.social.leads import is_hidden_lead

_AUTHOR_INFO_KINDS = ("device", "profile", "retraction")
_MIN_CONFIRMATION_INTERVAL_MS = 600_000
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
    reserved_for: Cid | None = None
    """The value of `Copy.reserved_for` for the copies that are new."""


def is_synced(db: sqlite3.Connection, version: Record, view: PeopleView) -> bool:
    """Tell whether sync keeps an item current. A neighbour's edit of a remote page is not enough for that."""
    owner = owner_of(db, version.item_id)
    if not owner and version.kind != "page":
        owner = version.author
    return owner in view.neighbours


def copy_for_lead_item(db: sqlite3.Connection, version: Record, view: PeopleView, now: int) -> Copy | None:
    """Describe an item by a lead as an unopened copy. Return None for other items.

    The copy's device stays empty until the first reply of a partner names it.
    """
    partners = view.leads.get(version.author)
    if not partners or version.audience or is_synced(db, version, view):
        return None
    return Copy(version.item_id, version.author, partners[0], DeviceId(b""), now, opened=False)


def select_relevant_records(
    records: Sequence[Record], item: Cid, known_version: Record | None, source: CopySource
) -> list[Record]:
    """Select the records of a reply that belong to the item, to its linked items, or to their authors.

    Anybody may write a public page's next version, but only a trusted supplier can say that it counts.
    """
    public = [record for record in records if record.audience is None]
    state = [
        record for record in public if record.item_id == item and _is_accepted(record, known_version, source)
    ]
    linked_records = _select_linked_records(public, item, state, source)
    authors = {record.author for record in state + linked_records}
    author_info = [
        record
        for record in public
        if record.kind in _AUTHOR_INFO_KINDS and not record.item and record.author in authors
    ]
    return author_info + state + linked_records


def has_text(version: Record) -> bool:
    return version.is_item and version.kind != "file" and body_of(version).payload is not None


def version_displacing_text(
    db: sqlite3.Connection, item: Cid, records: Sequence[Record], view: PeopleView
) -> Record | None:
    """Return the new version in a reply that would take the place of a text that is stored for the user.

    A lead's earlier versions stay, and a deletion must wait for nothing.
    """
    copy = copy_of(db, item)
    if copy is None or not copy.is_for_user or copy.author in view.leads:
        return None
    state = _select_item_state(records, item)
    if not state or any(record.kind in ITEM_STATUS_KINDS and record.item == item for record in records):
        return None
    is_new_text = has_text(state[0]) and get_wire_record(db, state[0].id) is None
    return state[0] if is_new_text and has_content(db, item) else None


def store_stranger_records(
    db: sqlite3.Connection, records: Sequence[Record], view: PeopleView, now: int
) -> None:
    """Store verified records that sync does not bring, within the storage limits for strangers."""

    def caps_for(author: AuthorId) -> Caps:
        if author in view.known_people:
            return Caps(SMALL_CAP_BYTES)
        if author in view.leads:
            # The summaries that sync brings of a lead must leave room for copies.
            return Caps(SMALL_CAP_BYTES, STRANGER_BYTES + MAX_LEADS_BYTES)
        return Caps(SMALL_CAP_BYTES, STRANGER_BYTES)

    cap_check = CapCheck(db, caps_for)
    ordered = sorted(records, key=lambda record: (record.kind != "device", record.is_item))
    admitted_records = [
        IncomingRecord(record)
        for record in ordered
        if record.author not in view.blocked and cap_check.try_admit(record)
    ]
    leads = view.leads.keys() & {record.author for record in ordered}
    with without_floors(db, leads):
        ingest_many(db, admitted_records, now=now, near=view.trust_network)


def is_worth_storing(
    db: sqlite3.Connection, item: Cid, records: Sequence[Record], source: CopySource, view: PeopleView
) -> bool:
    """Tell whether a supplier's records would change enough to be worth a write to the store."""
    copy = copy_of(db, item)
    state = _select_item_state(records, item)
    records_not_in_copy = (record for record in records if not (copy and copy.lists_record(record.id)))
    if any(get_wire_record(db, record.id) is None for record in records_not_in_copy):
        return True
    if not state:
        return _reports_retraction(records, item) and bool(_records_to_erase(db, item, source, view))
    if copy is None:
        return any(record.author not in view.neighbours for record in state)
    is_recently_confirmed = (
        copy.device == source.device and copy.confirmed > source.confirmed_at - _MIN_CONFIRMATION_INTERVAL_MS
    )
    has_other_records = source.has_full_state and copy.records != _pack_untrusted_record_ids(state, view)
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
    other_records = [record for record in records if not (record.is_item or _is_side_record(record))]
    store_stranger_records(db, other_records, view, now)
    for item_id in dict.fromkeys(record.item_id for record in records if record.is_item):
        is_requested = item_id == item
        item_source = source if is_requested else source._replace(has_full_state=False, is_opened=False)
        state = _select_item_state(records, item_id)
        if not item_source.has_full_state:
            state = state[:1]
        _CopyUpdate(db, state, item_source, view, now).apply()
    if _reports_retraction(records, item):
        _erase_records(db, _records_to_erase(db, item, source, view))


class _CopyUpdate:
    """Replacement of one item's cached copy with a supplied `state`, whose first record is the main version.

    The constructor reads the stored state, so `apply` must follow it in the same transaction.
    """

    def __init__(
        self, db: sqlite3.Connection, state: Sequence[Record], source: CopySource, view: PeopleView, now: int
    ) -> None:
        self._db = db
        self._state = state
        self._source = source
        self._view = view
        self._now = now
        self._main_version = state[0]
        self._item = self._main_version.item_id
        self._supplied_ids = {record.id for record in state}
        self._old_versions = stored_versions(db, self._item)
        self._versions_not_supplied = [
            version
            for version in self._old_versions
            if version.record.id not in self._supplied_ids and not version.scope
        ]
        """The stored public versions that the supplier did not send."""
        copy = copy_of(db, self._item)
        self._old_copy = copy
        self._trusted_copy = copy if copy and copy.supplier in view.neighbours else None

    def apply(self) -> None:
        """Store the state, and remove the records that it supersedes.

        A state is ignored if it is older than the stored one, or names another author without the right to
        do so.
        """
        if not self._is_author_accepted() or self._is_outdated():
            return
        self._store([record for record in self._state if record.is_item])
        new_versions = stored_versions(self._db, self._item)
        author = self._find_copy_author()
        if author is None or not self._needs_copy(new_versions):
            return
        if get_wire_record(self._db, self._main_version.id) is None:
            return  # The store did not admit the version.
        self._store([record for record in self._state if not record.is_item])
        self._remove_superseded(has_new_version=len(new_versions) > len(self._old_versions))
        put_copy(self._db, self._build_copy(author))
        if len(new_versions) > 1:
            refresh_item(self._db, self._item, self._view.trust_network)

    def _is_author_accepted(self) -> bool:
        """Tell whether the main version may join the stored versions of other authors.

        Only a trusted supplier can change the author. If a neighbour supplied the copy, it must be a page.
        """
        stored = (version.record for version in self._old_versions)
        by_others = [version for version in stored if version.author != self._main_version.author]
        if not by_others:
            return True
        if not self._source.is_trusted:
            return False
        if not self._trusted_copy:
            return True
        return all(version.kind == "page" for version in by_others if self._trusted_copy.covers(version))

    def _is_outdated(self) -> bool:
        """Tell whether the store has a newer version that the supplier has neither sent nor taken back."""
        return any(
            self._belongs_to_copy(version.record)
            and _is_older(self._main_version, version.record)
            and not self._is_withdrawn_by_supplier(version.record)
            for version in self._versions_not_supplied
        )

    def _belongs_to_copy(self, version: Record) -> bool:
        if self._old_copy:
            return self._old_copy.covers(version)
        return version.author == self._main_version.author

    def _is_withdrawn_by_supplier(self, absent_version: Record) -> bool:
        """Tell whether the device that once supplied a version has left it out of a full state."""
        copy = self._old_copy
        if not copy or not self._source.has_full_state:
            return False
        return copy.device == self._source.device and copy.lists_record(absent_version.id)

    def _store(self, records: Sequence[Record]) -> None:
        store_stranger_records(self._db, records, self._view, self._now)

    def _find_copy_author(self) -> AuthorId | None:
        """Return the state's first author who is no neighbour, or else the author of the old copy."""
        for record in self._state:
            if record.author not in self._view.neighbours:
                return record.author
        return self._old_copy.author if self._old_copy else None

    def _needs_copy(self, versions: Sequence[StoredRecord]) -> bool:
        """Tell whether the item is kept as a copy. A sealed or synced item does not become one."""
        if self._old_copy:
            return True
        return not any(
            version.scope or is_synced(self._db, version.record, self._view) for version in versions
        )

    def _remove_superseded(self, *, has_new_version: bool) -> None:
        """Remove strangers' older versions, and the supplied records that a full state no longer has."""
        db = self._db
        view = self._view
        obsolete: list[StoredRecord] = []
        replaced_rowids: set[int] = set()
        if has_new_version:
            absent = self._versions_not_supplied
            obsolete = [version for version in absent if version.record.author not in view.known_people]
            replaced_rowids = {version.rowid for version in absent if version.head}
        if self._source.has_full_state:
            supplied_before = _supplied_non_neighbour_records(db, self._item, view)
            obsolete += [stored for stored in supplied_before if stored.record.id not in self._supplied_ids]
        obsolete = [stored for stored in obsolete if not is_synced_from_lead(db, stored.record, view.leads)]
        # No supplier sends the past again, which the user's own edit needs as its merge base.
        own_heads = (old.record for old in self._old_versions if old.head and old.record.author == view.me)
        base_ids = {cid for head in own_heads for cid in head.replaces}
        obsolete = [stored for stored in obsolete if stored.record.id not in base_ids]
        # Erasure reads the whole database and renews the backups, which is too much for each edit.
        remove_records(db, [stored.rowid for stored in obsolete if stored.rowid in replaced_rowids])
        _erase_records(db, [stored for stored in obsolete if stored.rowid not in replaced_rowids])

    def _build_copy(self, author: AuthorId) -> Copy:
        """Describe the copy after this update. An untrusted supplier does not displace a trusted one."""
        source = self._source
        old_copy = self._old_copy
        far_ids = _pack_untrusted_record_ids(self._records_from_neighbours(), self._view)
        previously_confirmed_at = min(self._now, old_copy.confirmed) if old_copy else 0
        confirmed_at = max(source.confirmed_at, previously_confirmed_at)
        was_listed = any(
            not is_hidden_lead(self._db, version.record.author) for version in self._old_versions
        )
        was_opened = old_copy.opened if old_copy else was_listed
        opened = source.is_opened or was_opened
        lapsed = confirmed_at <= self._now - COPY_LIFETIME_MS and not is_shared(self._db, self._item)
        origin: Copy | CopySource = source
        if self._trusted_copy and not source.is_trusted:
            origin = self._trusted_copy
        copy = Copy(self._item, author, origin.supplier, origin.device, confirmed_at, opened, lapsed, far_ids)
        reserved_for = None if opened else (old_copy or source).reserved_for
        return copy._replace(awaited=old_copy.awaited if old_copy else False, reserved_for=reserved_for)

    def _records_from_neighbours(self) -> list[Record]:
        """List the records that count as supplied by a neighbour. A full state replaces the earlier ones."""
        records: list[Record] = []
        if self._source.is_trusted or self._trusted_copy:
            records += self._state
        if not self._source.has_full_state:
            records += [stored.record for stored in supplied_records(self._db, self._item)]
        return records


def _is_accepted(record: Record, known_version: Record | None, source: CopySource) -> bool:
    """Tell whether a supplied record of the requested item counts as part of its state."""
    is_version_or_status = record.is_item or record.kind in ITEM_STATUS_KINDS
    if not is_version_or_status:
        return _is_side_record(record) and source.has_full_state
    if known_version is None:
        return source.is_trusted
    accepts_any_author = source.is_trusted and known_version.kind == "page"
    return accepts_any_author or record.author == known_version.author


def _select_linked_records(
    records: Sequence[Record], item: Cid, state: Sequence[Record], source: CopySource
) -> list[Record]:
    """Select the versions and status records of the other items that an item's `state` may link to."""
    authors = {record.author for record in state}
    links: set[Cid] = set()
    for record in state:
        if record.is_item:
            links.update(body_of(record).links)
    linked = []
    for record in records:
        is_about_an_item = record.is_item or (record.kind in ITEM_STATUS_KINDS and record.item)
        if not is_about_an_item or record.item_id == item:
            continue
        # A link by handle names no id, but always an item of the same author.
        if record.author in authors or (source.is_trusted and record.item_id in links):
            linked.append(record)
    return linked


def _select_item_state(records: Sequence[Record], item: Cid) -> list[Record]:
    """Select an item's versions from `records`, and then its side records. Without a version, []."""
    versions = [record for record in records if record.is_item and record.item_id == item]
    if not versions:
        return []
    return versions + [record for record in records if _is_side_record(record) and record.item == item]


def _is_side_record(record: Record) -> bool:
    """Tell whether a record comes and goes with a full state: a comment, or the owner's ancestry record."""
    return record.kind == "comment" or is_ancestry_record(record)


def _pack_untrusted_record_ids(records: Sequence[Record], view: PeopleView) -> bytes:
    """Concatenate the sorted ids of the records whose authors are not near, as `Copy.records` stores them."""
    return b"".join(sorted({record.id for record in records if record.author not in view.trust_network}))


def _supplied_non_neighbour_records(
    db: sqlite3.Connection, item: Cid, view: PeopleView
) -> list[StoredRecord]:
    """List an item's supplied records whose authors are not the user's neighbours."""
    return [stored for stored in supplied_records(db, item) if stored.record.author not in view.neighbours]


def _reports_retraction(records: Sequence[Record], item: Cid) -> bool:
    """Tell whether a reply has an item's deletion in place of a version."""
    records_of_item = [record for record in records if record.item_id == item]
    return any(map(is_deletion, records_of_item)) and not any(record.is_item for record in records_of_item)


def _records_to_erase(
    db: sqlite3.Connection, item: Cid, source: CopySource, view: PeopleView
) -> list[StoredRecord]:
    """List the records to erase when a trusted supplier reports that an item is retracted.

    The supplier's word has to do, because without the first version no owner is proven.
    """
    if not source.is_trusted:
        return []
    spared_authors = (view.known_people - {source.supplier}) | {view.me}
    pages = [
        version
        for version in stored_versions(db, item)
        if version.record.kind == "page" and not version.scope
    ]
    erasable_records = _supplied_non_neighbour_records(db, item, view)
    erasable_records += [page for page in pages if page.record.author not in spared_authors]
    return [stored for stored in erasable_records if not is_synced_from_lead(db, stored.record, view.leads)]


def _erase_records(db: sqlite3.Connection, records: Sequence[StoredRecord]) -> None:
    removed = remove_records(db, [stored.rowid for stored in records])
    if removed.records:
        schedule_erasure(db, may_wait=True)


def _is_older(record: Record, other: Record) -> bool:
    """Tell whether `record` precedes `other`. A direct replacement counts for more than the timestamps."""
    if record.id in other.replaces:
        return True
    return record.time < other.time and other.id not in record.replaces
