"""One-time secrets (tickets) for incoming connections that a task expects (SPEC, Reach).

The task issues a ticket, and a peer sends it as the first bytes of a new connection. The listener then hands
that connection to the task.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections.abc import Callable, Iterator
from hashlib import sha256

from pkn_protocol.reach.hashes import TICKET_BYTES, TICKET_PREFIX


class Tickets:
    """Tickets that have been issued. Each admits one connection within `lifetime_seconds`."""

    def __init__(self, random_bytes: Callable[[int], bytes], lifetime_seconds: float) -> None:
        self.lifetime_seconds = lifetime_seconds
        self._random_bytes = random_bytes
        self._arrivals: dict[bytes, asyncio.Future[socket.socket]] = {}

    @contextlib.contextmanager
    def issue(self) -> Iterator[tuple[bytes, asyncio.Future[socket.socket]]]:
        """Yield a new ticket, and a future for the socket of the connection that presents the ticket.

        The future fails with TimeoutError if the ticket expires. When the `with` block ends, the ticket
        becomes invalid and the socket, if one has arrived, is closed.
        """
        loop = asyncio.get_running_loop()
        ticket = self._random_bytes(TICKET_BYTES)
        # Looked up by digest, so that the time it takes says nothing about the ticket.
        key = sha256(TICKET_PREFIX + ticket).digest()
        arrival = self._arrivals[key] = loop.create_future()

        def expire() -> None:
            if not arrival.done():
                arrival.set_exception(TimeoutError("the ticket was not used in time"))

        timer = loop.call_later(self.lifetime_seconds, expire)
        try:
            yield ticket, arrival
        finally:
            timer.cancel()
            del self._arrivals[key]
            arrival.cancel()
            if not arrival.cancelled() and arrival.exception() is None:
                arrival.result().close()

    def redeem(self, ticket: bytes, connection: socket.socket) -> bool:
        """Hand a copy of the connection to the issuer of its ticket. Return whether the ticket was valid."""
        arrival = self._arrivals.get(sha256(ticket).digest())
        if arrival is None or arrival.done():
            return False
        arrival.set_result(connection.dup())
        return True


async def read_ticket(connection: socket.socket) -> bytes | None:
    """Read the ticket that a connection begins with. Without one, return None and leave all bytes unread."""
    loop = asyncio.get_running_loop()
    readable = asyncio.Event()
    loop.add_reader(connection, readable.set)
    try:
        await readable.wait()
    finally:
        loop.remove_reader(connection)
    if connection.recv(1, socket.MSG_PEEK) != TICKET_PREFIX[:1]:
        return None
    # The bytes are taken as they come: half a ticket that stayed in the socket would keep the loop busy.
    ticket = b""
    length = len(TICKET_PREFIX) + TICKET_BYTES
    while len(ticket) < length and (part := await loop.sock_recv(connection, length - len(ticket))):
        ticket += part
    return ticket
