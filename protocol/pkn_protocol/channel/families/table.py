"""The rows and field readers of the released tables."""

# ruff: noqa: F401

from __future__ import annotations

from typing import Any, TypeAlias

from pkn_protocol.channel import wire_types
from pkn_protocol.channel.declaration import KIB, LARGEST_MESSAGE, Row, Stage
from pkn_protocol.channel.messages.records import RECORDS
from pkn_protocol.channel.wire_types import HASH_BYTES, SCOPE_BYTES
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.fields import Fields
from pkn_protocol.records.ids import KEY_BYTES
from pkn_protocol.records.schema import BLOCK_ID, FLAG, RECORD_ID, list_of, listed, string

COUNT = wire_types.MAX_COUNT
Table: TypeAlias = tuple[tuple[str, Row], ...]


def links(fields: Fields, name: str, most: int) -> Any:
    return list_of(RECORD_ID, most).take(fields, name)


def any_links(fields: Fields, name: str, most: int) -> Any:
    return list_of(BLOCK_ID, most).take(fields, name)


def blocks(fields: Fields, name: str = "blocks") -> Any:
    return RECORDS.take(fields, name)


def texts(value: Value, name: str, most: int, most_bytes: int) -> Any:
    return list_of(string(most_bytes), most).read(value, name)


def flag(fields: Fields, name: str) -> Any:
    return FLAG.take(fields, name)


def scope(value: Value) -> Any:
    return wire_types.SCOPE.read(value, "scope")


def key(fields: Fields, name: str) -> bytes:
    return fields.bytes(name, KEY_BYTES)
