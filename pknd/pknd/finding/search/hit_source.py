"""Origin of a peer's hit, which is needed to name its supplier and to fetch it later."""

from __future__ import annotations

from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.records.model import Profile, Record
from pkn_protocol.values import value_class
from pknd.storage.store.records.items.versions import PUBLIC_SCOPE
from pknd.storage.store.records.lookup import StoredRecord


@value_class
class HitSource:
    """Public hit and the peer that supplied it.

    `distance` is the steps of trust to that peer, and whether the peer only forwarded the hit.
    """

    record: Record
    author_records: tuple[Record, ...]
    supplier: AuthorId
    device: DeviceId
    distance: tuple[float, bool]
    time: int

    @property
    def claimed_name(self) -> str | None:
        return next(
            (record.body.name for record in self.author_records if isinstance(record.body, Profile)), None
        )


def wrap_as_stored_record(record: Record, now: int) -> StoredRecord:
    """Wrap a record from a peer's answer so that it can be ranked like a stored one. Its row number is 0."""
    return StoredRecord(0, record, now, head=True, shown=True, scope=PUBLIC_SCOPE)
