"""Lists of record ids in a field of a sealed record (SPEC, Keeping a circle's work)."""

from collections.abc import Iterable
from itertools import batched

from pkn_protocol.chunks import split_bytes
from pkn_protocol.records.fields import BadField, Fields
from pkn_protocol.records.ids import Cid, cid_digest, record_cid

IDS_PER_LIST = 440
"""Limit on the ids in one record. Their digests leave 1,280 bytes for the record's other fields."""
_DIGEST_BYTES = 32


def packed_ids(ids: Iterable[Cid]) -> list[bytes]:
    """Pack the sorted digests of record ids into as few byte strings as possible.

    Each byte string fits into the field `ids` of one record.
    """
    digests = sorted({cid_digest(cid) for cid in ids})
    return [b"".join(batch) for batch in batched(digests, IDS_PER_LIST)]


def read_ids(fields: Fields) -> tuple[Cid, ...]:
    """Read the record ids packed in the field `ids`. Raises BadField if it is malformed."""
    data = fields.bytes("ids", 0, IDS_PER_LIST * _DIGEST_BYTES)
    if len(data) % _DIGEST_BYTES:
        raise BadField("ids: a digest is cut off")
    return tuple(map(record_cid, split_bytes(data, _DIGEST_BYTES)))
