"""The building blocks of the message tables: a `Row` for each message type, and shared field readers."""

from __future__ import annotations

from collections.abc import Callable
from enum import Flag, auto
from typing import Any, TypeAlias

from pkn_protocol.channel import messages as m
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.fields import (
    BadField,
    Fields,
    checked_bytes,
    checked_link,
    checked_list,
    checked_record,
    checked_text,
)
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.limits import RECORD_BYTES
from pkn_protocol.values import value_class

KIB = 1024
LARGEST_MESSAGE = 512 * KIB
"""The most bytes in any frame. Each message type also has a limit of its own."""
HASH_BYTES = 8
KEY_BYTES = 32
SCOPE_BYTES = 16
COUNT = 2**40
"""The upper bound of request numbers, version numbers and counts."""


class Stage(Flag):
    """The phase of a connection in which a message is allowed."""

    HANDSHAKE = auto()
    OPEN = auto()


@value_class
class Row:
    """The codec of one message type: its class, size limit, allowed stage, reader and writer."""

    kind: type[m.Message]
    most_bytes: int
    stage: Stage
    read: Callable[[Fields], m.Message]
    write: Callable[[Any], dict[str, Value]]


Table: TypeAlias = tuple[tuple[str, Row], ...]


def listed(fields: Fields, name: str, most: int) -> list[Value]:
    """Read an optional list of at most `most` values. An absent field gives an empty list."""
    value = fields.take(name)
    return [] if value is None else checked_list(value, name, 0, most)


def links(fields: Fields, name: str, most: int) -> tuple[Cid, ...]:
    """Read an optional list of at most `most` record ids."""
    return tuple(checked_record(part, name) for part in listed(fields, name, most))


def any_links(fields: Fields, name: str, most: int) -> tuple[Cid, ...]:
    """Read an optional list of at most `most` ids of any blocks, not only of records."""
    return tuple(checked_link(part, name) for part in listed(fields, name, most))


def blocks(fields: Fields, name: str = "blocks") -> tuple[bytes, ...]:
    """Read an optional list of encoded records."""
    parts = listed(fields, name, m.MAX_FETCHED_RECORDS * 2)
    return tuple(checked_bytes(part, name, 1, RECORD_BYTES) for part in parts)


def texts(value: Value, name: str, most: int, most_bytes: int) -> tuple[str, ...]:
    """Read a list of at most `most` strings, each of 1 to `most_bytes` bytes."""
    return tuple(checked_text(part, name, most_bytes, 1) for part in checked_list(value, name, 0, most))


def flag(fields: Fields, name: str) -> bool:
    """Read an optional boolean. An absent field gives False."""
    value = fields.take(name)
    if value is not None and not isinstance(value, bool):
        raise BadField(f"{name}: true or false is expected")
    return bool(value)


def scope(value: Value) -> bytes:
    """Read the scope of a set of records: empty for public records, or the 16-byte tag of their circle."""
    tag = checked_bytes(value, "scope", 0, SCOPE_BYTES)
    if len(tag) not in (0, SCOPE_BYTES):
        raise BadField("scope: 0 or 16 bytes are expected")
    return tag


def key(fields: Fields, name: str) -> bytes:
    """Read a field of 32 bytes, such as a public key."""
    return fields.bytes(name, KEY_BYTES)
