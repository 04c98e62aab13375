"""Encoding of the messages that request or carry records and blocks."""

from __future__ import annotations

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.families.table import (
    HASH_BYTES,
    KIB,
    Row,
    Stage,
    Table,
    any_links,
    blocks,
    flag,
    links,
    listed,
)
from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.fields import BadField, Fields, checked_bytes, checked_list
from pkn_protocol.records.ids import SHORT_BYTES, ShortId


def _read_small_blocks(fields: Fields) -> m.Blocks:
    parts = listed(fields, "blocks", m.MAX_IDS_PER_REQUEST)
    return m.Blocks(tuple(checked_bytes(part, "blocks", 0, m.SMALL_BLOCK_BYTES) for part in parts))


def _read_short_ids(value: Value) -> m.ShortIds:
    author, concatenated_ids = checked_list(value, "shorts", 2, 2)
    data = checked_bytes(concatenated_ids, "shorts", SHORT_BYTES, m.MAX_FETCHED_RECORDS * SHORT_BYTES)
    if len(data) % SHORT_BYTES:
        raise BadField(f"shorts: {len(data)} bytes are no multiple of {SHORT_BYTES}")
    return m.ShortIds(
        checked_bytes(author, "shorts", HASH_BYTES, HASH_BYTES),
        tuple(ShortId(data[offset : offset + SHORT_BYTES]) for offset in range(0, len(data), SHORT_BYTES)),
    )


def _read_fetch_through_options(fields: Fields) -> m.Through | None:
    steps = fields.optional_integer("through", 1, m.MAX_THROUGH_STEPS)
    if steps is None:
        return None
    return m.Through(fields.record("item"), steps, flag(fields, "content"), flag(fields, "whole"))


def _read_fetch(fields: Fields) -> m.Fetch:
    fetch = m.Fetch(
        links(fields, "ids", m.MAX_FETCHED_RECORDS),
        flag(fields, "devices"),
        tuple(map(_read_short_ids, listed(fields, "shorts", m.MAX_FETCHED_RECORDS))),
        _read_fetch_through_options(fields),
    )
    if fetch.through and (len(fetch.ids) != 1 or fetch.shorts):
        raise BadField("through: exactly one id is asked for")
    if len(fetch.ids) + sum(len(part.shorts) for part in fetch.shorts) > m.MAX_FETCHED_RECORDS:
        raise BadField(f"more than {m.MAX_FETCHED_RECORDS} records are asked for")
    return fetch


def _write_fetch(fetch: m.Fetch) -> dict[str, Value]:
    fields: dict[str, Value] = {"ids": list(map(CidLink, fetch.ids)), "devices": fetch.devices}
    if fetch.shorts:
        fields["shorts"] = [[part.author, b"".join(part.shorts)] for part in fetch.shorts]
    if through := fetch.through:
        fields |= {"through": through.steps, "item": CidLink(through.item), "content": through.content}
        fields |= {"whole": True} if through.whole else {}
    return fields


def _read_records(fields: Fields) -> m.Records:
    return m.Records(
        blocks(fields),
        links(fields, "missing", m.MAX_FETCHED_RECORDS),
        flag(fields, "more"),
        fields.optional_integer("age", 0, 2**48) or 0,
        fields.optional_text("lacks", 32) or "",
        flag(fields, "whole"),
    )


def _write_records(records: m.Records) -> dict[str, Value]:
    optional_fields: dict[str, Value] = {
        "age": records.age_ms,
        "lacks": records.lacks,
        "whole": records.whole,
    }
    return {
        "blocks": list(records.blocks),
        "missing": list(map(CidLink, records.missing)),
        "more": records.more,
        **{name: value for name, value in optional_fields.items() if value},
    }


RECORDS: Table = (
    (
        "fetch",
        Row(m.Fetch, 32 * KIB, Stage.OPEN, _read_fetch, _write_fetch),
    ),
    (
        "records",
        Row(m.Records, 256 * KIB, Stage.OPEN, _read_records, _write_records),
    ),
    (
        "p",
        Row(
            m.Push,
            256 * KIB,
            Stage.OPEN,
            lambda f: m.Push(
                f.bytes("a", HASH_BYTES), blocks(f, "b"), f.optional_integer("h", 0, m.MAX_HOPS) or 0
            ),
            lambda x: {"a": x.author, "b": list(x.blocks)} | ({"h": x.hops} if x.hops else {}),
        ),
    ),
    (
        "grants",
        Row(
            m.Grants,
            256 * KIB,
            Stage.OPEN,
            lambda f: m.Grants(blocks(f)),
            lambda x: {"blocks": list(x.blocks)},
        ),
    ),
    (
        "own",
        Row(
            m.Own,
            256 * KIB,
            Stage.OPEN,
            lambda f: m.Own(blocks(f), flag(f, "more")),
            lambda x: {"blocks": list(x.blocks), "more": x.more},
        ),
    ),
    (
        "refused",
        Row(
            m.Refused,
            32 * KIB,
            Stage.OPEN,
            lambda f: m.Refused(
                links(f, "ids", m.MAX_FETCHED_RECORDS), f.text("reason", m.REASON_BYTES, least=0)
            ),
            lambda x: {"ids": list(map(CidLink, x.ids)), "reason": x.reason},
        ),
    ),
    (
        "have",
        Row(
            m.Have,
            32 * KIB,
            Stage.OPEN,
            lambda f: m.Have(any_links(f, "cids", m.MAX_IDS_PER_REQUEST)),
            lambda x: {"cids": list(map(CidLink, x.cids))},
        ),
    ),
    (
        "arrived",
        Row(
            m.Arrived,
            32 * KIB,
            Stage.OPEN,
            lambda f: m.Arrived(links(f, "ids", m.MAX_IDS_PER_REQUEST)),
            lambda x: {"ids": list(map(CidLink, x.ids))},
        ),
    ),
    (
        "holds",
        Row(
            m.Holds,
            KIB,
            Stage.OPEN,
            lambda f: m.Holds(f.bytes("held", 0, m.MAX_IDS_PER_REQUEST)),
            lambda x: {"held": x.held},
        ),
    ),
    (
        "get",
        Row(
            m.Get,
            32 * KIB,
            Stage.OPEN,
            lambda f: m.Get(any_links(f, "cids", m.MAX_IDS_PER_REQUEST)),
            lambda x: {"cids": list(map(CidLink, x.cids))},
        ),
    ),
    (
        "blocks",
        Row(m.Blocks, 256 * KIB, Stage.OPEN, _read_small_blocks, lambda x: {"blocks": list(x.blocks)}),
    ),
)
