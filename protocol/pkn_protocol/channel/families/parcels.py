"""Encoding of the messages by which parcels are left with a helper, and fetched from it."""

from __future__ import annotations

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.families.table import COUNT, KEY_BYTES, KIB, Row, Stage, Table, flag, key, listed
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.fields import Fields, checked_bytes, checked_integer, checked_list
from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.records.signing import SIGNATURE_BYTES

_MAX_RECEIPTS = 16


def _checked_name(value: Value | None) -> bytes:
    return checked_bytes(value, "name", m.PARCEL_NAME_BYTES, m.PARCEL_NAME_BYTES)


def _read_receipt(value: Value) -> tuple[DeviceId, bytes]:
    receipt = checked_bytes(value, "receipts", KEY_BYTES + SIGNATURE_BYTES, KEY_BYTES + SIGNATURE_BYTES)
    return DeviceId(receipt[:KEY_BYTES]), receipt[KEY_BYTES:]


def _read_left(value: Value) -> m.OwnParcel:
    name, size, label, receipts = checked_list(value, "left", 4, 4)
    return m.OwnParcel(
        _checked_name(name),
        checked_integer(size, "size", 1, m.PARCEL_BYTES),
        checked_bytes(label, "label", 1, m.LABEL_BYTES),
        tuple(map(_read_receipt, checked_list(receipts, "receipts", 0, _MAX_RECEIPTS))),
    )


def _write_left(parcel: m.OwnParcel) -> Value:
    receipts: list[Value] = [device + signature for device, signature in parcel.receipts]
    return [parcel.name, parcel.size, parcel.label, receipts]


def _read_waiting(value: Value) -> m.WaitingParcel:
    name, size, sender = checked_list(value, "waiting", 3, 3)
    return m.WaitingParcel(
        _checked_name(name),
        checked_integer(size, "size", 1, m.PARCEL_BYTES),
        AuthorId(checked_bytes(sender, "sender", KEY_BYTES, KEY_BYTES)),
    )


def _read_list(fields: Fields) -> m.ParcelList:
    return m.ParcelList(
        tuple(map(_read_left, listed(fields, "left", m.MAX_LISTED_PARCELS))),
        tuple(map(_read_waiting, listed(fields, "waiting", m.MAX_LISTED_PARCELS))),
        flag(fields, "serves"),
        flag(fields, "more"),
        tuple(map(_read_left, listed(fields, "unfinished", m.MAX_LISTED_PARCELS))),
    )


def _write_list(message: m.ParcelList) -> dict[str, Value]:
    return {
        "left": list(map(_write_left, message.left)),
        "waiting": [[parcel.name, parcel.size, parcel.sender] for parcel in message.waiting],
        "serves": message.serves,
        "more": message.more,
        **({"unfinished": list(map(_write_left, message.unfinished))} if message.unfinished else {}),
    }


def _read_leave(fields: Fields) -> m.Leave:
    return m.Leave(
        _checked_name(fields.take("name")),
        AuthorId(key(fields, "reader")),
        fields.integer("size", 1, m.PARCEL_BYTES),
        fields.bytes("label", 1, m.LABEL_BYTES),
        flag(fields, "resumable"),
    )


def _write_leave(message: m.Leave) -> dict[str, Value]:
    fields: dict[str, Value] = {"name": message.name, "reader": message.reader, "size": message.size}
    return fields | {"label": message.label} | ({"resumable": True} if message.resumable else {})


def _read_done(fields: Fields) -> m.Done:
    return m.Done(flag(fields, "ok"), fields.optional_integer("offset", 0, m.PARCEL_BYTES) or 0)


def _write_done(message: m.Done) -> dict[str, Value]:
    return {"ok": message.ok, "offset": message.offset} if message.offset else {"ok": message.ok}


def _read_collect(fields: Fields) -> m.Collect:
    sender = AuthorId(key(fields, "sender"))
    return m.Collect(sender, _checked_name(fields.take("name")), fields.integer("offset", 0, COUNT))


def _read_confirm(fields: Fields) -> m.Confirm:
    sender = AuthorId(key(fields, "sender"))
    return m.Confirm(sender, _checked_name(fields.take("name")), fields.bytes("sig", SIGNATURE_BYTES))


def _read_withdraw(fields: Fields) -> m.Withdraw:
    return m.Withdraw(tuple(map(_checked_name, listed(fields, "names", m.MAX_LISTED_PARCELS))))


def _read_data(fields: Fields) -> bytes:
    return fields.bytes("data", 0, m.PIECE_BYTES)


PARCELS: Table = (
    ("keeps", Row(m.Keeps, KIB, Stage.OPEN, lambda f: m.Keeps(), lambda x: {})),
    ("parcels", Row(m.ListParcels, KIB, Stage.OPEN, lambda f: m.ListParcels(), lambda x: {})),
    ("parcel_list", Row(m.ParcelList, 256 * KIB, Stage.OPEN, _read_list, _write_list)),
    ("leave", Row(m.Leave, 32 * KIB, Stage.OPEN, _read_leave, _write_leave)),
    (
        "piece",
        Row(m.Piece, 256 * KIB, Stage.OPEN, lambda f: m.Piece(_read_data(f)), lambda x: {"data": x.data}),
    ),
    (
        "collect",
        Row(
            m.Collect,
            KIB,
            Stage.OPEN,
            _read_collect,
            lambda x: {"sender": x.sender, "name": x.name, "offset": x.offset},
        ),
    ),
    (
        "confirm",
        Row(
            m.Confirm,
            KIB,
            Stage.OPEN,
            _read_confirm,
            lambda x: {"sender": x.sender, "name": x.name, "sig": x.signature},
        ),
    ),
    ("withdraw", Row(m.Withdraw, 32 * KIB, Stage.OPEN, _read_withdraw, lambda x: {"names": list(x.names)})),
    ("done", Row(m.Done, KIB, Stage.OPEN, _read_done, _write_done)),
)
