"""The messages of gossip, except `Push`. They are frequent, so their fields are packed to save bytes."""

from collections.abc import Iterator
from enum import IntEnum
from itertools import batched

from pkn_protocol.channel.declaration import KIB, Message, message
from pkn_protocol.channel.messages.records import MAX_FETCHED_RECORDS
from pkn_protocol.channel.wire_types import HASH_BYTES, split_ids
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.fields import BadField, Fields
from pkn_protocol.records.ids import SHORT_BYTES, ShortId
from pkn_protocol.values import value_class

MAX_ANNOUNCED_IDS = 2048
"""The most short ids in one `Announce`. Together they take 16 KiB."""
MAX_ANNOUNCED_AUTHORS = 256
_PART_HEADER_BYTES = 2 + HASH_BYTES
_MAX_IDS_PER_PART = 255
_MAX_PARTS_PER_ANNOUNCE = MAX_ANNOUNCED_AUTHORS + MAX_ANNOUNCED_IDS // _MAX_IDS_PER_PART
"""The most parts in an encoded `Announce`. A part has up to 255 short ids of one author.

The limit suffices for every valid announcement, however its ids are spread over the authors.
"""


@value_class
class Announced:
    """One author's entry in `Announce`: the short ids of new records. `hops` is as in `Push`."""

    author: bytes
    shorts: tuple[ShortId, ...]
    hops: int = 0


@message("a", 32 * KIB)
class Announce(Message):
    """A notice that the sender has new records. The receiver can ask for them with `Graft`."""

    lists: tuple[Announced, ...]

    @classmethod
    def from_fields(cls, fields: Fields) -> Announce:
        max_bytes = _MAX_PARTS_PER_ANNOUNCE * _PART_HEADER_BYTES + MAX_ANNOUNCED_IDS * SHORT_BYTES
        lists: list[Announced] = []
        for number, part in enumerate(_read_announcement_parts(fields.bytes("d", 0, max_bytes)), 1):
            if number > _MAX_PARTS_PER_ANNOUNCE:
                raise BadField(f"d: more than {_MAX_PARTS_PER_ANNOUNCE} parts")
            if lists and (lists[-1].author, lists[-1].hops) == (part.author, part.hops):
                lists[-1] = Announced(part.author, lists[-1].shorts + part.shorts, part.hops)
            else:
                lists.append(part)
        if len(lists) > MAX_ANNOUNCED_AUTHORS or sum(len(p.shorts) for p in lists) > MAX_ANNOUNCED_IDS:
            raise BadField(f"more than {MAX_ANNOUNCED_IDS} records are announced")
        return Announce(tuple(lists))

    def to_fields(self) -> dict[str, Value]:
        data = bytearray()
        for part in self.lists:
            for short_ids in batched(part.shorts, _MAX_IDS_PER_PART):
                data += bytes((len(short_ids), part.hops)) + part.author + b"".join(short_ids)
        return {"d": bytes(data)}


def _read_announcement_parts(data: bytes) -> Iterator[Announced]:
    offset = 0
    while offset < len(data):
        header = data[offset : offset + _PART_HEADER_BYTES]
        end = offset + _PART_HEADER_BYTES + header[0] * SHORT_BYTES
        if len(header) < _PART_HEADER_BYTES or end > len(data) or not header[0]:
            raise BadField("d: a part is cut off, or empty")
        yield Announced(header[2:], split_ids(data[offset + _PART_HEADER_BYTES : end]), header[1])
        offset = end


class Tree(IntEnum):
    """The authors whose future records a `Graft` or `Prune` applies to: none, one or all."""

    NOBODY = 0
    AUTHOR = 1
    EVERYBODY = 2


def _read_tree_kind(data: bytes, minimum: Tree) -> Tree:
    if not minimum <= data[0] <= Tree.EVERYBODY:
        raise BadField(f"d: no tree is {data[0]}")
    return Tree(data[0])


@message("g", 4 * KIB)
class Graft(Message):
    """A demand for an author's announced records, and for future records in full (Plumtree).

    `shorts` may be empty. `tree` says whose future records the receiver should push.
    """

    author: bytes
    shorts: tuple[ShortId, ...]
    tree: Tree

    @classmethod
    def from_fields(cls, fields: Fields) -> Graft:
        header_bytes = 1 + HASH_BYTES
        data = fields.bytes("d", header_bytes, header_bytes + MAX_FETCHED_RECORDS * SHORT_BYTES)
        return Graft(data[1:header_bytes], split_ids(data[header_bytes:]), _read_tree_kind(data, Tree.NOBODY))

    def to_fields(self) -> dict[str, Value]:
        return {"d": bytes((self.tree,)) + self.author + b"".join(self.shorts)}


@message("x")
class Prune(Message):
    """A demand to announce future records instead of pushing them (Plumtree).

    `tree` says whether this applies to `author` alone or to everybody.
    """

    author: bytes
    tree: Tree

    @classmethod
    def from_fields(cls, fields: Fields) -> Prune:
        data = fields.bytes("d", 1 + HASH_BYTES)
        return Prune(data[1:], _read_tree_kind(data, Tree.AUTHOR))

    def to_fields(self) -> dict[str, Value]:
        return {"d": bytes((self.tree,)) + self.author}
