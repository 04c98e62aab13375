"""The records that remove a device from a person's identity (SPEC, Removing a device).

They are retractions of the device's key. They list those of the device's records that stay valid.

Each retraction carries its part of the list inline, and not as a separate payload block. So the list travels
wherever records do: through programs that do not understand it, in bundles and in backups.
"""

from __future__ import annotations

from collections.abc import Iterable

from pkn_protocol.records.cbor import Value
from pkn_protocol.records.codec import sign_record  # noqa: TID251
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId, cid_digest, raw_cid, record_cid
from pkn_protocol.records.model import DeviceRetraction, Payload, Record
from pkn_protocol.records.signing import SigningKey
from pkn_protocol.values import value_class

LIST_TYPE = "application/vnd.pkn.ids"
IDS_PER_PART = 480
"""Limit on the ids in one retraction. Their digests leave 1,024 bytes for the record's other fields."""
_DIGEST_BYTES = 32


@value_class
class RemovalPart:
    """The content of one of the retractions that together remove a device."""

    parts: int
    """The total number of retractions in the removal."""
    remaining: tuple[Cid, ...]
    """The ids of the device's records that this retraction lists as still valid."""


def removal_records(
    author_key: SigningKey,
    device: DeviceId,
    remaining: Iterable[Cid],
    *,
    time: int,
    ids_per_part: int = IDS_PER_PART,
) -> list[Record]:
    """Sign the retractions that remove a device, and that keep its `remaining` records valid.

    The first retraction lists no ids, so that it is small enough to be sent along with the grants of keys.
    """
    digests = sorted({cid_digest(cid) for cid in remaining})
    id_lists = [
        b"".join(digests[offset : offset + ids_per_part]) for offset in range(0, len(digests), ids_per_part)
    ]

    def sign_part(payload: Payload | None, extra: dict[str, Value]) -> Record:
        return sign_record(
            author=AuthorId(author_key.public),
            key=author_key,
            time=time,
            kind="retraction",
            body=DeviceRetraction(device, payload),
            extra={**extra, "parts": 1 + len(id_lists)},
        )

    return [sign_part(None, {}), *(sign_part(_id_list_payload(data), {"data": data}) for data in id_lists)]


def removal_part(record: Record) -> RemovalPart | None:
    """Read a device retraction as a part of a removal; None if its list is missing or breaks a rule."""
    parts = record.extra.get("parts", 1)
    data = record.extra.get("data")
    if not isinstance(record.body, DeviceRetraction) or type(parts) is not int or parts < 1:
        return None
    if record.body.remaining is None:
        return RemovalPart(parts, ())
    if (
        not isinstance(data, bytes)
        or len(data) % _DIGEST_BYTES
        or record.body.remaining != _id_list_payload(data)
    ):
        return None
    digests = (data[offset : offset + _DIGEST_BYTES] for offset in range(0, len(data), _DIGEST_BYTES))
    return RemovalPart(parts, tuple(map(record_cid, digests)))


def _id_list_payload(data: bytes) -> Payload:
    return Payload(LIST_TYPE, len(data), raw_cid(data))
