"""An invitation as bytes: who invites, a one-time secret, an expiry and addresses (SPEC, Invitations)."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable, Iterable, Iterator
from enum import Enum, IntEnum, auto
from hashlib import blake2b, sha256

from pkn_protocol.aliases import add_aliases
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.values import value_class

VERSION = 1
SECRET_BYTES = 16
DEFAULT_PORT = 7867
"""Port that an address without one means."""
MAX_BYTES = 91
"""With the prefix these make 149 characters, and a QR code of 37 modules."""
MAX_ADDRESSES = 8
MAX_INTRODUCERS = 2
MINUTE_MS = 60_000
REMEMBERED_MS = 30 * 24 * 60 * MINUTE_MS
"""An inviter remembers for so long whom an expired invitation admitted: the answer may have been lost."""
_HASH_BYTES = 16
_EXPIRY_BYTES = 4
_PORT_BYTES = 2
_CHECK_BYTES = 2
_HEAD_BYTES = 2 + _HASH_BYTES + SECRET_BYTES + _EXPIRY_BYTES
MIN_BYTES = _HEAD_BYTES + _CHECK_BYTES
PIN_BYTES = 12
_IP, _NAME, _INTRODUCER, _PIN = 0, 1, 2, 3
"""Types of entries. Only the first pin of a link counts. An empty second one says that there is a mailbox."""
_MAX_ENTRY_BYTES = 63
_IP_BYTES = (4, 16)
_HOST_NAME = re.compile(r"[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*")


class Kind(IntEnum):
    """Purpose of an invitation."""

    PERSON = 0
    """Two people who will trust each other."""
    DEVICE = 1
    """A further machine of the same person."""
    CIRCLE = 2
    """A link: any number of people who join a named circle."""


class Flaw(Enum):
    """Reasons why a text is not a usable invitation."""

    NO_INVITATION = auto()
    INCOMPLETE = auto()
    TYPO = auto()
    TOO_NEW = auto()


class BadInvitation(ValueError):
    """Text or bytes that are not a usable invitation."""

    def __init__(self, flaw: Flaw) -> None:
        super().__init__(flaw.name.lower())
        self.flaw = flaw


@value_class
class Address:
    """Place where the inviter listens. `host` is an IP address or a host name."""

    host: str
    port: int


@value_class
class Invitation:
    """`key_hash` names the inviter's author key. `expires` is in ms since 1970, a whole minute."""

    kind: Kind
    key_hash: bytes
    secret: bytes
    expires: int
    addresses: tuple[Address, ...]
    introducers: tuple[Address, ...] = ()
    """Listeners of the inviter's friends, who pass the guest on."""
    pin: bytes = b""
    """The hash by which a link names its circle."""
    mailbox: bool = False
    """Whether the circle has a mailbox, at which the guest can knock."""

    def is_by(self, author: AuthorId) -> bool:
        """Tell whether an author made this invitation."""
        return self.key_hash == hash_key(author)


def hash_key(author: AuthorId) -> bytes:
    """Hash an author key as an invitation names it."""
    return blake2b(author, digest_size=_HASH_BYTES, person=b"pkn invited key1").digest()


def fitting_introducers(
    introducers: Iterable[Address], beside: Iterable[Address], pin: bytes = b"", *, mailbox: bool = False
) -> tuple[Address, ...]:
    """Choose the introducers that an invitation has room for beside some addresses."""
    taken = len(_entries(beside, (), pin, mailbox))
    return _fitting(introducers, _introducer_entry, taken)[:MAX_INTRODUCERS]


def fitting_addresses(
    addresses: Iterable[Address],
    introducers: Iterable[Address] = (),
    pin: bytes = b"",
    *,
    mailbox: bool = False,
) -> tuple[Address, ...]:
    """Choose the addresses that an invitation has room for, the first ones first."""
    return _fitting(addresses, _address_entry, len(_entries((), introducers, pin, mailbox)))[:MAX_ADDRESSES]


def _fitting(
    addresses: Iterable[Address], write: Callable[[Address], bytes | None], taken: int
) -> tuple[Address, ...]:
    chosen: list[Address] = []
    room = MAX_BYTES - MIN_BYTES - taken
    for address in addresses:
        entry = write(address)
        if entry is not None and len(entry) <= room and address not in chosen:
            chosen.append(address)
            room -= len(entry)
    return tuple(chosen)


