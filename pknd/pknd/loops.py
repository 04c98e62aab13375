"""Background work of the daemon: loops that restart after an error, and writes that nobody waits for."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable

from pkn_protocol.control.people import Announcement
from pkn_protocol.control.status import LogLevel
from pkn_protocol.values import value_class
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.network.channel.network import Network
from pknd.network.invitations.joining import Joining
from pknd.network.peers.dialer import Dialer
from pknd.network.peers.known_devices import NeighbourCandidates
from pknd.network.peers.mdns import LocalDiscovery, interface_addresses
from pknd.network.peers.network_watch import NetworkWatch
from pknd.network.port_mapping.mapper import PortMapper
from pknd.network.reach.service import Reach
from pknd.network.retention import Retention
from pknd.social.people.recovery import Recovery
from pknd.social.people.service import People
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment

PAUSE_SECONDS = 5.0
"""Pause before a failed loop starts again: a full disk stays full for a while."""
MAINTENANCE_SECONDS = 300.0


async def kept_up(name: str, loop: Callable[[], Awaitable[None]], *, pause: float = PAUSE_SECONDS) -> None:
    """Run a loop until it returns, and restart it when it fails.

    An error of one part must not end the others. What is stored is not at risk, and a later turn does the
    work.
    """
    while True:
        try:
            await loop()
            return
        except DomainError as error:
            # Expected errors, such as a full disk, say what to do.
            log.event("daemon.loop_failed", LogLevel.WARNING, loop=name, error=str(error), hint=error.hint)
        except Exception as error:
            log.failure("daemon.loop_failed", error, loop=name)
        await asyncio.sleep(pause)


class LateWrites:
    """Short writes that nobody waits for. The store finishes them before it closes."""

    def __init__(self) -> None:
        self._tasks: set[asyncio.Task[None]] = set()

    def begin(self, work: Awaitable[None]) -> None:
        task = asyncio.ensure_future(self._quietly(work))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _quietly(self, work: Awaitable[None]) -> None:
        try:
            await work
        except RuntimeError:
            log.event("daemon.late_write")
        except Exception as error:
            log.failure("daemon.write_failed", error)


@value_class
class LocalNetwork:
    """Loops that follow the local network: announce this device, and notice sleep and other addresses."""

    config: ConfigFile
    network: Network
    discovery: LocalDiscovery
    dialer: Dialer
    joining: Joining
    port_mapper: PortMapper
    reach: Reach

    async def announce(self) -> None:
        """Announce this device by mDNS, and look for others."""
        await self.discovery.start(self.config.config.listen.host, self.network.port)

    async def watch(self) -> None:
        """Reconnect after the machine slept, or has other addresses."""
        watch = NetworkWatch(
            wall=time.time,
            monotonic=time.monotonic,
            addresses=interface_addresses,
            changed=self._changed,
        )
        await watch.run()

    async def _changed(self, reason: str) -> None:
        log.event("network.changed", reason=reason)
        # Connections may have died without a word. A peer that does not answer is dialled again.
        self.network.check_all()
        self.port_mapper.look_again()
        if self.config.config.mdns and self.discovery.announcement is not Announcement.OFF:
            await self.discovery.restart(self.config.config.listen.host, self.network.port)
        self.dialer.retry_all()
        self.joining.retry_all()
        await self.reach.network_changed()


@value_class
class Upkeep:
    """Work that is due every few minutes."""

    env: Environment
    people: People
    recovery: Recovery
    retention: Retention
    dialer: Dialer
    candidates: NeighbourCandidates

    async def run(self) -> None:
        while True:
            await asyncio.sleep(MAINTENANCE_SECONDS)
            await self.once()

    async def once(self) -> None:
        await self.candidates.learn()
        self.dialer.people_changed(self.people.view.neighbours)
        await self.recovery.end_when_due()
        await self.retention.maintain()
        await self.env.store.maintain(now=self.env.now())
