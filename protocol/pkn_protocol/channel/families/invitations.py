"""Encoding of the messages with which a guest joins, a member leaves, or a server makes an invitation."""

from __future__ import annotations

from dataclasses import asdict

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.families.table import KEY_BYTES, KIB, Row, Stage, Table, flag, listed, texts
from pkn_protocol.invitations.proof import PROOF_BYTES
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.fields import Fields
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.limits import AUDIENCE_BYTES, NAME_BYTES, TIME_MOST

_MAX_DATA_BYTES = 200 * KIB
_MAX_HOSTED = 256
_MAX_TEXT_BYTES = 160
_MAX_MINUTES = 2**20


def _read_join_state(fields: Fields) -> m.JoinState:
    value = fields.integer("state", 0, 255)
    return m.JoinState(value) if value in tuple(m.JoinState) else m.JoinState.NOT_NOW


def _write_name_and_data(message: m.Join | m.Joined) -> dict[str, Value]:
    return _without_empty(name=message.name, data=message.data)


def _without_empty(**fields: Value) -> dict[str, Value]:
    return {name: value for name, value in fields.items() if value}


def _read_host(fields: Fields) -> m.Host:
    return m.Host(
        texts(fields.take("kept") or [], "kept", _MAX_HOSTED, _MAX_TEXT_BYTES),
        fields.optional_integer("minutes", 1, _MAX_MINUTES) or 0,
        fields.optional_text("petname", NAME_BYTES) or "",
        fields.optional_text("circle", AUDIENCE_BYTES) or "",
        flag(fields, "reader"),
        fields.optional_text("address", NAME_BYTES) or "",
    )


def _write_host(message: m.Host) -> dict[str, Value]:
    return _without_empty(**asdict(message) | {"kept": list(message.kept)})


def _read_hosted_invitation(value: Value) -> m.HostedInvitation:
    fields = Fields(value)
    guest = fields.optional_bytes("guest", KEY_BYTES, KEY_BYTES)
    return m.HostedInvitation(
        fields.text("text", _MAX_TEXT_BYTES),
        None if guest is None else AuthorId(guest),
        fields.optional_text("name", NAME_BYTES) or "",
        fields.optional_integer("time", 1, TIME_MOST) or 0,
    )


def _read_hosted(fields: Fields) -> m.Hosted:
    invitations = map(_read_hosted_invitation, listed(fields, "invitations", _MAX_HOSTED))
    return m.Hosted(tuple(invitations), flag(fields, "helper"))


def _write_hosted(message: m.Hosted) -> dict[str, Value]:
    invitations: list[Value] = [_without_empty(**asdict(entry)) for entry in message.invitations]
    return _without_empty(invitations=invitations, helper=message.helper)


INVITATIONS: Table = (
    ("host", Row(m.Host, 64 * KIB, Stage.OPEN, _read_host, _write_host)),
    ("hosted", Row(m.Hosted, 256 * KIB, Stage.OPEN, _read_hosted, _write_hosted)),
    (
        "join",
        Row(
            m.Join,
            256 * KIB,
            Stage.OPEN,
            lambda f: m.Join(
                f.bytes("proof", PROOF_BYTES),
                f.optional_text("name", NAME_BYTES) or "",
                f.optional_bytes("data", 1, _MAX_DATA_BYTES) or b"",
            ),
            lambda x: {"proof": x.proof, **_write_name_and_data(x)},
        ),
    ),
    (
        "seat",
        Row(
            m.Seat,
            KIB,
            Stage.OPEN,
            lambda f: m.Seat(f.text("circle", AUDIENCE_BYTES), bool(f.integer("back", 0, 1))),
            lambda x: {"circle": x.circle, "back": int(x.back)},
        ),
    ),
    (
        "joined",
        Row(
            m.Joined,
            256 * KIB,
            Stage.OPEN,
            lambda f: m.Joined(
                _read_join_state(f),
                f.optional_text("name", NAME_BYTES) or "",
                f.optional_bytes("data", 1, _MAX_DATA_BYTES) or b"",
            ),
            lambda x: {"state": int(x.state), **_write_name_and_data(x)},
        ),
    ),
)
