"""Encoding and decoding of peer messages, by the tables in `families` (SPEC, Channel)."""

from __future__ import annotations

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.errors import ChannelError, CloseCode
from pkn_protocol.channel.families.comparison import COMPARISON
from pkn_protocol.channel.families.gossip import GOSSIP
from pkn_protocol.channel.families.handshake import HANDSHAKE
from pkn_protocol.channel.families.invitations import INVITATIONS
from pkn_protocol.channel.families.live import LIVE
from pkn_protocol.channel.families.parcels import PARCELS
from pkn_protocol.channel.families.reach import REACH
from pkn_protocol.channel.families.records import RECORDS
from pkn_protocol.channel.families.search import SEARCH
from pkn_protocol.channel.families.table import COUNT, LARGEST_MESSAGE, Row, Stage
from pkn_protocol.channel.families.teams import TEAMS
from pkn_protocol.channel.families.wants import WANTS
from pkn_protocol.records.cbor import BadEncoding, decode, encode
from pkn_protocol.records.fields import BadField, Fields
from pkn_protocol.records.limits import KIND_BYTES

__all__ = ["LARGEST_MESSAGE", "Stage", "decode_message", "encode_message"]
_ALL_MESSAGE_SPECS = (
    *HANDSHAKE,
    *WANTS,
    *COMPARISON,
    *RECORDS,
    *GOSSIP,
    *SEARCH,
    *INVITATIONS,
    *TEAMS,
    *REACH,
    *LIVE,
    *PARCELS,
)
_MESSAGE_SPEC_BY_NAME: dict[str, Row] = dict(_ALL_MESSAGE_SPECS)
_MESSAGE_NAME_BY_CLASS: dict[type, str] = {row.kind: name for name, row in _ALL_MESSAGE_SPECS}


def encode_message(envelope: m.Envelope) -> bytes:
    """Encode a message as one frame."""
    name = _MESSAGE_NAME_BY_CLASS[type(envelope.message)]
    fields = _MESSAGE_SPEC_BY_NAME[name].write(envelope.message)
    fields["t"] = name
    if envelope.request is not None:
        fields["q"] = envelope.request
    if envelope.reply is not None:
        fields["r"] = envelope.reply
    return encode(fields)


def decode_message(frame: bytes, stage: Stage) -> m.Envelope:
    """Decode the message in a frame.

    A message of an unknown type is decoded as `Unsupported`. The caller answers such a message if it is a
    request, and ignores all others.

    Raises:
        ChannelError: too long, not canonical, a field is wrong, or the type is not allowed at this stage.
    """
    if len(frame) > LARGEST_MESSAGE:
        raise ChannelError(CloseCode.TOO_LARGE, f"a message of {len(frame)} bytes")
    try:
        fields = Fields(decode(frame, most_bytes=LARGEST_MESSAGE))
        name = fields.text("t", KIND_BYTES)
        request = fields.optional_integer("q", 1, COUNT)
        reply = fields.optional_integer("r", 1, COUNT)
        message_spec = _MESSAGE_SPEC_BY_NAME.get(name)
        if message_spec is None:
            if stage is Stage.HANDSHAKE:
                raise ChannelError(CloseCode.BAD_MESSAGE, f"{name} is not a message of the handshake")
            return m.Envelope(m.Unsupported(name), request, reply)
        if len(frame) > message_spec.most_bytes:
            raise ChannelError(CloseCode.TOO_LARGE, f"a {name} of {len(frame)} bytes")
        if stage not in message_spec.stage:
            raise ChannelError(CloseCode.BAD_MESSAGE, f"{name} is not allowed now")
        return m.Envelope(message_spec.read(fields), request, reply)
    except (BadEncoding, BadField) as error:
        raise ChannelError(CloseCode.BAD_MESSAGE, str(error)[: m.REASON_BYTES // 2]) from error
