"""Watch for sleep and for new addresses of this machine."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from contextlib import ExitStack, suppress
from socket import socket

from pkn_protocol.control.status import LogLevel
from pknd.base import log
from pknd.base.wakeup import Wakeup

POLL_SECONDS = 5.0
"""A change is acted upon within 15 s: at the next poll, with time to spare for the announcement."""
_SETTLE_SECONDS = 0.3
"""Routes and further addresses follow a new address."""
SLEPT_SECONDS = 10.0
"""Drift of the two clocks between two polls that means sleep, or a clock that was set."""

ADDRESSES = "addresses"
SLEPT = "slept"


class NetworkState:
    """Clocks and addresses at the last look. Clocks are in seconds."""

    def __init__(self, addresses: Iterable[str], *, wall: float, monotonic: float) -> None:
        self._addresses = frozenset(addresses)
        self._wall = wall
        self._monotonic = monotonic

    def look(
        self, addresses: Iterable[str], *, wall: float, monotonic: float, expected_seconds: float
    ) -> str | None:
        """Say what has changed since the last look, which should be `expected_seconds` ago; None: nothing."""
        seen = frozenset(addresses)
        # Linux and macOS stop the monotonic clock during sleep. On other systems this look is late.
        asleep = (wall - self._wall) - (monotonic - self._monotonic)
        late = monotonic - self._monotonic - expected_seconds
        others = seen != self._addresses
        self._addresses, self._wall, self._monotonic = seen, wall, monotonic
        if others:
            return ADDRESSES
        return SLEPT if abs(asleep) > SLEPT_SECONDS or late > SLEPT_SECONDS else None


class NetworkWatch:
    """Regular look at clocks and addresses. `changed` is awaited with the reason of each change."""

    def __init__(
        self,
        *,
        wall: Callable[[], float],
        monotonic: Callable[[], float],
        addresses: Callable[[], list[str]],
        changed: Callable[[str], Awaitable[None]],
        poll_seconds: float = POLL_SECONDS,
        events: Callable[[], socket | None] = lambda: None,
    ) -> None:
        self._wall = wall
        self._monotonic = monotonic
        self._list = addresses
        self._changed = changed
        self._poll_seconds = poll_seconds
        self._last: list[str] = []
        self._events = events
        self._wake = Wakeup()

    async def run(self) -> None:
        """Look at each poll, and when the system reports a change, as long as the daemon runs."""
        loop = asyncio.get_running_loop()
        with ExitStack() as stack:
            if events := self._events():
                loop.add_reader(stack.enter_context(events), self._take_event, events)
                stack.callback(loop.remove_reader, events)
            await self._watch(must_poll=events is None)

    def _take_event(self, events: socket) -> None:
        with suppress(OSError):  # An overflow means a change too.
            events.recv(1)
        self._wake.set()

    async def _watch(self, *, must_poll: bool) -> None:
        changes = NetworkState(await self._addresses(), wall=self._wall(), monotonic=self._monotonic())
        while True:
            if is_reported := await self._wake.wait(self._poll_seconds):
                await asyncio.sleep(_SETTLE_SECONDS)
            addresses = await self._addresses() if is_reported or must_poll else self._last
            reason = changes.look(
                addresses,
                wall=self._wall(),
                monotonic=self._monotonic(),
                expected_seconds=self._poll_seconds,
            )
            if reason is not None:
                await self._changed(reason)

    async def _addresses(self) -> list[str]:
        try:
            self._last = await asyncio.to_thread(self._list)
        except OSError as error:
            # As on a network that is being set up: the next look will tell.
            log.event("network.addresses_unknown", LogLevel.DEBUG, error=str(error))
            asyncio.get_running_loop().call_later(self._poll_seconds, self._wake.set)
        return self._last
