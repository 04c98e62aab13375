"""The messages in which peers say whose records they want, and which circles they may read."""

from pkn_protocol.channel.declaration import KIB, LARGEST_MESSAGE, Message, message
from pkn_protocol.channel.wire_types import COUNT, HASH, HASH_BYTES, KEY, NUMBER, TIME, split_ids
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.fields import Fields
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.schema import FLAG, RECORD_ID, Spread, converted, list_of, octets, tuple_of, wire
from pkn_protocol.values import value_class

MAX_WANTED_AUTHORS = 16_384
MAX_LEADS = 1024
"""The most friends that one person names to a peer in `Leads`."""
MAX_PROOFS = 4096
_HASHES = converted(octets(0, MAX_WANTED_AUTHORS * HASH_BYTES), split_ids, b"".join)
_FLOOR = tuple_of(HASH, TIME, RECORD_ID)


@value_class
class WantEntry:
    """One author in a `Want`, the list of authors whose records a peer subscribes to."""

    author: bytes
    """A keyed 8-byte hash of the author's key."""
    floor: tuple[int, Cid] | None = None
    """The (time, id) of the oldest record that the sender wants of this author. None for all records."""


def _read_entries(fields: Fields) -> tuple[WantEntry, ...]:
    authors = _HASHES.read(fields.rest.get("a", b""), "a")
    floors = list_of(_FLOOR, MAX_WANTED_AUTHORS - len(authors)).take(fields, "f")
    return (*map(WantEntry, authors), *(WantEntry(author, (time, cid)) for author, time, cid in floors))


def _write_entries(entries: tuple[WantEntry, ...]) -> dict[str, Value]:
    authors = _HASHES.write(entry.author for entry in entries if entry.floor is None)
    floors = [_FLOOR.write((entry.author, *entry.floor)) for entry in entries if entry.floor is not None]
    return {key: value for key, value in (("a", authors), ("f", floors)) if value}


@message("w", LARGEST_MESSAGE)
class Want(Message):
    """The sender's subscription: the list of authors whose records it wants, or a change to that list."""

    number: int = wire(NUMBER, key="n")
    """The version of the list."""
    base: int = wire(COUNT, key="b", absent=0)
    """The earlier version that this message changes, or 0 if the message has the complete list."""
    add: tuple[WantEntry, ...] = wire(Spread(_read_entries, _write_entries))
    drop: tuple[bytes, ...] = wire(_HASHES, key="d", default=())
    """The hashes of the authors to remove from the list."""
    more: bool = wire(FLAG, key="m", default=False)
    """The next message continues this version of the list."""
    knows_others: bool = wire(FLAG, key="o", default=False)
    """The sender has friends or colleagues who are not in the list."""
    teams_only: tuple[bytes, ...] | None = wire(_HASHES, key="e", default=None)
    """The hashes of the authors who are wanted only for their work in teams. Each message repeats them.

    pknd sends the field even if it is empty, since 0.15.0 wants no blocked colleague until it has seen it.
    """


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
