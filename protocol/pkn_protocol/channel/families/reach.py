"""Messages by which friends introduce friends, and arrange further connections."""

from __future__ import annotations

from ipaddress import ip_address

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.families.table import HASH_BYTES, KEY_BYTES, KIB, Row, Stage, Table, flag, listed
from pkn_protocol.reach.hashes import HANDLE_BYTES, TICKET_BYTES
from pkn_protocol.records.cbor import Value
from pkn_protocol.records.fields import BadField, Fields, checked_bytes
from pkn_protocol.records.ids import AuthorId, DeviceId

_HOST_BYTES = 253
"""The longest name in DNS."""


def _given(**fields: Value | None) -> dict[str, Value]:
    return {name: value for name, value in fields.items() if value}


def _sized(f: Fields, name: str, size: int, most: int) -> tuple[bytes, ...]:
    return tuple(checked_bytes(part, name, size, size) for part in listed(f, name, most))


def _host(value: Value) -> str:
    packed = checked_bytes(value, "address", 4, 16)
    if len(packed) not in (4, 16):
        raise BadField("address: 4 or 16 bytes are expected")
    return str(ip_address(packed))


def _endpoint(packed: bytes) -> m.Endpoint:
    return _host(packed[:-2]), int.from_bytes(packed[-2:], "big")


def _write_endpoint(endpoint: m.Endpoint) -> bytes:
    return ip_address(endpoint[0]).packed + endpoint[1].to_bytes(2, "big")


def _listeners(f: Fields) -> tuple[m.Endpoint, ...]:
    parts = (checked_bytes(part, "listeners", 6, 18) for part in listed(f, "listeners", m.MAX_LISTENERS))
    return tuple(map(_endpoint, parts))


def _write_listeners(listeners: tuple[m.Endpoint, ...]) -> list[Value]:
    return [_write_endpoint(one) for one in listeners]


def _offer(f: Fields) -> m.Offer:
    port = f.optional_integer("port", 0, 65_535) or 0
    return m.Offer(port, tuple(map(_host, listed(f, "hosts", 2))), _listeners(f))


def _write_offer(offer: m.Offer) -> dict[str, Value]:
    hosts: list[Value] = [ip_address(host).packed for host in offer.hosts]
    return _given(port=offer.port, hosts=hosts, listeners=_write_listeners(offer.listeners))


def _contact(keys: bytes) -> m.Contact:
    return m.Contact(DeviceId(keys[:KEY_BYTES]), AuthorId(keys[KEY_BYTES:]))


def _write_contact(contact: m.Contact | None) -> bytes:
    return b"" if contact is None else contact.device + contact.author


def _caller(f: Fields) -> m.Contact | None:
    keys = f.optional_bytes("caller", 2 * KEY_BYTES, 2 * KEY_BYTES)
    return None if keys is None else _contact(keys)


def _seek(f: Fields) -> m.Seek:
    return m.Seek(
        _sized(f, "people", HASH_BYTES, m.MAX_LOOKUP_HASHES),
        _sized(f, "guests", HASH_BYTES, m.MAX_GUESTS),
        _sized(f, "handles", HANDLE_BYTES, m.MAX_GUESTS),
        flag(f, "listed"),
    )


def _write_seek(x: m.Seek) -> dict[str, Value]:
    return _given(people=list(x.people), guests=list(x.guests), handles=list(x.handles), listed=x.listed)


def _colleague(value: Value) -> tuple[m.Contact, m.Endpoint]:
    packed = checked_bytes(value, "colleagues", 2 * KEY_BYTES + 6, 2 * KEY_BYTES + 18)
    return _contact(packed[: 2 * KEY_BYTES]), _endpoint(packed[2 * KEY_BYTES :])


def _present(f: Fields) -> m.Present:
    seen, host = f.take("seen"), f.optional_text("host", _HOST_BYTES)
    return m.Present(
        tuple(map(_contact, _sized(f, "contacts", 2 * KEY_BYTES, m.MAX_PRESENT_CONTACTS))),
        None if seen is None else _host(seen),
        _listeners(f),
        flag(f, "trusts"),
        flag(f, "helper"),
        tuple(map(_colleague, listed(f, "colleagues", m.MAX_COLLEAGUES))),
        None if host is None else (host, f.integer("port", 1, 65_535)),
    )


def _write_present(x: m.Present) -> dict[str, Value]:
    return _given(
        contacts=[_write_contact(contact) for contact in x.contacts],
        seen=None if x.seen is None else ip_address(x.seen).packed,
        listeners=_write_listeners(x.listeners),
        trusts=x.trusts,
        helper=x.helper,
        colleagues=[_write_contact(contact) + _write_endpoint(at) for contact, at in x.colleagues],
        host=x.public[0] if x.public else None,
        port=x.public[1] if x.public else None,
    )


def _introduce(f: Fields) -> m.Introduce:
    return m.Introduce(DeviceId(f.bytes("device", KEY_BYTES)), _offer(f))


def _write_introduce(x: m.Introduce) -> dict[str, Value]:
    return {"device": x.device, **_write_offer(x.offer)}


def _meet(f: Fields) -> m.Meet:
    return m.Meet(_offer(f), _caller(f), f.optional_integer("wait", 0, m.MAX_WAIT_MS) or 0)


def _write_meet(x: m.Meet) -> dict[str, Value]:
    return _write_offer(x.offer) | _given(caller=_write_contact(x.caller), wait=x.wait_ms)


def _relay(f: Fields) -> m.Relay:
    device = f.optional_bytes("device", KEY_BYTES, KEY_BYTES)
    proof = f.optional_bytes("proof", HANDLE_BYTES, HANDLE_BYTES)
    if (device is None) == (proof is None):
        raise BadField("either device or proof is expected")
    return m.Relay(None if device is None else DeviceId(device), proof)


def _come(f: Fields) -> m.Come:
    handle = f.optional_bytes("handle", HANDLE_BYTES, HANDLE_BYTES)
    return m.Come(f.bytes("ticket", TICKET_BYTES), _caller(f), handle)


def _write_come(x: m.Come) -> dict[str, Value]:
    return _given(ticket=x.ticket, caller=_write_contact(x.caller), handle=x.handle)


def _arranged(f: Fields) -> m.Arranged:
    number = f.integer("state", 0, 255)
    state = m.ReachState(number) if number in tuple(m.ReachState) else m.ReachState.BUSY
    return m.Arranged(state, _offer(f), f.optional_bytes("ticket", TICKET_BYTES, TICKET_BYTES))


def _write_arranged(x: m.Arranged) -> dict[str, Value]:
    return {"state": int(x.state), **_write_offer(x.offer), **_given(ticket=x.ticket)}


REACH: Table = (
    ("seek", Row(m.Seek, 16 * KIB, Stage.OPEN, _seek, _write_seek)),
    ("present", Row(m.Present, 8 * KIB, Stage.OPEN, _present, _write_present)),
    ("introduce", Row(m.Introduce, KIB, Stage.OPEN, _introduce, _write_introduce)),
    ("meet", Row(m.Meet, KIB, Stage.OPEN, _meet, _write_meet)),
    ("relay", Row(m.Relay, KIB, Stage.OPEN, _relay, lambda x: _given(device=x.device, proof=x.proof))),
    ("come", Row(m.Come, KIB, Stage.OPEN, _come, _write_come)),
    ("arranged", Row(m.Arranged, KIB, Stage.OPEN, _arranged, _write_arranged)),
)
