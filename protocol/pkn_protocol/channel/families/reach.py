"""Encoding of the messages for NAT traversal, with which friends introduce peers and relay connections."""

from __future__ import annotations

from ipaddress import ip_address

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.families.table import HASH_BYTES, KEY_BYTES, KIB, Row, Stage, Table, flag, listed
from pkn_protocol.reach.hashes import HANDLE_BYTES, TICKET_BYTES
from pkn_protocol.reach.onions import ONION_KEY_BYTES
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.fields import BadField, Fields, checked_bytes
from pkn_protocol.records.ids import AuthorId, DeviceId

_MAX_HOST_NAME_BYTES = 253
"""The greatest length of a DNS name."""


def _omit_empty(**fields: Value | None) -> dict[str, Value]:
    return {name: value for name, value in fields.items() if value}


def _read_fixed_size_list(fields: Fields, name: str, size: int, limit: int) -> tuple[bytes, ...]:
    return tuple(checked_bytes(part, name, size, size) for part in listed(fields, name, limit))


def _read_host(value: Value) -> str:
    packed = checked_bytes(value, "address", 4, 16)
    if len(packed) not in (4, 16):
        raise BadField("address: 4 or 16 bytes are expected")
    return str(ip_address(packed))


def _read_endpoint(packed: bytes) -> m.Endpoint:
    return _read_host(packed[:-2]), int.from_bytes(packed[-2:], "big")


def _write_endpoint(endpoint: m.Endpoint) -> bytes:
    return ip_address(endpoint[0]).packed + endpoint[1].to_bytes(2, "big")


def _read_listening_endpoints(fields: Fields) -> tuple[m.Endpoint, ...]:
    parts = (checked_bytes(part, "listeners", 6, 18) for part in listed(fields, "listeners", m.MAX_LISTENERS))
    return tuple(map(_read_endpoint, parts))


def _write_listening_endpoints(listeners: tuple[m.Endpoint, ...]) -> list[Value]:
    return [_write_endpoint(endpoint) for endpoint in listeners]


def _read_address_offer(fields: Fields) -> m.Offer:
    port = fields.optional_integer("port", 0, 65_535) or 0
    return m.Offer(
        port, tuple(map(_read_host, listed(fields, "hosts", 2))), _read_listening_endpoints(fields)
    )


def _write_address_offer(offer: m.Offer) -> dict[str, Value]:
    hosts: list[Value] = [ip_address(host).packed for host in offer.hosts]
    return _omit_empty(port=offer.port, hosts=hosts, listeners=_write_listening_endpoints(offer.listeners))


def _read_contact(keys: bytes) -> m.Contact:
    return m.Contact(DeviceId(keys[:KEY_BYTES]), AuthorId(keys[KEY_BYTES:]))


def _write_contact(contact: m.Contact | None) -> bytes:
    return b"" if contact is None else contact.device + contact.author


def _read_caller(fields: Fields) -> m.Contact | None:
    keys = fields.optional_bytes("caller", 2 * KEY_BYTES, 2 * KEY_BYTES)
    return None if keys is None else _read_contact(keys)


def _read_seek_message(fields: Fields) -> m.Seek:
    return m.Seek(
        _read_fixed_size_list(fields, "people", HASH_BYTES, m.MAX_LOOKUP_HASHES),
        _read_fixed_size_list(fields, "guests", HASH_BYTES, m.MAX_GUESTS),
        _read_fixed_size_list(fields, "handles", HANDLE_BYTES, m.MAX_GUESTS),
        flag(fields, "listed"),
    )


def _write_seek_message(message: m.Seek) -> dict[str, Value]:
    return _omit_empty(
        people=list(message.people),
        guests=list(message.guests),
        handles=list(message.handles),
        listed=message.listed,
    )


def _read_colleague(value: Value) -> tuple[m.Contact, m.Endpoint]:
    packed = checked_bytes(value, "colleagues", 2 * KEY_BYTES + 6, 2 * KEY_BYTES + 18)
    return _read_contact(packed[: 2 * KEY_BYTES]), _read_endpoint(packed[2 * KEY_BYTES :])


def _read_onions(fields: Fields) -> tuple[tuple[m.Contact, bytes], ...]:
    entries = _read_fixed_size_list(fields, "onions", 2 * KEY_BYTES + ONION_KEY_BYTES, m.MAX_ONIONS)
    return tuple((_read_contact(entry[: 2 * KEY_BYTES]), entry[2 * KEY_BYTES :]) for entry in entries)


