"""Encoding of the messages with which two peers compare their records (SPEC, Reconciliation)."""

from __future__ import annotations

from collections.abc import Mapping

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.families.table import (
    COUNT,
    HASH_BYTES,
    KIB,
    LARGEST_MESSAGE,
    Row,
    Stage,
    Table,
    flag,
    listed,
    scope,
)
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.fields import BadField, Fields, checked_bytes, checked_integer, checked_list
from pkn_protocol.records.limits import TIME_MOST

_MAX_PERIOD_NUMBER = 2**32
_MAX_GROUP_NUMBER = 2**20
_ELEMENT_BYTES_BY_FORM: Mapping[m.Form, int] = {
    m.Form.CODE: 17,
    m.Form.SHORT: 8,
    m.Form.WHOLE: 32,
    m.Form.PRINT: 16,
}


def _read_set_encoding(value: Value | None) -> m.Form:
    return m.Form(checked_integer(value, "form", 0, max(m.Form)))


def _read_encoded_set(form: m.Form, value: Value | None) -> bytes:
    """Read an encoded set of rows or ids, and check that its length fits the unit size of its `form`."""
    data = checked_bytes(value, "data", 0, m.MAX_DATA_BYTES)
    if len(data) % _ELEMENT_BYTES_BY_FORM[form]:
        raise BadField(f"data: {len(data)} bytes are no multiple of {_ELEMENT_BYTES_BY_FORM[form]}")
    return data


def _read_author_hash(value: Value) -> bytes:
    return checked_bytes(value, "author", HASH_BYTES, HASH_BYTES)


def _read_comparison_number(fields: Fields) -> int:
    return fields.integer("n", 1, COUNT)


def _read_period(value: Value) -> int:
    return checked_integer(value, "period", 0, _MAX_PERIOD_NUMBER)


def _read_rows(fields: Fields) -> m.Rows:
    form = _read_set_encoding(fields.take("form"))
    return m.Rows(
        _read_comparison_number(fields),
        fields.integer("total", 0, COUNT),
        form,
        _read_encoded_set(form, fields.take("data")),
        flag(fields, "more"),
    )


def _read_group(value: Value) -> m.Group:
    parts = checked_list(value, "groups", 6, 6)
    form = _read_set_encoding(parts[4])
    return m.Group(
        scope(parts[0]),
        _read_author_hash(parts[1]),
        tuple(map(_read_period, checked_list(parts[2], "periods", 1, m.MAX_PERIODS))),
        checked_integer(parts[3], "total", 0, COUNT),
        form,
        _read_encoded_set(form, parts[5]),
    )


def _read_ids_request(value: Value) -> m.IdsAsk:
    group, form, count = checked_list(value, "asks", 3, 3)
    return m.IdsAsk(
        checked_integer(group, "group", 0, _MAX_GROUP_NUMBER),
        _read_set_encoding(form),
        checked_integer(count, "count", 0, COUNT),
    )


def _read_part(value: Value) -> m.Part:
    group, form_number, data = checked_list(value, "parts", 3, 3)
    form = _read_set_encoding(form_number)
    return m.Part(checked_integer(group, "group", 0, _MAX_GROUP_NUMBER), form, _read_encoded_set(form, data))


def _read_row_ids(value: Value) -> m.RowIds:
    parts = checked_list(value, "rows", 5, 5)
    form = _read_set_encoding(parts[3])
    return m.RowIds(
        scope(parts[0]),
        _read_author_hash(parts[1]),
        _read_period(parts[2]),
        form,
        _read_encoded_set(form, parts[4]),
    )


def _omit_empty(fields: dict[str, Value]) -> dict[str, Value]:
    """Leave out empty lists and false flags, which may be absent on the wire."""
    return {name: value for name, value in fields.items() if value is not False and value != []}


def _write_parts(parts: tuple[m.Part, ...]) -> Value:
    return [[part.group, int(part.form), part.data] for part in parts]


