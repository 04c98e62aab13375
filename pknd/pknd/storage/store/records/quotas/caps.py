"""Size caps on the records that are never evicted to meet a quota (SPEC, Trust, Caps).

A quota evicts an author's oldest records, by raising the author's floor. Some records are exempt, since
deleting one could undo a removal. So the stored records stay, and new records beyond a cap are refused.
"""

import sqlite3
from collections.abc import Callable
from functools import cache

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import DeviceRetraction, Grant, Record, Retraction, Vouch
from pkn_protocol.records.places import hides_item
from pkn_protocol.records.reader_sets import MAX_SETS_PER_OWNER, is_reader_set
from pkn_protocol.trust.quotas import Caps
from pknd.storage.store.records.admission.removed_devices import is_void, removed_at, removed_devices
from pknd.storage.store.records.sync.sums import quota_usage_of
from pknd.storage.store.social.reader_sets import IS_SET_EPOCH

_RETRACTION_CAP_MULTIPLIER = 2
"""Multiple of a cap up to which retractions, and withdrawals of vouches, are still stored."""
_BYTES_CHARGED_PER_KEY = 4096
"""The bytes that one key of a circle counts for against a cap.

A key is small on disk, but costs a proof on every connection.
"""
_MIN_ALLOWED_CIRCLE_KEYS = 128
"""Number of an author's circle keys that are stored however small the author's cap is."""

_MAX_SET_KEYS_OF_UNTRUSTED = 2048
"""Limit on the keys of all reader sets of untrusted people together, since anybody can make identities."""
_SUM_BYTES_OF_KIND_SQL = (
    "SELECT total(length(block)) FROM record WHERE kind = :kind AND author = :author AND wire"
)
_BYTES_BY_CAP_CLASS = {
    "removal": "SELECT total(length(block)) FROM device_retraction AS said JOIN device USING (author, device)"
    " JOIN record ON record.rowid = said.record WHERE said.author = :author",
    "other removal": "SELECT total(length(block)) FROM record WHERE author = :author AND kind = 'retraction'"
    " AND (NOT understood OR rowid IN (SELECT record FROM device_retraction))",
}