def _read_present_message(fields: Fields) -> m.Present:
    packed_seen_host = fields.take("seen")
    host = fields.optional_text("host", _MAX_HOST_NAME_BYTES)
    return m.Present(
        tuple(
            map(
                _read_contact,
                _read_fixed_size_list(fields, "contacts", 2 * KEY_BYTES, m.MAX_PRESENT_CONTACTS),
            )
        ),
        None if packed_seen_host is None else _read_host(packed_seen_host),
        _read_listening_endpoints(fields),
        flag(fields, "trusts"),
        flag(fields, "helper"),
        tuple(map(_read_colleague, listed(fields, "colleagues", m.MAX_COLLEAGUES))),
        None if host is None else (host, fields.integer("port", 1, 65_535)),
        _read_onions(fields),
    )


def _write_present_message(message: m.Present) -> dict[str, Value]:
    return _omit_empty(
        contacts=[_write_contact(contact) for contact in message.contacts],
        seen=None if message.seen is None else ip_address(message.seen).packed,
        listeners=_write_listening_endpoints(message.listeners),
        trusts=message.trusts,
        helper=message.helper,
        colleagues=[
            _write_contact(contact) + _write_endpoint(endpoint) for contact, endpoint in message.colleagues
        ],
        host=message.public[0] if message.public else None,
        port=message.public[1] if message.public else None,
        onions=[_write_contact(contact) + key for contact, key in message.onions],
    )


def _read_introduce_message(fields: Fields) -> m.Introduce:
    return m.Introduce(DeviceId(fields.bytes("device", KEY_BYTES)), _read_address_offer(fields))


def _write_introduce_message(message: m.Introduce) -> dict[str, Value]:
    return {"device": message.device, **_write_address_offer(message.offer)}


def _read_meet_message(fields: Fields) -> m.Meet:
    return m.Meet(
        _read_address_offer(fields),
        _read_caller(fields),
        fields.optional_integer("wait", 0, m.MAX_WAIT_MS) or 0,
    )


def _write_meet_message(message: m.Meet) -> dict[str, Value]:
    return _write_address_offer(message.offer) | _omit_empty(
        caller=_write_contact(message.caller), wait=message.wait_ms
    )


def _read_relay_message(fields: Fields) -> m.Relay:
    device = fields.optional_bytes("device", KEY_BYTES, KEY_BYTES)
    proof = fields.optional_bytes("proof", HANDLE_BYTES, HANDLE_BYTES)
    if (device is None) == (proof is None):
        raise BadField("either device or proof is expected")
    return m.Relay(None if device is None else DeviceId(device), proof)


def _read_come_message(fields: Fields) -> m.Come:
    handle = fields.optional_bytes("handle", HANDLE_BYTES, HANDLE_BYTES)
    return m.Come(fields.bytes("ticket", TICKET_BYTES), _read_caller(fields), handle)


def _write_come_message(message: m.Come) -> dict[str, Value]:
    return _omit_empty(ticket=message.ticket, caller=_write_contact(message.caller), handle=message.handle)


def _read_arranged_message(fields: Fields) -> m.Arranged:
    number = fields.integer("state", 0, 255)
    state = m.ReachState(number) if number in tuple(m.ReachState) else m.ReachState.BUSY
    return m.Arranged(
        state, _read_address_offer(fields), fields.optional_bytes("ticket", TICKET_BYTES, TICKET_BYTES)
    )


def _write_arranged_message(message: m.Arranged) -> dict[str, Value]:
    return {
        "state": int(message.state),
        **_write_address_offer(message.offer),
        **_omit_empty(ticket=message.ticket),
    }


REACH: Table = (
    ("seek", Row(m.Seek, 16 * KIB, Stage.OPEN, _read_seek_message, _write_seek_message)),
    ("present", Row(m.Present, 8 * KIB, Stage.OPEN, _read_present_message, _write_present_message)),
    ("introduce", Row(m.Introduce, KIB, Stage.OPEN, _read_introduce_message, _write_introduce_message)),
    ("meet", Row(m.Meet, KIB, Stage.OPEN, _read_meet_message, _write_meet_message)),
    (
        "relay",
        Row(
            m.Relay,
            KIB,
            Stage.OPEN,
            _read_relay_message,
            lambda message: _omit_empty(device=message.device, proof=message.proof),
        ),
    ),
    ("come", Row(m.Come, KIB, Stage.OPEN, _read_come_message, _write_come_message)),
    ("arranged", Row(m.Arranged, KIB, Stage.OPEN, _read_arranged_message, _write_arranged_message)),
)
