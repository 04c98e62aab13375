"""The messages in which peers say whose records they want, and which circles they may read."""

from __future__ import annotations

from pkn_protocol.channel.declaration import KIB, LARGEST_MESSAGE, Message, message
from pkn_protocol.channel.wire_types import HASH, HASH_BYTES, KEY, MAX_COUNT, TIME, split_bytes
from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.fields import Fields
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.schema import RECORD_ID, flag, list_of, listed, tuple_of, wire
from pkn_protocol.values import value_class

MAX_WANTED_AUTHORS = 16_384
MAX_LEADS = 1024
"""The most friends that one person names to a peer in `Leads`."""
MAX_PROOFS = 4096
_FLOOR = tuple_of(HASH, TIME, RECORD_ID)


@value_class
class WantEntry:
    """One author in a `Want`, the list of authors whose records a peer subscribes to."""

    author: bytes
    """A keyed 8-byte hash of the author's key."""
    floor: tuple[int, Cid] | None = None
    """The (time, id) of the oldest record that the sender wants of this author. None for all records."""


@message("w", LARGEST_MESSAGE)
class Want(Message):
    """The sender's subscription: the list of authors whose records it wants, or a change to that list."""

    number: int
    """The version of the list."""
    base: int
    """The earlier version that this message changes, or 0 if the message has the complete list."""
    add: tuple[WantEntry, ...]
    drop: tuple[bytes, ...] = ()
    """The hashes of the authors to remove from the list."""
    more: bool = False
    """The next message continues this version of the list."""
    knows_others: bool = False
    """The sender has friends or colleagues who are not in the list."""

    @classmethod
    def from_fields(cls, fields: Fields) -> Want:
        without_floor = tuple(map(WantEntry, _read_author_hashes(fields, "a")))
        with_floor = map(_read_entry_with_floor, listed(fields, "f", MAX_WANTED_AUTHORS - len(without_floor)))
        return Want(
            fields.integer("n", 1, MAX_COUNT),
            fields.optional_integer("b", 0, MAX_COUNT) or 0,
            (*without_floor, *with_floor),
            _read_author_hashes(fields, "d"),
            flag(fields, "m"),
            flag(fields, "o"),
        )

    def to_fields(self) -> dict[str, Value]:
        fields: dict[str, Value] = {"n": self.number}
        if self.base:
            fields["b"] = self.base
        if without_floor := [entry.author for entry in self.add if entry.floor is None]:
            fields["a"] = b"".join(without_floor)
        if with_floor := [(entry.author, *entry.floor) for entry in self.add if entry.floor is not None]:
            fields["f"] = [[author, time, CidLink(lowest_id)] for author, time, lowest_id in with_floor]
        if self.drop:
            fields["d"] = b"".join(self.drop)
        if self.more:
            fields["m"] = True
        if self.knows_others:
            fields["o"] = True
        return fields


def _read_entry_with_floor(value: Value) -> WantEntry:
    author, time, lowest_id = _FLOOR.read(value, "floor")
    return WantEntry(author, (time, lowest_id))


def _read_author_hashes(fields: Fields, name: str) -> tuple[bytes, ...]:
    return split_bytes(fields.optional_bytes(name, 0, MAX_WANTED_AUTHORS * HASH_BYTES) or b"", HASH_BYTES)


@message("leads", 64 * KIB)
class Leads(Message):
    """A list of the sender's friends who have public items.

    The receiver may sync the public records of these people from the sender.
    """

    authors: tuple[AuthorId, ...] = wire(list_of(KEY, MAX_LEADS), key="a")


@message("circles", LARGEST_MESSAGE)
class Circles(Message):
    """The sender's proofs of membership in circles (groups with a shared key).

    A circle's key changes over time, so there is one proof for each key. The proofs are in random order.
    """

    proofs: tuple[bytes, ...] = wire(list_of(KEY, MAX_PROOFS))
