"""Private records with the comments that were left out of a text (SPEC, Records, Hidden comments).

Earlier programs keep this kind unread, so it has the form of an unknown kind here too.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Sequence

from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.fields import BadField, checked_link
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record

KIND = "hidden"
PART_BYTES = 14 * 1024
"""Leaves room for the other fields in a record that is to be sealed."""
Insertion = tuple[int, bytes]
"""An offset in the shared content, and the bytes that its author has there."""
_HEAD = struct.Struct(">QI")


def hidden_fields(about: Cid, insertions: Sequence[Insertion]) -> list[dict[str, Value]]:
    """Make the fields of the records that hold the comments of one version."""
    data = b"".join(_HEAD.pack(at, len(text)) + text for at, text in insertions)
    parts = [data[at : at + PART_BYTES] for at in range(0, len(data), PART_BYTES)]
    return [
        {"about": CidLink(about), "part": number, "parts": len(parts), "data": part}
        for number, part in enumerate(parts)
    ]


def read_insertions(records: Iterable[Record]) -> list[Insertion]:
    """Join the records of one version; empty while a part is missing or wrong."""
    fields = {part: one.extra for one in records if isinstance(part := one.extra.get("part"), int)}
    data = bytearray()
    for number in range(len(fields)):
        one = fields.get(number, {})
        if one.get("parts") != len(fields) or not isinstance(piece := one.get("data"), bytes):
            return []
        data += piece
    found, at = [], 0
    while at + _HEAD.size <= len(data):
        offset, length = _HEAD.unpack_from(data, at)
        at += _HEAD.size + length
        found.append((offset, bytes(data[at - length : at])))
    return found if at == len(data) else []


def inserted(shared: bytes, insertions: Iterable[Insertion]) -> bytes:
    """Put comments back into a content, or into its beginning."""
    parts, done = [], 0
    for at, text in insertions:
        if done <= at <= len(shared):
            parts += [shared[done:at], text]
            done = at
    return b"".join([*parts, shared[done:]])


def about_of(record: Record) -> Cid | None:
    """Read the field `about` of a kind that is decoded as an unknown one."""
    try:
        return checked_link(record.extra.get("about"), "about")
    except BadField:
        return None
