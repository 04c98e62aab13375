"""Addresses, last contact and violations of known devices."""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Callable

from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.values import value_class

MAX_ADDRESSES = 8
"""Addresses at which a peer was met, the latest first. Others are told the first of them."""
MAX_PEERS = 10_000
SavedBook = dict[str, tuple[str, int | None]]
"""The origin and the last success of each address."""


@value_class
class PeerRow:
    device: DeviceId
    author: AuthorId | None
    addresses: tuple[str, ...]
    book: SavedBook
    found: str
    last_seen: int | None
    rtt_ms: float | None
    version: str | None
    bytes_in: int
    bytes_out: int
    violations: int
    refused_until: int
    public_address: str | None


_COLUMNS = (
    "device, author, addresses, found, last_seen, rtt_ms, version, bytes_in, bytes_out, violations,"
    " refused_until, public_address, address_book"
)


def peers(db: sqlite3.Connection) -> list[PeerRow]:
    rows = db.execute(f"SELECT {_COLUMNS} FROM peer ORDER BY last_seen DESC LIMIT {MAX_PEERS}")  # noqa: S608
    return [_row(row) for row in rows]


def get_peer(db: sqlite3.Connection, device: DeviceId) -> PeerRow | None:
    row = db.execute(f"SELECT {_COLUMNS} FROM peer WHERE device = ?", (device,)).fetchone()  # noqa: S608
    return None if row is None else _row(row)


def met(
    db: sqlite3.Connection,
    device: DeviceId,
    author: AuthorId,
    *,
    address: str | None,
    found: str,
    version: str,
    now: int,
) -> None:
    """Note an authenticated connection, with the device's dialable `address` if known."""
    known = get_peer(db, device)
    addresses = list(known.addresses) if known is not None else []
    if address is not None:
        addresses = [address, *(a for a in addresses if a != address)][:MAX_ADDRESSES]
    db.execute(
        "INSERT INTO peer (device, author, addresses, found, last_seen, version)"
        " VALUES (?1, ?2, ?3, ?4, ?5, ?6)"
        " ON CONFLICT (device) DO UPDATE SET author = ?2, addresses = ?3, last_seen = ?5, version = ?6,"
        # Keep the first means of discovery, unless it is the uninformative 'inbound'.
        " found = CASE found WHEN 'inbound' THEN ?4 ELSE found END",
        (device, author, json.dumps(addresses), found, now, version),
    )
    if known is None:
        _forget_strangers(db)


def heard(
    db: sqlite3.Connection, device: DeviceId, author: AuthorId, time: int, version: str | None = None
) -> None:
    """Note a sign of life that came without a connection, as through a mailbox."""
    db.execute(
        "INSERT INTO peer (device, author, found, last_seen, version) VALUES (?1, ?2, 'inbound', ?3, ?4)"
        " ON CONFLICT (device) DO UPDATE SET last_seen = ?3, version = coalesce(?4, version)"
        " WHERE coalesce(last_seen, 0) < ?3 OR (last_seen = ?3 AND coalesce(version, '') != ?4)",
        (device, author, time, version),
    )


def last_heard(db: sqlite3.Connection) -> dict[AuthorId, int]:
    """Map people to the last sign of life from any of their devices."""
    return dict(db.execute("SELECT author, max(last_seen) FROM peer WHERE last_seen GROUP BY author"))


def add_address(db: sqlite3.Connection, device: DeviceId, author: AuthorId, address: str, found: str) -> None:
    """Add an untried address after those that worked."""
    known = get_peer(db, device)
    addresses = () if known is None else known.addresses
    if address not in addresses:
        db.execute(
            "INSERT INTO peer (device, author, addresses, found) VALUES (?1, ?2, ?3, ?4)"
            " ON CONFLICT (device) DO UPDATE SET addresses = ?3",
            (device, author, json.dumps([*addresses[: MAX_ADDRESSES - 1], address]), str(found)),
        )


def save_book(db: sqlite3.Connection, device: DeviceId, book: SavedBook) -> None:
    db.execute("UPDATE peer SET address_book = ? WHERE device = ?", (json.dumps(book), device))


def save_public_address(
    db: sqlite3.Connection, device: DeviceId, address: str | None, book: SavedBook
) -> None:
    db.execute("UPDATE peer SET public_address = ? WHERE device = ?", (address, device))
    save_book(db, device, book)


def left(
    db: sqlite3.Connection, device: DeviceId, *, now: int, rtt_ms: float | None, bytes_in: int, bytes_out: int
) -> None:
    """Note a closed connection, and add its bytes to the totals."""
    db.execute(
        "UPDATE peer SET last_seen = ?, rtt_ms = coalesce(?, rtt_ms), bytes_in = bytes_in + ?,"
        " bytes_out = bytes_out + ? WHERE device = ?",
        (now, rtt_ms, bytes_in, bytes_out, device),
    )


def violated(
    db: sqlite3.Connection,
    device: DeviceId,
    author: AuthorId,
    *,
    now: int,
    refusal_ms: Callable[[int], int],
    forgiven_after_ms: int,
) -> int:
    """Note a protocol violation, and return when the peer's ban ends (ms since 1970).

    `refusal_ms` maps the number of faults to a duration. The count resets after `forgiven_after_ms`.
    """
    known = get_peer(db, device)
    lately = known is not None and now - known.refused_until < forgiven_after_ms
    faults = 1 + (known.violations if known is not None and lately else 0)
    until = now + refusal_ms(faults)
    db.execute(
        "INSERT INTO peer (device, author, found, last_seen, violations, refused_until)"
        " VALUES (?1, ?2, 'inbound', ?3, ?4, ?5)"
        " ON CONFLICT (device) DO UPDATE SET violations = ?4, refused_until = ?5",
        (device, author, now, faults, until),
    )
    if known is None:
        _forget_strangers(db)
    return until


def refused_devices(db: sqlite3.Connection, *, now: int) -> dict[DeviceId, int]:
    """Map the devices banned at `now` to the end of their ban."""
    rows = db.execute("SELECT device, refused_until FROM peer WHERE refused_until > ?", (now,))
    return {DeviceId(device): until for device, until in rows}


def _forget_strangers(db: sqlite3.Connection) -> None:
    # Keys are free to make, so evict the least recently seen strangers.
    surplus = db.execute("SELECT count(*) FROM peer").fetchone()[0] - MAX_PEERS
    if surplus > 0:
        db.execute(
            "DELETE FROM peer WHERE device IN (SELECT device FROM peer"
            " WHERE author IS NULL OR author NOT IN (SELECT author FROM person)"
            " ORDER BY last_seen LIMIT ?)",
            (surplus,),
        )


def _row(row: tuple[object, ...]) -> PeerRow:
    device, author, addresses, *rest, book = row
    return PeerRow(device, author, tuple(json.loads(str(addresses))), json.loads(str(book)), *rest)  # type: ignore[arg-type]
