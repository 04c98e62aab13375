"""Which connection to a device is the one: of two, one stays, the same on both sides.

Each side would choose by what it has seen, and the two have not seen the same. So the side with the smaller
device key decides alone, and the other obeys: a connection that is new to it waits until the first frame
shows whether it was chosen. Nothing is sent on it meanwhile, so nothing can be lost with it.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from enum import Enum, auto
from hashlib import sha256
from weakref import WeakValueDictionary

from pkn_protocol.channel.errors import CloseCode
from pkn_protocol.records.ids import DeviceId
from pknd.network.channel.connection import Connection, ConnectionEnd
from pknd.network.channel.limits import Limits

_DUPLICATE_END = ConnectionEnd(CloseCode.DUPLICATE, "connected already")


class DuplicateVerdict(Enum):
    """What becomes of a second connection to one device."""

    KEEP_OLD = auto()
    TAKE_NEW = auto()
    OTHER_SIDE_DECIDES = auto()


def resolve_duplicate(
    *,
    own_device: DeviceId,
    peer_device: DeviceId,
    old_outbound: bool,
    old_age_seconds: float,
    new_outbound: bool,
    limits: Limits,
    old_relayed: bool = False,
    new_relayed: bool = False,
) -> DuplicateVerdict:
    """Of two connections to one device: `old_age_seconds` is the age of the one that is in use."""
    if own_device > peer_device:
        return DuplicateVerdict.OTHER_SIDE_DECIDES
    if old_relayed and not new_relayed:
        return DuplicateVerdict.TAKE_NEW
    if new_relayed and not old_relayed and old_age_seconds < limits.handshake_seconds:
        # The pipe has lost the race against a direct connection.
        return DuplicateVerdict.KEEP_OLD
    if new_outbound:
        # We dialled because there was none: the one that there is came about meanwhile.
        return DuplicateVerdict.KEEP_OLD
    if old_outbound and old_age_seconds < limits.handshake_seconds:
        # Both dialled at once: theirs may have begun before they knew of ours.
        return DuplicateVerdict.KEEP_OLD
    # They dial because they have none: what we hold for one is dead, we only have not noticed.
    return DuplicateVerdict.TAKE_NEW


class ConnectionRegistry:
    """The connections in use: at most one a device."""

    def __init__(self, own_device: DeviceId, limits: Limits) -> None:
        self.connections: dict[DeviceId, Connection] = {}
        self._own_device = own_device
        self._limits = limits
        self._by_token_digest: dict[bytes, Connection] = {}
        self._locks: WeakValueDictionary[DeviceId, asyncio.Lock] = WeakValueDictionary()

    def __iter__(self) -> Iterator[Connection]:
        return iter(list(self.connections.values()))

    async def register(self, connection: Connection, *, now: float) -> Connection:
        """Enter an authenticated connection; the one that stays, which may be another.

        What does not stay is closed. Returns when the connection before is over, so that the two never work
        at the same time.
        """
        device = connection.peer.device
        lock = self._locks.setdefault(device, asyncio.Lock())
        async with lock:
            old = self.connections.get(device)
            if old is not None and not old.closed:
                verdict = resolve_duplicate(
                    own_device=self._own_device,
                    peer_device=device,
                    old_outbound=old.outbound,
                    old_age_seconds=now - old.connected_at,
                    new_outbound=connection.outbound,
                    limits=self._limits,
                    old_relayed=old.is_relayed,
                    new_relayed=connection.is_relayed,
                )
                if verdict is DuplicateVerdict.KEEP_OLD:
                    old.check_alive()
                    await connection.refuse(_DUPLICATE_END)
                    return old
                if (
                    verdict is DuplicateVerdict.OTHER_SIDE_DECIDES
                    and (end := await self._await_peer_decision(connection)) is not None
                ):
                    await connection.refuse(end)
                    return old
                await old.close(CloseCode.DUPLICATE, "connected anew")
            if old is not None:
                await old.wait_closed()
            self.connections[device] = connection
            self._by_token_digest[_token_digest(connection.own_token)] = connection
            return connection

    def unregister(self, connection: Connection) -> None:
        """A connection is over."""
        if self.connections.get(connection.peer.device) is connection:
            del self.connections[connection.peer.device]
        self._by_token_digest.pop(_token_digest(connection.own_token), None)

    def by_token(self, token: bytes) -> Connection | None:
        """The connection that a token belongs to, while it lives."""
        connection = self._by_token_digest.get(_token_digest(token))
        return None if connection is None or connection.closed else connection

    async def _await_peer_decision(self, connection: Connection) -> ConnectionEnd | None:
        """None when the other side chose the new connection; else how it ended."""
        try:
            async with asyncio.timeout(self._limits.duplicate_seconds):
                return await connection.await_first_frame()
        except TimeoutError:
            return ConnectionEnd(CloseCode.TOO_SLOW, "nothing was said")


def _token_digest(token: bytes) -> bytes:
    """Looked up by digest, so that the time it takes says nothing about the token."""
    return sha256(token).digest()