COMPARISON: Table = (
    (
        "c",
        Row(
            m.Compare,
            KIB,
            Stage.OPEN,
            lambda f: m.Compare(
                _read_comparison_number(f),
                f.integer("a", 0, TIME_MOST),
                f.integer("m", 0, COUNT),
                f.integer("y", 0, COUNT),
                f.bytes("o", m.ROOT_BYTES),
            ),
            lambda x: {"n": x.number, "a": x.at, "m": x.mine, "y": x.yours, "o": x.root},
        ),
    ),
    (
        "s",
        Row(
            m.Same,
            KIB,
            Stage.OPEN,
            lambda f: m.Same(_read_comparison_number(f)),
            lambda x: {"n": x.number},
        ),
    ),
    (
        "stale",
        Row(
            m.Stale, KIB, Stage.OPEN, lambda f: m.Stale(_read_comparison_number(f)), lambda x: {"n": x.number}
        ),
    ),
    (
        "rows",
        Row(
            m.Rows,
            LARGEST_MESSAGE,
            Stage.OPEN,
            _read_rows,
            lambda x: _omit_empty(
                {
                    "n": x.number,
                    "total": x.total,
                    "form": int(x.form),
                    "data": x.data,
                    "more": x.more,
                }
            ),
        ),
    ),
    (
        "more_rows",
        Row(
            m.MoreRows,
            KIB,
            Stage.OPEN,
            lambda f: m.MoreRows(_read_comparison_number(f), f.integer("count", 0, COUNT)),
            lambda x: {"n": x.number, "count": x.count},
        ),
    ),
    (
        "groups",
        Row(
            m.Groups,
            LARGEST_MESSAGE,
            Stage.OPEN,
            lambda f: m.Groups(
                _read_comparison_number(f),
                f.bytes("rows", 0, m.MAX_DATA_BYTES),
                tuple(map(_read_group, listed(f, "groups", m.MAX_PARTS))),
                flag(f, "more"),
            ),
            lambda x: _omit_empty(
                {
                    "n": x.number,
                    "rows": x.rows,
                    "groups": [
                        [g.scope, g.author, list(g.periods), g.total, int(g.form), g.data] for g in x.groups
                    ],
                    "more": x.more,
                }
            ),
        ),
    ),
    (
        "more_ids",
        Row(
            m.MoreIds,
            LARGEST_MESSAGE,
            Stage.OPEN,
            lambda f: m.MoreIds(
                _read_comparison_number(f),
                tuple(map(_read_ids_request, listed(f, "asks", m.MAX_PARTS))),
                flag(f, "more"),
            ),
            lambda x: _omit_empty(
                {
                    "n": x.number,
                    "asks": [[ask.group, int(ask.form), ask.count] for ask in x.asks],
                    "more": x.more,
                }
            ),
        ),
    ),
    (
        "parts",
        Row(
            m.Parts,
            LARGEST_MESSAGE,
            Stage.OPEN,
            lambda f: m.Parts(
                _read_comparison_number(f),
                tuple(map(_read_part, listed(f, "parts", m.MAX_PARTS))),
                flag(f, "more"),
            ),
            lambda x: _omit_empty({"n": x.number, "parts": _write_parts(x.parts), "more": x.more}),
        ),
    ),
    (
        "lacks",
        Row(
            m.Lacks,
            LARGEST_MESSAGE,
            Stage.OPEN,
            lambda f: m.Lacks(
                _read_comparison_number(f),
                tuple(map(_read_part, listed(f, "groups", m.MAX_PARTS))),
                tuple(map(_read_row_ids, listed(f, "rows", m.MAX_PARTS))),
                flag(f, "more"),
            ),
            lambda x: _omit_empty(
                {
                    "n": x.number,
                    "groups": _write_parts(x.groups),
                    "rows": [[r.scope, r.author, r.period, int(r.form), r.data] for r in x.rows],
                    "more": x.more,
                }
            ),
        ),
    ),
)
