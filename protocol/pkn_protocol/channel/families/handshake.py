"""Encoding of the handshake's messages, and of the messages about the connection itself."""

from __future__ import annotations

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.families.table import COUNT, KIB, Row, Stage, Table, flag, key
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.fields import Fields, checked_bytes
from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.records.limits import KIND_BYTES, RECORD_BYTES

_SIGNATURE_BYTES = 64
_NONCE_BYTES = 32


def _read_device_record(fields: Fields) -> bytes:
    """Read the encoded `device` record. Return empty bytes if the message has none."""
    value = fields.take("record")
    return b"" if value is None else checked_bytes(value, "record", 1, RECORD_BYTES)


def _read_close(fields: Fields) -> m.Close:
    return m.Close(
        fields.integer("code", 0, 9999),
        fields.text("reason", m.REASON_BYTES, least=0),
        fields.optional_bytes("removal", 1, m.REMOVAL_BYTES),
    )


def _write_close(close: m.Close) -> dict[str, Value]:
    reason = close.reason.encode()[: m.REASON_BYTES].decode(errors="ignore")
    fields: dict[str, Value] = {"code": int(close.code), "reason": reason}
    if close.removal is not None:
        fields["removal"] = close.removal
    return fields


HANDSHAKE: Table = (
    (
        "hello",
        Row(
            m.Hello,
            KIB,
            Stage.HANDSHAKE,
            lambda f: m.Hello(
                f.integer("least", 1, 2**16),
                f.integer("greatest", 1, 2**16),
                DeviceId(key(f, "device")),
                AuthorId(key(f, "author")),
                f.bytes("nonce", _NONCE_BYTES),
                f.text("agent", 64),
                key(f, "cert"),
                f.integer("port", 0, 65_535),
            ),
            lambda x: {
                "least": x.least_version,
                "greatest": x.greatest_version,
                "device": x.device,
                "author": x.author,
                "nonce": x.nonce,
                "agent": x.agent,
                "cert": x.certificate,
                "port": x.port,
            },
        ),
    ),
    (
        "proof",
        Row(
            m.Proof,
            RECORD_BYTES + KIB,
            Stage.HANDSHAKE,
            lambda f: m.Proof(
                f.bytes("sig", _SIGNATURE_BYTES),
                f.bytes("record", 1, RECORD_BYTES),
                f.bytes("token", 32),
                flag(f, "knows"),
            ),
            lambda x: (
                {"sig": x.signature, "record": x.device_record, "token": x.token}
                | ({"knows": True} if x.knows else {})
            ),
        ),
    ),
    (
        "welcome",
        Row(
            m.Welcome,
            RECORD_BYTES + KIB,
            Stage.HANDSHAKE,
            lambda f: m.Welcome(
                f.bytes("sig", _SIGNATURE_BYTES), _read_device_record(f), f.bytes("token", 32)
            ),
            lambda x: (
                {"sig": x.signature, "token": x.token}
                | ({"record": x.device_record} if x.device_record else {})
            ),
        ),
    ),
    ("close", Row(m.Close, KIB, Stage.HANDSHAKE | Stage.OPEN, _read_close, _write_close)),
    ("ping", Row(m.Ping, KIB, Stage.OPEN, lambda f: m.Ping(), lambda x: {})),
    ("pong", Row(m.Pong, KIB, Stage.OPEN, lambda f: m.Pong(), lambda x: {})),
    (
        "cancel",
        Row(
            m.Cancel,
            KIB,
            Stage.OPEN,
            lambda f: m.Cancel(f.integer("request", 1, COUNT)),
            lambda x: {"request": x.request},
        ),
    ),
    (
        "unsupported",
        Row(
            m.Unsupported,
            KIB,
            Stage.OPEN,
            lambda f: m.Unsupported(f.text("type", KIND_BYTES)),
            lambda x: {"type": x.type},
        ),
    ),
)
