"""The sender's rules: which parcels she withdraws from a helper, and which she leaves there.

See SPEC, Parcels at a helper, The sender.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import field
from typing import NamedTuple

from pkn_protocol.parcels.format import MAX_RECORDS, Label
from pkn_protocol.parcels.room import SMALL_BYTES
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.values import value_class

FULL_PARCEL_BYTES = 4 * 1024 * 1024
_TIGHT_PARCEL_BYTES = SMALL_BYTES // 2
"""The other half of a small parcel is for its grants, its slots and its label."""
_PARCELS_TO_MERGE = 16
"""This many small parcels for one reader become one, so that many comments do not use up her number."""


@value_class
class LeftParcel:
    """One of the user's parcels that a helper lists."""

    name: bytes
    size: int
    device: DeviceId
    """The device that left it."""
    time: int
    label: Label
    confirmed_by: frozenset[DeviceId] = frozenset()
    is_whole: bool = True
    """Whether its upload has ended."""


class StoredFacts(NamedTuple):
    time: int
    is_deletion: bool
    is_returned: bool = False
    """Whether the record is the reader's own."""


@value_class
class Decisions:
    """What the user has decided since her parcels were left, as far as this device knows."""

    me: AuthorId
    blocked: Collection[AuthorId]
    untrusted_at: Mapping[AuthorId, int]
    removed_devices: Collection[tuple[AuthorId, DeviceId]]
    known_tags: Collection[bytes]
    stored: Mapping[Cid, StoredFacts]
    """Those records of the parcels that this device holds."""
    resets: Mapping[AuthorId, int] = field(default_factory=dict)
    """The `reset` of each reader who has announced a loss."""
    has_room_for_pending: bool = True
    """Whether this device would still take a removed device's unlisted records."""
    without_content: frozenset[Cid] = frozenset()
    """Those of `stored` whose content this device lacks."""

    def forbid(self, label: Label) -> bool:
        """Tell whether a parcel must go because of its reader or its slots."""
        slots = ((person, device) for person in (label.reader, self.me) for device in label.devices)
        return any(slot in self.removed_devices for slot in slots) or self.refuse_reader(label)

    def refuse_reader(self, label: Label) -> bool:
        """Tell whether a parcel must go because its reader is blocked, or no longer trusted."""
        if label.reader in self.blocked:
            return True
        ended_at = self.untrusted_at.get(label.reader)
        if ended_at is None:
            return False
        records = (self.stored[cid] for cid in label.records if cid in self.stored)
        return bool(label.keys) or any(is_held_back(record, ended_at) for record in records)

    def lack_any_record(self, label: Label) -> bool:
        return not label.records.keys() <= self.stored.keys()

    def lack_content(self, label: Label) -> bool:
        return not self.without_content.isdisjoint(label.records)

    def can_take(self, label: Label) -> bool:
        """Tell whether this device has the keys and the room for a removed device's missing records."""
        tags = [tag for cid, tag in label.records.items() if cid not in self.stored]
        return all(self.has_room_for_pending and tag in self.known_tags for tag in tags)

    def lack_record(self, label: Label) -> bool:
        """Tell whether a parcel has a record that this device could read, and does not hold."""
        return any(tag in self.known_tags and cid not in self.stored for cid, tag in label.records.items())


def predates_loss(label: Label, resets: Mapping[AuthorId, int]) -> bool:
    """Tell whether a parcel's reader may have confirmed it, and then lost it. It is then worth nothing."""
    return label.reset < resets.get(label.reader, 0)


def is_held_back(record: StoredFacts, untrusted_at: int | None) -> bool:
    """Tell whether the end of trust in a reader keeps a record out of her parcels."""
    is_exempt = record.is_deletion or record.is_returned
    return untrusted_at is not None and record.time <= untrusted_at and not is_exempt


class DueRecord(NamedTuple):
    """A sealed record that a reader is not known to have."""

    id: Cid
    tag: bytes
    circle: str
    size: int
    """The bytes of the record, and of its payload if that travels too."""
    is_named: bool
    """Whether it is for the reader by name, and not for `trusted`."""
    has_payload: bool = False
    is_large: bool = False
    """Whether the payload travels, and has several blocks."""
    is_returned: bool = False
    """Whether the reader has written it herself, before a loss. She then has its key too."""


