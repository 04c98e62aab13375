"""Records that pass a remark on: signed by the author of the item that it is about (SPEC, Records, Relayed).

Earlier programs keep this kind unread and pass it on unchecked. So it has the form of an unknown kind here
too. A block that is not as it must be is kept like any other, and has no effect.
"""

from __future__ import annotations

from collections.abc import Sequence

from pkn_protocol.aliases import add_aliases
from pkn_protocol.records import limits
from pkn_protocol.records.cbor import BadEncoding, Value
from pkn_protocol.records.codec import decode_record, verify_record
from pkn_protocol.records.fields import BadField, RecordError, checked_bytes, checked_list
from pkn_protocol.records.ids import did_key
from pkn_protocol.records.model import ABOUT_KINDS, Device, Profile, Record, Retraction
from pkn_protocol.values import value_class

KIND = "relayed"
REMARK_KINDS = frozenset({"comment", "rating", "tagging"})
"""The kinds that are passed on. A share is for the sharer's own readers."""
ABOUT_OR_RELAYED_KINDS = ABOUT_KINDS | {KIND}
"""The kinds of records about an item, each of which can be taken back by its own id."""
MAX_CARRIED_RECORDS = 4
"""The remark, the device that signed it, a profile, and the device that signed that."""


@value_class
class Relayed:
    """A remark, or a retraction of one, as its author signed it. `name` is what that author claims to be
    called; None: no profile is with it."""

    remark: Record
    name: str | None = None


def carried(remark: Record, others: Sequence[Record]) -> dict[str, Value]:
    """Make the field of a `relayed` record; `others` are the devices and the profile that go with it."""
    return {"records": [remark.block, *(other.block for other in others)]}


def open_relayed(record: Record, *, is_verified: bool = False) -> Relayed | None:
    """Read and verify a `relayed` record; None: it has no effect, whoever wrote the item.

    The signatures of all that it carries are checked here, which takes some tenths of a millisecond. They are
    not where the record `is_verified`: it was opened before.
    """
    if record.kind != KIND or not record.understood or record.item is None or record.audience is None:
        return None
    try:
        blocks = checked_list(record.extra.get("records"), "records", 2, MAX_CARRIED_RECORDS)
        remark, *others = [
            decode_record(checked_bytes(block, "records", 1, limits.INNER_BYTES)) for block in blocks
        ]
        if not _is_for_relaying(record, remark):
            return None
        name = _read_claimed_name(remark, others)
        if not is_verified:
            for inner in (remark, *others):
                verify_record(inner)
        return Relayed(remark, name)
    except (RecordError, BadEncoding):
        return None


def _read_claimed_name(remark: Record, others: Sequence[Record]) -> str | None:
    """The name in the profile, if there is one.

    Raises:
        BadField: other records are with the remark than should be.
    """
    devices = {record.body.device: record for record in others if isinstance(record.body, Device)}
    profiles = [record for record in others if isinstance(record.body, Profile)]
    if len(devices) + len(profiles) != len(others) or len(profiles) > 1:
        raise BadField("records: something else than devices and one profile is with the remark")
    signers = {record.by for record in (remark, *profiles)}
    if devices.keys() != signers or any(
        record.author != remark.author or not record.understood for record in others
    ):
        raise BadField("records: the devices that signed, and those alone, go with the remark")
    return next((profile.body.name for profile in profiles if isinstance(profile.body, Profile)), None)


def _is_for_relaying(record: Record, remark: Record) -> bool:
    """Whether somebody else's remark is on this item, and was written for whoever passes it on."""
    return (
        remark.understood
        and remark.author != record.author
        and remark.audience == did_key(record.author)
        and remark.expires == record.expires
        and (isinstance(remark.body, Retraction) or _is_remark_on(record, remark))
    )


def _is_remark_on(record: Record, remark: Record) -> bool:
    return remark.kind in REMARK_KINDS and remark.item == record.item


add_aliases(globals())
