"""Private records with the hidden comments that were removed from a text (SPEC, Records, Hidden comments).

Earlier programs store this kind without reading it, so it is decoded as an unknown kind here too.
"""

import struct
from collections.abc import Iterable, Sequence

from pkn_protocol.chunks import split_bytes
from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.fields import BadField, checked_link
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record

KIND = "hidden"
PART_BYTES = 14 * 1024
"""Limit on the data in one record. It leaves room for the other fields of a record that is to be sealed."""
Insertion = tuple[int, bytes]
"""An offset in the shared content, and the hidden bytes that belong there in the author's text."""
_SENT_FROM_FIELD = "sent_from"
_INSERTION_HEADER = struct.Struct(">QI")


def hidden_fields(about: Cid, insertions: Sequence[Insertion]) -> list[dict[str, Value]]:
    """Build the fields of the records that store the hidden comments of the version `about`."""
    data = b"".join(_INSERTION_HEADER.pack(offset, len(text)) + text for offset, text in insertions)
    parts = split_bytes(data, PART_BYTES)
    return [
        {"about": CidLink(about), "part": number, "parts": len(parts), "data": part}
        for number, part in enumerate(parts)
    ]


def read_insertions(records: Iterable[Record]) -> list[Insertion]:
    """Read one version's hidden comments from its `hidden` records.

    Return an empty list if one of the records is missing or malformed.
    """
    fields_by_part = {
        part: record.extra for record in records if isinstance(part := record.extra.get("part"), int)
    }
    data = bytearray()
    for number in range(len(fields_by_part)):
        part_fields = fields_by_part.get(number, {})
        if part_fields.get("parts") != len(fields_by_part) or not isinstance(
            piece := part_fields.get("data"), bytes
        ):
            return []
        data += piece
    insertions = []
    position = 0
    while position + _INSERTION_HEADER.size <= len(data):
        offset, length = _INSERTION_HEADER.unpack_from(data, position)
        position += _INSERTION_HEADER.size + length
        insertions.append((offset, bytes(data[position - length : position])))
    return insertions if position == len(data) else []


def inserted(shared: bytes, insertions: Iterable[Insertion]) -> bytes:
    """Put the hidden comments back into `shared`, which is the published content or a prefix of it."""
    parts = []
    copied_end_offset = 0
    for offset, text in insertions:
        if copied_end_offset <= offset <= len(shared):
            parts += [shared[copied_end_offset:offset], text]
            copied_end_offset = offset
    return b"".join([*parts, shared[copied_end_offset:]])


def about_of(record: Record) -> Cid | None:
    """Read the id in the field `about` of a record whose kind the decoder treats as unknown."""
    try:
        return checked_link(record.extra.get("about"), "about")
    except BadField:
        return None


def sent_from_fields(enclosure: Cid, source: Cid) -> dict[str, Value]:
    """Build the fields of the record that names the note from which the user made an enclosure."""
    return {"about": CidLink(enclosure), _SENT_FROM_FIELD: CidLink(source)}


def sent_from(record: Record) -> Cid | None:
    """Read the id of the note that a `hidden` record names as the source of an enclosure."""
    try:
        return checked_link(record.extra.get(_SENT_FROM_FIELD), _SENT_FROM_FIELD)
    except BadField:
        return None