@value_class
class Due:
    """All that one reader is not known to have."""

    devices: frozenset[DeviceId]
    """The reader's devices that get a slot."""
    records: Mapping[Cid, DueRecord]
    keys: frozenset[bytes]
    """The tags of the keys of `trusted` that she lacks."""


class Plan(NamedTuple):
    """The next steps for one reader: leave `parcels`, and if all are taken, withdraw `replaced`."""

    parcels: list[list[DueRecord]]
    """The records of each new parcel. A parcel without records has only the keys of `trusted`."""
    replaced: list[bytes]


def is_spare(parcel: LeftParcel, due: Due) -> bool:
    """Tell whether the reader no longer needs a parcel. Once a device has taken it, the others get it too."""
    has_all_receipts = (due.devices & parcel.label.devices) <= parcel.confirmed_by
    return not has_due(parcel, due) and (has_all_receipts or not parcel.confirmed_by)


def has_due(parcel: LeftParcel, due: Due) -> bool:
    has_record = not parcel.label.records.keys().isdisjoint(due.records.keys())
    return has_record or bool(parcel.label.keys & due.keys)


def plan_parcels(due: Due, left: Sequence[LeftParcel], device: DeviceId, *, is_tight: bool = False) -> Plan:
    """Plan the parcels for one reader, beside those that lie at the helper for her.

    `is_tight` says that the helper has refused one. Short named records then get parcels for its reserve.
    """
    waiting = [parcel for parcel in left if parcel.device == device and not parcel.confirmed_by]
    replaced = {parcel.name for parcel in waiting if not due.devices <= parcel.label.devices}
    small_bytes = _TIGHT_PARCEL_BYTES // 4 if is_tight else SMALL_BYTES
    small = {parcel.name for parcel in waiting if _is_small(parcel, small_bytes)}
    if len(small) >= _PARCELS_TO_MERGE:
        replaced |= small
    labels = [parcel.label for parcel in left if parcel.name not in replaced]
    labels = [label for label in labels if due.devices <= label.devices]
    unleft_ids = set(due.records).difference(*(label.records for label in labels))
    parcels = list(_group_records([due.records[cid] for cid in unleft_ids], is_tight=is_tight))
    if due.keys.difference(*(label.keys for label in labels)):
        parcels.insert(0, [])
    return Plan(parcels, sorted(replaced))


def plan_probe(due: Due, left: Sequence[LeftParcel], unreadable: Collection[Cid]) -> list[DueRecord] | None:
    """Plan the smallest parcel that a reader lacks, to learn whether a helper has room again.

    Return None if she lacks nothing small. A parcel without records has only the keys of `trusted`.
    """
    labels = [parcel.label for parcel in left if due.devices <= parcel.label.devices]
    if due.keys.difference(*(label.keys for label in labels)):
        return []
    unleft_ids = set(due.records).difference(unreadable, *(label.records for label in labels))
    smallest = min((due.records[cid] for cid in unleft_ids), key=lambda record: record.size, default=None)
    return [smallest] if smallest and smallest.size <= SMALL_BYTES else None


def _is_small(parcel: LeftParcel, small_bytes: int) -> bool:
    """Tell whether a parcel is worth merging. The bounds keep merged parcels from being merged for ever."""
    return parcel.size <= small_bytes and 0 < len(parcel.label.records) < _PARCELS_TO_MERGE


def _group_records(records: Collection[DueRecord], *, is_tight: bool) -> Iterator[list[DueRecord]]:
    """Divide records into parcels. Short named ones go first and apart, since the room may end midway."""

    def rank(record: DueRecord) -> tuple[bool, bool, bool]:
        return record.is_returned, record.size > SMALL_BYTES, not record.is_named

    group: list[DueRecord] = []
    size = 0
    for record in sorted(records, key=lambda record: (rank(record), record.size, record.id)):
        limit = _TIGHT_PARCEL_BYTES if is_tight and not any(rank(record)) else FULL_PARCEL_BYTES
        is_full = len(group) == MAX_RECORDS or size + record.size > limit
        if group and (is_full or record.is_large or group[-1].is_large or rank(record) != rank(group[-1])):
            yield group
            group = []
            size = 0
        group.append(record)
        size += record.size
    if group:
        yield group