class CapCheck:
    """Checker of new records against their authors' size caps, within one transaction."""

    def __init__(self, db: sqlite3.Connection, caps_of: Callable[[AuthorId], Caps | None]) -> None:
        self.exceeding_authors: set[AuthorId] = set()
        """The authors of the records that were refused for exceeding a cap."""
        self._db = db
        self._get_author_caps = cache(caps_of)
        self._removed_devices = removed_devices(db)
        self._stored_bytes: dict[tuple[AuthorId, str], int] = {}
        self._used_cap_exemptions: set[tuple[AuthorId, bytes | None]] = set()

    def try_admit(self, record: Record, inner: Record | None = None) -> bool:
        """Tell whether a record may be stored. If so, count the record's size against its author's cap."""
        caps = self._get_author_caps(record.author)
        # A void record is refused or pending, and its flood must not pause the author.
        if caps is None or self._is_void(record):
            return True
        cap_class = self._cap_class(record)
        cap = caps.work if cap_class == "work" else caps.each_kind
        if cap is None or self._row_exists("record WHERE id = ?", record.id):
            return True
        key = (record.author, cap_class)
        if key not in self._stored_bytes:
            self._stored_bytes[key] = self._count_stored_bytes(record.author, cap_class)
        total = self._stored_bytes[key] + len(record.block)
        if total > cap and not self._is_exempt_from_cap(
            inner or record, cap_class, in_reserve=total <= _RETRACTION_CAP_MULTIPLIER * cap
        ):
            self.exceeding_authors.add(record.author)
            return False
        self._stored_bytes[key] = total
        return True

    def can_store_keys(self, author: AuthorId, circle: str | None = None) -> bool:
        """Tell whether more epoch keys of an author may be stored for a circle.

        The keys of reader sets are counted apart, so that they cannot keep out the author's other keys.
        """
        caps = self._get_author_caps(author)
        key_count: int
        key_count, other_circle_count = self._db.execute(
            "SELECT count(*), count(DISTINCT nullif(circle, ?)) FROM epoch"  # noqa: S608
            f" WHERE author = ? AND ({IS_SET_EPOCH}) = ?",
            (circle, author, is_reader_set(circle)),
        ).fetchone()
        if is_reader_set(circle) and (
            other_circle_count >= MAX_SETS_PER_OWNER or self._lacks_room_for_set(author)
        ):
            return False
        return caps is None or key_count < max(
            _MIN_ALLOWED_CIRCLE_KEYS, caps.each_kind // _BYTES_CHARGED_PER_KEY
        )

    def _is_void(self, record: Record) -> bool:
        return (record.author, record.by) in self._removed_devices and is_void(self._db, record)

    def _count_stored_bytes(self, author: AuthorId, cap_class: str) -> int:
        if cap_class == "work":
            return quota_usage_of(self._db, author).bytes
        query = _BYTES_BY_CAP_CLASS.get(cap_class, _SUM_BYTES_OF_KIND_SQL)
        return int(self._db.execute(query, {"author": author, "kind": cap_class}).fetchone()[0])

    def _lacks_room_for_set(self, author: AuthorId) -> bool:
        friends = "SELECT author FROM person WHERE trust = 'trusted'"
        [key_count] = self._db.execute(
            f"SELECT count(*) FROM epoch WHERE {IS_SET_EPOCH}"  # noqa: S608
            f" AND author NOT IN ({friends}) AND ? NOT IN ({friends})",
            (author,),
        ).fetchone()
        return bool(key_count >= _MAX_SET_KEYS_OF_UNTRUSTED)

    def _cap_class(self, record: Record) -> str:
        """Return the name of the cap that a record counts against.

        The caps are separate, so that a flood of records from a stolen device cannot block the record that
        removes the device.
        """
        if isinstance(record.body, DeviceRetraction):
            is_known = self._row_exists(
                "device WHERE device = ? AND author = ?", record.body.device, record.author
            )
            return "removal" if is_known and record.understood else "other removal"
        return record.kind if record.is_standing or isinstance(record.body, Grant) else "work"

    def _is_exempt_from_cap(self, record: Record, kind: str, *, in_reserve: bool) -> bool:
        """Tell whether a record may exceed its cap because it retracts or withdraws something stored."""
        body = record.body
        author = record.author
        if not record.understood:
            return False
        if isinstance(body, DeviceRetraction):
            is_first_removal = removed_at(self._db, author, body.device) is None
            return kind == "removal" and is_first_removal and self._claim_cap_exemption(author, body.device)
        if isinstance(body, Retraction) and (in_reserve or kind == "work"):
            deletes_stored_record = self._row_exists(
                "record WHERE (item = ?1 OR id = ?1)"
                " AND +author = ?2 AND kind <> 'retraction'"
                " AND NOT EXISTS (SELECT 1 FROM retracted WHERE item = ?1 AND author = ?2)",
                record.item,
                author,
            )
            return deletes_stored_record and self._claim_cap_exemption(author, record.item)
        if hides_item(record):
            is_shown = self._row_exists(
                "item_state WHERE item = ? AND owner = ? AND live", record.item, author
            )
            return is_shown and self._claim_cap_exemption(author, record.item)
        return in_reserve and isinstance(body, Vouch) and not body.vouched

    def _claim_cap_exemption(self, author: AuthorId, target: bytes | None) -> bool:
        """Tell whether an author may still exceed a cap to retract `target`, and use up that right.

        The right applies once for each author and target. `target` is an item or a device.
        """
        is_new = (author, target) not in self._used_cap_exemptions
        self._used_cap_exemptions.add((author, target))
        return is_new

    def _row_exists(self, from_where: str, *values: object) -> bool:
        return self._db.execute(f"SELECT 1 FROM {from_where} LIMIT 1", values).fetchone() is not None  # noqa: S608