def encode_invitation(invitation: Invitation) -> bytes:
    """Write an invitation whose addresses are known to fit."""
    entries = _entries(invitation.addresses, invitation.introducers, invitation.pin, invitation.mailbox)
    length = MIN_BYTES + len(entries)
    if length > MAX_BYTES:
        raise ValueError("too many addresses")
    minutes = invitation.expires // MINUTE_MS
    body = b"".join(
        (
            bytes((VERSION << 4 | invitation.kind, length)),
            invitation.key_hash,
            invitation.secret,
            minutes.to_bytes(_EXPIRY_BYTES, "big"),
            entries,
        )
    )
    return body + _checksum(body)


def decode_invitation(data: bytes) -> Invitation:
    """Read an invitation from its bytes, of which there are as many as the second one says.

    Raises:
        BadInvitation: with the flaw.
    """
    body, check = data[:-_CHECK_BYTES], data[-_CHECK_BYTES:]
    if _checksum(body) != check:
        raise BadInvitation(Flaw.TYPO)
    version, kind = data[0] >> 4, data[0] & 15
    if version != VERSION or kind not in tuple(Kind):
        raise BadInvitation(Flaw.TOO_NEW)
    secret_at = 2 + _HASH_BYTES
    expiry_at = secret_at + SECRET_BYTES
    entries = list(_read_entries(body[_HEAD_BYTES:]))
    inner = [entry for kind, content in entries if kind == _INTRODUCER for entry in _read_entries(content)]
    pins = [content for entry, content in entries if entry == _PIN and kind == Kind.CIRCLE]
    pin = pins[0] if pins else b""
    if kind == Kind.CIRCLE and len(pin) != PIN_BYTES:
        raise BadInvitation(Flaw.TOO_NEW)
    return Invitation(
        Kind(kind),
        data[2:secret_at],
        data[secret_at:expiry_at],
        int.from_bytes(data[expiry_at:_HEAD_BYTES], "big") * MINUTE_MS,
        tuple(_addresses(entries))[:MAX_ADDRESSES],
        tuple(_addresses(inner))[:MAX_INTRODUCERS],
        pin,
        pins[1:2] == [b""],
    )


def _checksum(body: bytes) -> bytes:
    return sha256(body).digest()[:_CHECK_BYTES]


def _entries(
    addresses: Iterable[Address], introducers: Iterable[Address], pin: bytes, mailbox: bool
) -> bytes:
    first = _entry(_PIN, pin) if pin else None
    second = _entry(_PIN, b"") if mailbox else None
    return b"".join(
        filter(None, (first, second, *map(_address_entry, addresses), *map(_introducer_entry, introducers)))
    )


def _introducer_entry(address: Address) -> bytes | None:
    inner = _address_entry(address)
    return None if inner is None else _entry(_INTRODUCER, inner)


def _address_entry(address: Address) -> bytes | None:
    """Write an address with its type and length; None if the format has no room for it."""
    port = address.port.to_bytes(_PORT_BYTES, "big")
    try:
        packed = ipaddress.ip_address(address.host).packed
        kind, content = _IP, packed + (b"" if address.port == DEFAULT_PORT else port)
    except ValueError:
        kind, content = _NAME, port + address.host.lower().encode("ascii", "ignore")
        if not _HOST_NAME.fullmatch(address.host.lower()):
            return None
    return _entry(kind, content)


def _entry(kind: int, content: bytes) -> bytes | None:
    return None if len(content) > _MAX_ENTRY_BYTES else bytes((kind << 6 | len(content),)) + content


def _read_entries(entries: bytes) -> Iterator[tuple[int, bytes]]:
    at = 0
    while at < len(entries):
        kind, length = entries[at] >> 6, entries[at] & _MAX_ENTRY_BYTES
        content = entries[at + 1 : at + 1 + length]
        at += 1 + length
        if len(content) != length:
            raise BadInvitation(Flaw.TYPO)
        yield kind, content


def _addresses(entries: Iterable[tuple[int, bytes]]) -> Iterator[Address]:
    for kind, content in entries:
        address = _ip_address(content) if kind == _IP else _named_address(content) if kind == _NAME else None
        if address is not None:
            yield address


def _ip_address(content: bytes) -> Address | None:
    if len(content) in _IP_BYTES:
        packed, port = content, DEFAULT_PORT
    elif len(content) - _PORT_BYTES in _IP_BYTES:
        packed, port = content[:-_PORT_BYTES], int.from_bytes(content[-_PORT_BYTES:], "big")
    else:
        return None
    address = ipaddress.ip_address(packed)
    if port == 0 or address.is_multicast or address.is_unspecified:
        return None
    return Address(str(address), port)


def _named_address(content: bytes) -> Address | None:
    port = int.from_bytes(content[:_PORT_BYTES], "big")
    name = content[_PORT_BYTES:].decode("ascii", "replace")
    return Address(name, port) if port and _HOST_NAME.fullmatch(name) else None


add_aliases(globals())
