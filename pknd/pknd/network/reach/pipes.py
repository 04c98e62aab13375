"""Pipes: two connections joined by this machine, within limits on their number and their bytes."""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import field

from pkn_protocol.channel.messages import ReachState
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.values import dataclass, value_class
from pknd.network.channel.budgets import Bucket
from pknd.network.channel.limits import KIB, MIB
from pknd.network.reach.requests import Declined
from pknd.storage.config.file import ConfigFile
from pknd.storage.config.settings import Config
from pknd.storage.environment import Environment

GUEST_PIPES = 4
"""For one guest or invitation: the channel, and blocks."""
IDLE_SECONDS = 120.0
"""A channel has a ping every 30 seconds."""
_CLOSING_SECONDS = 2.0
_PIECE_BYTES = 128 * KIB
_DAY_MS = 24 * 3_600_000


@value_class
class PipeLimits:
    """Pipes for one person and in all; bytes a second for one person, and bytes a day in all."""

    each: int
    in_all: int
    rate: int
    daily: int


def limits_of(config: Config) -> PipeLimits:
    usual = (
        PipeLimits(32, 128, 8 * MIB, 20_480 * MIB) if config.helper else PipeLimits(8, 16, MIB, 1024 * MIB)
    )
    daily = usual.daily if config.relay_per_day is None else config.relay_per_day
    return PipeLimits(usual.each, usual.in_all, config.relay_per_second or usual.rate, daily)


@dataclass(eq=False, slots=True)
class Pipe:
    """`payer` is the trusted person whose limits count; `guest` names a guest of theirs who asked."""

    payer: AuthorId
    guest: bytes | None
    is_allowed: Callable[[], bool]
    task: asyncio.Task[object] | None = field(default_factory=asyncio.current_task)


class Pipes:
    """Open pipes, and the bytes that they have passed on today (UTC)."""

    def __init__(self, env: Environment, config: ConfigFile) -> None:
        self._env = env
        self._config = config
        self._limits = limits_of(config.config)
        self._open: set[Pipe] = set()
        self._paces: dict[AuthorId, Bucket] = {}
        self._day = 0
        self._bytes: Counter[AuthorId] = Counter()

    def __len__(self) -> int:
        return len(self._open)

    def bytes_today(self) -> int:
        if (day := self._env.now() // _DAY_MS) != self._day:
            self._day, self._bytes = day, Counter()
        return self._bytes.total()

    def review(self) -> None:
        """Apply changed settings, and end the pipes that are no longer allowed."""
        if (limits := limits_of(self._config.config)) != self._limits:
            self._limits, self._paces = limits, {}
        for pipe in self._open:
            if pipe.task is not None and not pipe.is_allowed():
                pipe.task.cancel()

    @contextlib.contextmanager
    def place(self, pipe: Pipe) -> Iterator[None]:
        """Hold a place for a pipe; raises Declined."""
        self._check_bytes(pipe.payer)
        theirs = [other.guest for other in self._open if other.payer == pipe.payer]
        if (
            len(self._open) >= self._limits.in_all
            or len(theirs) >= self._limits.each
            or (pipe.guest is not None and theirs.count(pipe.guest) >= GUEST_PIPES)
        ):
            raise Declined(ReachState.BUSY)
        self._open.add(pipe)
        try:
            yield
        finally:
            self._open.remove(pipe)

    async def join(self, pipe: Pipe, one: socket.socket, other: socket.socket) -> None:
        """Pass bytes both ways until a side ends, or the day's limit is reached."""
        async with asyncio.timeout(IDLE_SECONDS) as idle, asyncio.TaskGroup() as group:
            ways = ((one, other), (other, one))
            copies = [group.create_task(self._copy(pipe.payer, *way, idle)) for way in ways]
            await asyncio.wait(copies, return_when=asyncio.FIRST_COMPLETED)
            await asyncio.wait(copies, timeout=_CLOSING_SECONDS)
            for copy in copies:
                copy.cancel()

    async def _copy(
        self, payer: AuthorId, source: socket.socket, sink: socket.socket, idle: asyncio.Timeout
    ) -> None:
        loop = asyncio.get_running_loop()
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            # Small pieces at a low rate, so that a download does not hold up the same person's pings.
            while piece := await loop.sock_recv(source, min(_PIECE_BYTES, self._limits.rate // 8)):
                if not idle.expired():
                    idle.reschedule(loop.time() + IDLE_SECONDS)
                pause = self._charge(payer, len(piece))
                await loop.sock_sendall(sink, piece)
                # Also without a pause: sockets that are always ready would let no other task run.
                await asyncio.sleep(pause)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_WR)

    def _charge(self, payer: AuthorId, size: int) -> float:
        self._check_bytes(payer)
        self._bytes[payer] += size
        now, rate = self._env.monotonic(), self._limits.rate
        if payer not in self._paces:
            self._paces[payer] = Bucket(rate, rate, now)
        return self._paces[payer].charge(size, now)

    def charge(self, payer: AuthorId, size: int) -> bool:
        """Count a content that is fetched for a person, if it fits into the day's limit."""
        daily = self._limits.daily
        fits = self.bytes_today() + size <= daily and 2 * (self._bytes[payer] + size) <= daily
        self._bytes[payer] += size if fits else 0
        return fits

    def _check_bytes(self, payer: AuthorId) -> None:
        # One person gets half, so that something is left for the others.
        if self.bytes_today() >= self._limits.daily or 2 * self._bytes[payer] >= self._limits.daily:
            raise Declined(ReachState.EXHAUSTED)
