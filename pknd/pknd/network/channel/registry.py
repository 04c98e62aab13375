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

_DUPLICATE = ConnectionEnd(CloseCode.DUPLICATE, "connected already")


class Verdict(Enum):
    """What becomes of a second connection to one device."""

    KEEP_OLD = auto()
    TAKE_NEW = auto()
    OTHER_SIDE_DECIDES = auto()


def judge(
    *,
    mine: DeviceId,
    theirs: DeviceId,
    old_outbound: bool,
    old_seconds: float,
    new_outbound: bool,
    limits: Limits,
    old_relayed: bool = False,
    new_relayed: bool = False,
) -> Verdict:
    """Of two connections to one device: `old_seconds` is the age of the one that is in use."""
    if mine > theirs:
        return Verdict.OTHER_SIDE_DECIDES
    if old_relayed and not new_relayed:
        return Verdict.TAKE_NEW
    if new_relayed and not old_relayed and old_seconds < limits.handshake_seconds:
        # The pipe has lost the race against a direct connection.
        return Verdict.KEEP_OLD
    if new_outbound:
        # We dialled because there was none: the one that there is came about meanwhile.
        return Verdict.KEEP_OLD
    if old_outbound and old_seconds < limits.handshake_seconds:
        # Both dialled at once: theirs may have begun before they knew of ours.
        return Verdict.KEEP_OLD
    # They dial because they have none: what we hold for one is dead, we only have not noticed.
    return Verdict.TAKE_NEW


class Registry:
    """The connections in use: at most one a device."""

    def __init__(self, me: DeviceId, limits: Limits) -> None:
        self.connections: dict[DeviceId, Connection] = {}
        self._me = me
        self._limits = limits
        self._tokens: dict[bytes, Connection] = {}
        self._locks: WeakValueDictionary[DeviceId, asyncio.Lock] = WeakValueDictionary()

    def __iter__(self) -> Iterator[Connection]:
        return iter(list(self.connections.values()))

    async def enter(self, connection: Connection, *, now: float) -> Connection:
        """Enter an authenticated connection; the one that stays, which may be another.

        What does not stay is closed. Returns when the connection before is over, so that the two never work
        at the same time.
        """
        device = connection.peer.device
        lock = self._locks.setdefault(device, asyncio.Lock())
        async with lock:
            old = self.connections.get(device)
            if old is not None and not old.closed:
                verdict = judge(
                    mine=self._me,
                    theirs=device,
                    old_outbound=old.outbound,
                    old_seconds=now - old.since,
                    new_outbound=connection.outbound,
                    limits=self._limits,
                    old_relayed=old.is_relayed,
                    new_relayed=connection.is_relayed,
                )
                if verdict is Verdict.KEEP_OLD:
                    old.check()
                    await connection.refuse(_DUPLICATE)
                    return old
                if (
                    verdict is Verdict.OTHER_SIDE_DECIDES
                    and (end := await self._decided(connection)) is not None
                ):
                    await connection.refuse(end)
                    return old
                await old.close(CloseCode.DUPLICATE, "connected anew")
            if old is not None:
                await old.wait_over()
            self.connections[device] = connection
            self._tokens[_digest(connection.own_token)] = connection
            return connection

    def leave(self, connection: Connection) -> None:
        """A connection is over."""
        if self.connections.get(connection.peer.device) is connection:
            del self.connections[connection.peer.device]
        self._tokens.pop(_digest(connection.own_token), None)

    def by_token(self, token: bytes) -> Connection | None:
        """The connection that a token belongs to, while it lives."""
        connection = self._tokens.get(_digest(token))
        return None if connection is None or connection.closed else connection

    async def _decided(self, connection: Connection) -> ConnectionEnd | None:
        """None when the other side chose the new connection; else how it ended."""
        try:
            async with asyncio.timeout(self._limits.settle_seconds):
                return await connection.hold()
        except TimeoutError:
            return ConnectionEnd(CloseCode.TOO_SLOW, "nothing was said")


def _digest(token: bytes) -> bytes:
    """Looked up by digest, so that the time it takes says nothing about the token."""
    return sha256(token).digest()
