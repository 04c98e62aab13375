"""Dialer of peers: those found by mDNS, those met before, and addresses given by the user."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from functools import partial
from typing import Protocol

from cachetools import FIFOCache

from pkn_protocol.control.status import LogLevel
from pkn_protocol.gossip.neighbourhood import NeighbourCandidate, Neighbourhood, ViewLimits
from pkn_protocol.records.ids import AuthorId, DeviceId
from pknd.base import log
from pknd.base.wakeup import Wakeup
from pknd.network.channel.connection import Connection
from pknd.network.channel.dial import Turn
from pknd.network.peers.address_book import Address, AddressBook, AddressEntry
from pknd.network.peers.dial_outcome import DialFailure, DialOutcome
from pknd.network.peers.dial_plan import Dial, DialPlan, Key, Target
from pknd.network.peers.dial_race import race_dials
from pknd.network.peers.mdns import MAX_INSTANCES, FoundInstance, blinded_id

_MIN_WAIT_SECONDS = 0.02
_MAX_WAIT_SECONDS = 60.0
_OUTDATED_SECONDS = 1.0
"""A dial that news has outdated may last so long, since it may be about to succeed."""
GUEST_SECONDS = 20.0
"""A stranger or newcomer who is one too many stays so long, since they may have an invitation."""


class DialerNetwork(Protocol):
    """Part of `Network` that the dialer needs."""

    def is_connected(self, device: DeviceId) -> bool: ...

    def check(self, device: DeviceId) -> None: ...

    async def dial(self, host: str, port: int, *, expected: DeviceId | None, turn: Turn) -> Connection:
        """Connect to a device; raises ChannelError, OSError, TimeoutError."""
        ...

    async def drop(self, device: DeviceId, reason: str) -> None:
        """Close a connection that is one too many."""


class Dialer:
    """Dialer that keeps a good set of neighbours connected.

    `clock` gives seconds, `random` a number in 0 to 1, `known` the devices that were met before. `describe`
    gives the facts about a device that count for the choice. `found_by` has the way in which each dialled
    device was found. Targets that it `shuns` are not dialled. `wall` gives ms since 1970. `misfiled` is told
    of a device, an unproven address of it, and the other device that has answered there.
    """

    def __init__(
        self,
        me: DeviceId,
        connections: DialerNetwork,
        *,
        clock: Callable[[], float],
        random: Callable[[], float],
        known: Callable[[], list[DeviceId]],
        describe: Callable[[DeviceId], NeighbourCandidate[Key]] = NeighbourCandidate,
        limits: ViewLimits | None = None,
        shuns: Callable[[Key], bool] = lambda key: False,
        wall: Callable[[], int] = int,
        misfiled: Callable[[DeviceId, Address, DeviceId], object] = lambda device, address, other: None,
    ) -> None:
        self._misfiled = misfiled
        self._shuns = shuns
        self.found_by: dict[DeviceId, str] = {}
        self._me = me
        self._wall = wall
        self._running: dict[Key, tuple[asyncio.Timeout, float]] = {}
        """The timer of each dial, and its earliest end by the event loop's clock."""
        self._connections = connections
        self._clock = clock
        self._known = known
        self._describe = describe
        self._plan = DialPlan(me, random=random)
        self._neighbours: Neighbourhood[Key] = Neighbourhood(chance=random, limits=limits)
        self._too_many: dict[DeviceId, None] = {}
        self._arriving: set[DeviceId] = set()
        """Dialled devices that `met` has not heard of yet. They take a place already."""
        self._crowded: set[DeviceId] = set()
        self._guests: dict[DeviceId, float] = {}
        self._blinded: FIFOCache[str, bytes] = FIFOCache(MAX_INSTANCES)
        self._owners: FIFOCache[tuple[str, bytes], tuple[DeviceId | None, object]] = FIFOCache(MAX_INSTANCES)
        """The device of each announcement, and the state of `known` when it was sought."""
        self._awaited: list[Collection[DeviceId]] = []
        self._turn = asyncio.Event()
        self._wake = Wakeup()

    def seen(self, found: FoundInstance) -> None:
        """Note an announcement by mDNS, also a repeated one."""
        if blinded_id(self._me, _name(found.instance)) == found.blinded:
            return
        is_new = found.instance not in self._blinded
        self._blinded[found.instance] = found.blinded
        addresses = tuple((address, found.port) for address in found.addresses)
        device = self._recognise(found.instance, found.blinded)
        target = self._plan.targets.get(device or found.instance)
        if device and target and target.instance not in (None, found.instance):
            # It has slept or moved, and may be unable to dial this side.
            self._connections.check(device)
        changed = self._plan.instance(found.instance, device, addresses, self._clock())
        if is_new or changed:
            # A peer that dialled us has known addresses, but its announcement may be new.
            log.event("peer.found", LogLevel.DEBUG, instance=_name(found.instance), known=device is not None)
        if changed:
            self._cut_short(device or found.instance)
        if self._is_missed(device or found.instance) or changed:
            self._wake.set()

    def gone(self, instance: str) -> None:
        """Forget an instance that has left."""
        log.event("peer.gone", LogLevel.DEBUG, instance=_name(instance))
        self._blinded.pop(instance, None)
        self._plan.gone(instance)

    def origin(self, device: DeviceId) -> str | None:
        """Say how a device was found in this run; None if it was neither dialled nor announced."""
        if device in self.found_by:
            return self.found_by[device]
        announced = any(blinded_id(device, _name(name)) == seen for name, seen in self._blinded.items())
        return "mdns" if announced else None

    def remember(self, device: DeviceId, addresses: Iterable[Address], found: str) -> None:
        """Add addresses of a device, which all have one origin."""
        self.add(device, [AddressEntry(address, found) for address in addresses], found)

    def add(self, device: DeviceId, entries: Collection[AddressEntry], found: str) -> None:
        if entries and self._plan.add(device, entries, found, self._clock()):
            self._wake.set()

    def retry_all(self, *, has_moved: bool = False) -> None:
        """Dial everybody soon. After a change of network, the dials in progress lead nowhere."""
        self._plan.retry_all(self._clock())
        for key in self._running if has_moved else ():
            self._cut_short(key)
        self._wake.set()

    def retry_now(self) -> None:
        """Dial some friends and colleagues before their pause is over, since the user waits."""
        if self._plan.retry_now(
            lambda device: self._is_missed(device) and self._describe(device).near, self._clock()
        ):
            self._wake.set()

    def _cut_short(self, key: Key) -> None:
        if key in self._running and (timer := self._running[key][0]).when() is None:
            timer.reschedule(self._running[key][1])

    def _is_missed(self, key: Key) -> bool:
        target = self._plan.targets.get(key)
        is_connected = isinstance(key, bytes) and self._connections.is_connected(key)
        return target is not None and target.outcome is DialOutcome.FAILED and not is_connected

    def settled_instances(self) -> set[str | None]:
        """List the instances whose answer would tell nothing new."""
        return {target.instance for key, target in self._plan.targets.items() if not self._is_missed(key)}

    def unreached(self) -> dict[Key, Target]:
        """List the targets that are announced on this network, and whose last dial has failed."""
        targets = self._plan.targets.items()
        return {key: t for key, t in targets if t.heard is not None and t.failures and self._is_missed(key)}

    def met(self, device: DeviceId) -> None:
        """Note a new connection, in either direction."""
        is_full = len(self._neighbours.neighbours) >= self._neighbours.limits.most
        if device in self._arriving:
            self._wake.set()
        self._place(device, may_be_guest=is_full)

    def _place(self, device: DeviceId, *, may_be_guest: bool) -> None:
        self._arriving.discard(device)
        gone = self._neighbours.connected(self._describe(device))
        if isinstance(gone, bytes):
            self._neighbours.disconnected(gone)
            if may_be_guest and (gone == device or not self._describe(DeviceId(gone)).near):
                self._guests[DeviceId(gone)] = self._clock() + GUEST_SECONDS
            else:
                self._too_many[DeviceId(gone)] = None
            self._wake.set()

    def lost(self, device: DeviceId, *, refused: bool = False, crowded: bool = False) -> None:
        """Note the end of a connection. The next dial is soon, or later if one side refused the other.

        A near device that was merely `crowded` is dialled again once no other near one is connected.
        """
        self._neighbours.disconnected(device)
        self._too_many.pop(device, None)
        self._guests.pop(device, None)
        self._arriving.discard(device)
        self._plan.lost(device, self._clock(), refused=refused)
        self._crowded.discard(device)
        if crowded and self._describe(device).near:
            self._crowded.add(device)
        if self._crowded and not any(self._candidate(one).near for one in self._neighbours.neighbours):
            while self._crowded:
                self._plan.end_refusal(self._crowded.pop(), self._clock())
        self._wake.set()

    def people_changed(self, wanted: Collection[AuthorId]) -> None:
        """Choose neighbours again, after the wanted or trusted authors have changed."""
        self._neighbours.wanted(wanted)
        for key in list(self._neighbours.neighbours):
            if isinstance(key, bytes):
                self._neighbours.describe(self._describe(DeviceId(key)))
        self._wake.set()

    def book(self, key: Key) -> AddressBook:
        target = self._plan.targets.get(key)
        return AddressBook() if target is None else target.book

    async def dial_now(self, device: DeviceId) -> None:
        """Dial a device whatever its pause, also beside a relayed connection."""
        await self._race(Dial(device, self.book(device).to_dial(), device, ""), set())

    async def dials_ended(self, devices: Collection[DeviceId]) -> None:
        """Wait until each of these devices is connected or out of reach.

        Planned dials count too, since the first one and the one after a lost connection begin after a pause.
        """
        self._awaited.append(devices)
        self._wake.set()
        try:
            while any(
                self._plan.is_untried(one, self._clock()) and not self._connections.is_connected(one)
                for one in devices
            ):
                await self._turn.wait()
        finally:
            self._awaited.remove(devices)

    async def run(self) -> None:
        """Dial the devices that are due, as long as the daemon runs."""
        async with asyncio.TaskGroup() as tasks:
            while True:
                now = self._clock()
                for name in self._plan.unknown_due(now):
                    if (device := self._recognise(name, self._blinded.get(name, b""))) is not None:
                        self._plan.recognised(name, device, now)
                for device in [one for one, until in self._guests.items() if until <= now]:
                    del self._guests[device]
                    self._place(device, may_be_guest=False)
                while self._too_many:
                    device, _ = self._too_many.popitem()
                    await self._connections.drop(device, "too many neighbours")
                for dial in self._plan.begin(now, self._connections.is_connected, self._choose):
                    tasks.create_task(self._dial(dial))
                self._turn.set()
                self._turn.clear()
                await self._wait(now)

    def _choose(self, ready: list[Key], under_way: list[Key], later: int) -> list[Key]:
        ready = [key for key in ready if not self._shuns(key)]
        # A device that somebody waits for is dialled even if there are enough neighbours.
        awaited = [key for key in ready if any(key in devices for devices in self._awaited)]
        return awaited + self._neighbours.choose(
            [self._candidate(key) for key in ready if key not in awaited],
            [self._candidate(key) for key in (*awaited, *under_way, *self._arriving)],
            later,
            self._clock(),
        )

    def _candidate(self, key: Key) -> NeighbourCandidate[Key]:
        return self._describe(DeviceId(key)) if isinstance(key, bytes) else NeighbourCandidate(key)

    async def _wait(self, now: float) -> None:
        due = self._plan.next_due(self._connections.is_connected)
        wait = _MAX_WAIT_SECONDS if due is None else due - now
        wait = min([wait, *(until - now for until in self._guests.values())])
        await self._wake.wait(min(max(wait, _MIN_WAIT_SECONDS), _MAX_WAIT_SECONDS))

    async def _dial(self, dial: Dial) -> None:
        outcomes = {DialOutcome.FAILED}
        device: DeviceId | None = None
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(None) as timer:
                    self._running[dial.key] = timer, asyncio.get_running_loop().time() + _OUTDATED_SECONDS
                    device = await self._race(dial, outcomes)
        finally:
            del self._running[dial.key]
            if device is None or device != dial.key:
                self._neighbours.gave_up(dial.key)
            answers = (DialOutcome.DUPLICATE, DialOutcome.REFUSED, DialOutcome.FAILED)
            outcome = DialOutcome.CONNECTED if device else next(filter(outcomes.__contains__, answers))
            self._plan.finished(dial, outcome, self._clock(), device=device)
            self._wake.set()
        if device is not None:
            self.found_by.setdefault(device, dial.found)
            if self._connections.is_connected(device) and device not in self._neighbours.neighbours:
                self._arriving.add(device)

    async def _race(self, dial: Dial, outcomes: set[DialOutcome]) -> DeviceId | None:
        def failed(address: Address, failure: DialFailure) -> None:
            outcomes.add(failure.outcome)
            self._plan.failed_at(dial.key, address, failure, self._wall())
            if dial.expected and failure.answered and self.book(dial.key).is_unproven(address):
                self._misfiled(dial.expected, address, failure.answered)
            refused = failure.outcome is DialOutcome.REFUSED
            log.event(
                "peer.refused" if refused else "peer.not_reached",
                LogLevel.INFO if refused else LogLevel.DEBUG,
                address=address[0],
                port=address[1],
                reason=failure.problem,
            )

        ways = {to: partial(self._connections.dial, *to, expected=dial.expected) for to in dial.addresses}
        connection = await race_dials(ways, failed)
        return None if connection is None else connection.peer.device

    def _recognise(self, instance: str, blinded: bytes) -> DeviceId | None:
        """Find the device of an announcement. A search hashes every known device, so its result is kept."""
        owner, searched = self._owners.get((instance, blinded), (None, None))
        if owner is None:
            known, name = self._known(), _name(instance)
            # A new device comes last, also when it pushes out another.
            if searched != (state := (len(known), known[-1:])):
                owner = next((device for device in known if blinded_id(device, name) == blinded), None)
                self._owners[instance, blinded] = owner, state
        return owner


def _name(instance: str) -> str:
    return instance.partition(".")[0]
