"""Encoding of the messages with which a guest joins by an invitation, or a member leaves a circle."""

from __future__ import annotations

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.families.table import KIB, Row, Stage, Table
from pkn_protocol.invitations.proof import PROOF_BYTES
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.fields import Fields
from pkn_protocol.records.limits import AUDIENCE_BYTES, NAME_BYTES

_MAX_DATA_BYTES = 200 * KIB


def _read_join_state(fields: Fields) -> m.JoinState:
    value = fields.integer("state", 0, 255)
    return m.JoinState(value) if value in tuple(m.JoinState) else m.JoinState.NOT_NOW


def _write_name_and_data(message: m.Join | m.Joined) -> dict[str, Value]:
    fields: dict[str, Value] = {"name": message.name, "data": message.data}
    return {name: value for name, value in fields.items() if value}


INVITATIONS: Table = (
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
