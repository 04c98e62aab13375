"""Encoding of the messages in which peers say whose records they want, and which circles they may read."""

from __future__ import annotations

from collections.abc import Iterator

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.families.table import (
    COUNT,
    HASH_BYTES,
    KEY_BYTES,
    LARGEST_MESSAGE,
    Row,
    Stage,
    Table,
    flag,
    listed,
)
from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.fields import (
    BadField,
    Fields,
    checked_bytes,
    checked_integer,
    checked_list,
    checked_record,
)
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.limits import TIME_MOST

_MAX_LEADS_MESSAGE_BYTES = 65_536


def _read_entry_with_floor(value: Value) -> m.WantEntry:
    author, time, lowest_id = checked_list(value, "floor", 3, 3)
    return m.WantEntry(
        checked_bytes(author, "floor", HASH_BYTES, HASH_BYTES),
        (checked_integer(time, "floor", 0, TIME_MOST), checked_record(lowest_id, "floor")),
    )


def _read_author_hashes(fields: Fields, name: str) -> Iterator[bytes]:
    value = fields.take(name)
    data = b"" if value is None else checked_bytes(value, name, 0, m.MAX_WANTED_AUTHORS * HASH_BYTES)
    if len(data) % HASH_BYTES:
        raise BadField(f"{name}: {len(data)} bytes are no multiple of {HASH_BYTES}")
    return (data[offset : offset + HASH_BYTES] for offset in range(0, len(data), HASH_BYTES))


def _read_want(fields: Fields) -> m.Want:
    without_floor = tuple(map(m.WantEntry, _read_author_hashes(fields, "a")))
    with_floor = map(_read_entry_with_floor, listed(fields, "f", m.MAX_WANTED_AUTHORS - len(without_floor)))
    return m.Want(
        fields.integer("n", 1, COUNT),
        fields.optional_integer("b", 0, COUNT) or 0,
        (*without_floor, *with_floor),
        tuple(_read_author_hashes(fields, "d")),
        flag(fields, "m"),
        flag(fields, "o"),
    )


def _write_want(want: m.Want) -> dict[str, Value]:
    fields: dict[str, Value] = {"n": want.number}
    if want.base:
        fields["b"] = want.base
    if entries_without_floor := [entry.author for entry in want.add if entry.floor is None]:
        fields["a"] = b"".join(entries_without_floor)
    if entries_with_floor := [(entry.author, *entry.floor) for entry in want.add if entry.floor is not None]:
        fields["f"] = [[author, time, CidLink(lowest_id)] for author, time, lowest_id in entries_with_floor]
    if want.drop:
        fields["d"] = b"".join(want.drop)
    if want.more:
        fields["m"] = True
    if want.knows_others:
        fields["o"] = True
    return fields


def _read_leads(fields: Fields) -> m.Leads:
    keys = listed(fields, "a", m.MAX_LEADS)
    return m.Leads(tuple(AuthorId(checked_bytes(key, "a", KEY_BYTES, KEY_BYTES)) for key in keys))


def _write_leads(leads: m.Leads) -> dict[str, Value]:
    return {"a": list(leads.authors)}


WANTS: Table = (
    ("w", Row(m.Want, LARGEST_MESSAGE, Stage.OPEN, _read_want, _write_want)),
    ("leads", Row(m.Leads, _MAX_LEADS_MESSAGE_BYTES, Stage.OPEN, _read_leads, _write_leads)),
    (
        "circles",
        Row(
            m.Circles,
            LARGEST_MESSAGE,
            Stage.OPEN,
            lambda f: m.Circles(
                tuple(
                    checked_bytes(p, "proofs", KEY_BYTES, KEY_BYTES)
                    for p in listed(f, "proofs", m.MAX_PROOFS)
                )
            ),
            lambda x: {"proofs": list(x.proofs)},
        ),
    ),
)
