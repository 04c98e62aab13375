"""Encoding of the gossip messages `Announce`, `Graft` and `Prune`. `Push` is in `records`."""

from __future__ import annotations

from collections.abc import Iterator

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.families.table import HASH_BYTES, KIB, Row, Stage, Table
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.fields import BadField, Fields
from pkn_protocol.records.ids import SHORT_BYTES, ShortId

_PART_HEADER_BYTES = 2 + HASH_BYTES
_MAX_IDS_PER_PART = 255
_MAX_PARTS_PER_ANNOUNCE = m.MAX_ANNOUNCED_AUTHORS + m.MAX_ANNOUNCED_IDS // _MAX_IDS_PER_PART
"""The most parts in an encoded `Announce`. A part has up to 255 short ids of one author.

The limit suffices for every valid announcement, however its ids are spread over the authors.
"""


def _read_short_ids(data: bytes) -> tuple[ShortId, ...]:
    if len(data) % SHORT_BYTES:
        raise BadField(f"d: {len(data)} bytes are no multiple of {SHORT_BYTES}")
    return tuple(ShortId(data[offset : offset + SHORT_BYTES]) for offset in range(0, len(data), SHORT_BYTES))


def _read_announcement_parts(data: bytes) -> Iterator[m.Announced]:
    offset = 0
    while offset < len(data):
        header = data[offset : offset + _PART_HEADER_BYTES]
        end = offset + _PART_HEADER_BYTES + header[0] * SHORT_BYTES
        if len(header) < _PART_HEADER_BYTES or end > len(data) or not header[0]:
            raise BadField("d: a part is cut off, or empty")
        yield m.Announced(header[2:], _read_short_ids(data[offset + _PART_HEADER_BYTES : end]), header[1])
        offset = end


def _read_announce(fields: Fields) -> m.Announce:
    max_bytes = _MAX_PARTS_PER_ANNOUNCE * _PART_HEADER_BYTES + m.MAX_ANNOUNCED_IDS * SHORT_BYTES
    lists: list[m.Announced] = []
    for number, part in enumerate(_read_announcement_parts(fields.bytes("d", 0, max_bytes)), 1):
        if number > _MAX_PARTS_PER_ANNOUNCE:
            raise BadField(f"d: more than {_MAX_PARTS_PER_ANNOUNCE} parts")
        if lists and (lists[-1].author, lists[-1].hops) == (part.author, part.hops):
            lists[-1] = m.Announced(part.author, lists[-1].shorts + part.shorts, part.hops)
        else:
            lists.append(part)
    if len(lists) > m.MAX_ANNOUNCED_AUTHORS or sum(len(p.shorts) for p in lists) > m.MAX_ANNOUNCED_IDS:
        raise BadField(f"more than {m.MAX_ANNOUNCED_IDS} records are announced")
    return m.Announce(tuple(lists))


def _write_announce(announce: m.Announce) -> dict[str, Value]:
    data = bytearray()
    for part in announce.lists:
        for offset in range(0, len(part.shorts), _MAX_IDS_PER_PART):
            short_ids = part.shorts[offset : offset + _MAX_IDS_PER_PART]
            data += bytes((len(short_ids), part.hops)) + part.author + b"".join(short_ids)
    return {"d": bytes(data)}


def _read_tree_kind(data: bytes, minimum: m.Tree) -> m.Tree:
    if not minimum <= data[0] <= m.Tree.EVERYBODY:
        raise BadField(f"d: no tree is {data[0]}")
    return m.Tree(data[0])


def _read_graft(fields: Fields) -> m.Graft:
    header_bytes = 1 + HASH_BYTES
    data = fields.bytes("d", header_bytes, header_bytes + m.MAX_FETCHED_RECORDS * SHORT_BYTES)
    return m.Graft(
        data[1:header_bytes], _read_short_ids(data[header_bytes:]), _read_tree_kind(data, m.Tree.NOBODY)
    )


def _read_prune(fields: Fields) -> m.Prune:
    data = fields.bytes("d", 1 + HASH_BYTES)
    return m.Prune(data[1:], _read_tree_kind(data, m.Tree.AUTHOR))


GOSSIP: Table = (
    ("a", Row(m.Announce, 32 * KIB, Stage.OPEN, _read_announce, _write_announce)),
    (
        "g",
        Row(
            m.Graft,
            4 * KIB,
            Stage.OPEN,
            _read_graft,
            lambda x: {"d": bytes((x.tree,)) + x.author + b"".join(x.shorts)},
        ),
    ),
    (
        "x",
        Row(m.Prune, KIB, Stage.OPEN, _read_prune, lambda x: {"d": bytes((x.tree,)) + x.author}),
    ),
)
