"""Dialer of peers: those found by mDNS, those met before, and addresses given by the user."""

import asyncio
from collections.abc import Awaitable, Callable, Collection, Iterable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Protocol

from cachetools import FIFOCache, TTLCache

from pkn_protocol.control.status import LogLevel
from pkn_protocol.control.steps import NoticeCode
from pkn_protocol.gossip.neighbourhood import NeighbourCandidate, Neighbourhood, ViewLimits
from pkn_protocol.records.ids import AuthorId, DeviceId
from pknd.base import log
from pknd.base.wakeup import Wakeup
from pknd.network.channel.connection import Connection
from pknd.network.channel.dial import AwaitTurn
from pknd.network.peers.address_book import Address, AddressBook, AddressEntry
from pknd.network.peers.call_rule import CallScope
from pknd.network.peers.dial_outcome import DialFailure, DialOutcome
from pknd.network.peers.dial_plan import Dial, DialPlan, Key, Target
from pknd.network.peers.dial_race import race_dials
from pknd.network.peers.mdns import MAX_INSTANCES, FoundInstance, blinded_id

_MIN_WAIT_SECONDS = 0.02
_MAX_WAIT_SECONDS = 60.0
_DIAL_CANCEL_GRACE_SECONDS = 1.0
"""Minimum time that a dial runs before new addresses or a new network may cancel it.

The dial may be just about to succeed.
"""
_SILENT_LISTING_SECONDS = 600.0
"""Time for which a neighbour stays listed who was heard once, but neither reached nor heard again."""
GUEST_GRACE_SECONDS = 20.0
"""Time for which a stranger or a new peer stays connected although the limit on neighbours is reached.

Such a peer may have come to use an invitation.
"""


class DialerNetwork(Protocol):
    """Part of `Network` that the dialer needs."""

    def is_connected(self, device: DeviceId) -> bool: ...

    def check_connection(self, device: DeviceId) -> None: ...

    async def dial(
        self, host: str, port: int, *, expected: DeviceId | None, await_turn: AwaitTurn
    ) -> Connection:
        """Connect to a device; raises ChannelError, OSError, TimeoutError."""
        ...

    async def drop(self, device: DeviceId, reason: str) -> None:
        """Close the connection to a device, because this machine has too many neighbours."""


class Dialer:
    """Dialer that keeps this machine connected to a good choice of peers, its neighbours."""

    def __init__(
        self,
        own_device: DeviceId,
        network: DialerNetwork,
        *,
        clock: Callable[[], float],
        random: Callable[[], float],
        known_devices: Callable[[], list[DeviceId]],
        describe: Callable[[DeviceId], NeighbourCandidate[Key]] = NeighbourCandidate,
        limits: ViewLimits | None = None,
        call_scope: Callable[[Key], CallScope] = lambda key: CallScope.ANYWHERE,
        may_call: Callable[[Key, AddressEntry], bool] = lambda key, entry: True,
        has_moved: Callable[[], Awaitable[bool]] | None = None,
        wall_clock: Callable[[], int] = int,
        on_wrong_device: Callable[[DeviceId, Address, DeviceId], Awaitable[None]] | None = None,
    ) -> None:
        """Create a dialer without targets.

        `clock` returns seconds. `wall_clock` returns ms since 1970. `random` returns a number from 0 to 1.

        `known_devices` lists the devices that were met before. `describe` returns the facts about a device by
        which neighbours are chosen. `call_scope` says at which of its addresses a target may be dialled.
        `may_call` forbids the addresses at which a stranger must not see this machine.
        `has_moved` tells whether this machine is in another network, before `forget_network` reports it.

        `on_wrong_device` is awaited when another device has answered at an address. Its arguments are the
        expected device, the address, and the device that answered.
        """
        self._on_wrong_device = on_wrong_device
        self._call_scope = call_scope
        self._has_moved = has_moved
        self.found_by: dict[DeviceId, str] = {}
        """How each dialled device was found, such as "mdns" or "manual"."""
        self._own_device = own_device
        self._wall_clock = wall_clock
        self._dial_timers: dict[Key, tuple[asyncio.Timeout, float]] = {}
        """For each dial in progress, the timeout that can cancel it, and the earliest loop time for that."""
        self._network = network
        self._clock = clock
        self._known_devices = known_devices
        self._describe_device = describe
        self._plan = DialPlan(own_device, random=random, call_scope=call_scope, may_call=may_call)
        self._neighbour_selector: Neighbourhood[Key] = Neighbourhood(chance=random, limits=limits)
        self._devices_to_disconnect: dict[DeviceId, None] = {}
        self._newly_dialled_devices: set[DeviceId] = set()
        """Dialled devices not yet reported to `on_connected`. They already count as neighbours."""
        self._devices_dropped_for_capacity: set[DeviceId] = set()
        """Known people's devices that were disconnected because one side had too many connections."""
        self._guest_deadlines: dict[DeviceId, float] = {}
        self._blinded_ids: FIFOCache[str, bytes] = FIFOCache(MAX_INSTANCES)
        self._devices_by_mdns_instance: FIFOCache[tuple[str, bytes], tuple[DeviceId | None, object]] = (
            FIFOCache(MAX_INSTANCES)
        )
        """Cache of the device behind each mDNS announcement, or None if no known device matched.

        Each entry also notes the state of `_known_devices` at the lookup, to tell when to search again.
        """
        self._silent_targets = TTLCache[Key, tuple[Target, bytes], float](
            MAX_INSTANCES, _SILENT_LISTING_SECONDS, clock
        )
        """The unreached targets that answer no question, each as it was last heard, with its blinded id."""
        self._awaited_devices: list[Collection[DeviceId]] = []
        self._dial_round_ended = asyncio.Event()
        self._wake = Wakeup()

    def on_announcement(self, announcement: FoundInstance) -> None:
        """Note an announcement by mDNS, also a repeated one."""
        if blinded_id(self._own_device, _instance_label(announcement.instance)) == announcement.blinded_id:
            return
        is_new = announcement.instance not in self._blinded_ids
        self._blinded_ids[announcement.instance] = announcement.blinded_id
        addresses = tuple((address, announcement.port) for address in announcement.addresses)
        device = self._recognise_device(announcement.instance, announcement.blinded_id)
        target = self._plan.targets.get(device or announcement.instance)
        if device and target and target.instance not in (None, announcement.instance):
            # It has slept or moved, and may be unable to dial this side.
            self._network.check_connection(device)
        has_changed = self._plan.on_announcement(announcement.instance, device, addresses, self._clock())
        if is_new or has_changed:
            # A peer that dialled us has known addresses, but its announcement may be new.
            log.event(
                "peer.found",
                LogLevel.DEBUG,
                instance=_instance_label(announcement.instance),
                known=device is not None,
            )
        if has_changed:
            self._expire_dial(device or announcement.instance)
        if self._is_unreached(device or announcement.instance) or has_changed:
            self._wake.set()

    def forget_instance(self, instance: str, is_silent: bool = False) -> None:
        """Forget an instance that has left.

        One that only `is_silent` may be unable to hear questions. If it was not reached, it stays listed.
        """
        log.event("peer.gone", LogLevel.DEBUG, instance=_instance_label(instance))
        blinded = self._blinded_ids.pop(instance, b"")
        if is_silent:
            for key, target in self.unreached_targets().items():
                if target.instance == instance:
                    self._silent_targets[key] = (replace(target), blinded)
        else:
            for key, (target, _) in list(self._silent_targets.items()):
                if target.instance == instance:
                    del self._silent_targets[key]
        self._plan.forget_instance(instance)

    def discovery_method(self, device: DeviceId) -> str | None:
        """Return how a device was found in this run, or None if it was neither dialled nor announced."""
        if device in self.found_by:
            return self.found_by[device]
        is_announced = any(
            blinded_id(device, _instance_label(name)) == announced_blinded_id
            for name, announced_blinded_id in self._blinded_ids.items()
        )
        return "mdns" if is_announced else None

    def add_addresses(self, device: DeviceId, addresses: Iterable[Address], found_by: str) -> None:
        """Add addresses of a device that were all found in the same way."""
        self.add_entries(device, [AddressEntry(address, found_by) for address in addresses], found_by)

    def add_entries(self, device: DeviceId, entries: Collection[AddressEntry], found_by: str) -> None:
        if entries and self._plan.add_addresses(device, entries, found_by, self._clock()):
            self._wake.set()

    def wake(self) -> None:
        """Look again at the unknown instances, whose devices may be known by now."""
        self._wake.set()

    def retry_all(self) -> None:
        """Dial all targets soon."""
        self._plan.retry_all(self._clock())
        self._wake.set()

    def forget_network(self) -> None:
        """Note that this machine may be in a new network, and cancel the dials in progress."""
        self._plan.forget_network()
        self._silent_targets.clear()
        for key in self._dial_timers:
            self._expire_dial(key)

    def retry_now(self) -> None:
        """Dial some friends and colleagues before their backoff is over, since the user is waiting."""
        if self._plan.retry_now(
            lambda device: self._is_unreached(device) and self._describe_device(device).near, self._clock()
        ):
            self._wake.set()

    def _expire_dial(self, key: Key) -> None:
        if key in self._dial_timers and (timer := self._dial_timers[key][0]).when() is None:
            timer.reschedule(self._dial_timers[key][1])

    def _is_unreached(self, key: Key) -> bool:
        target = self._plan.targets.get(key)
        is_connected = isinstance(key, bytes) and self._network.is_connected(key)
        return target is not None and target.outcome is DialOutcome.FAILED and not is_connected

    def settled_instances(self) -> set[str | None]:
        """List the mDNS instances that need not answer the next query.

        An instance has to answer if its last dial failed, or if it is only counted.
        """
        counted = self._uncalled_targets() | self._refusing_targets()
        targets = self._plan.targets.items()
        return {target.instance for key, target in targets if not (key in counted or self._is_unreached(key))}

    def uncalled_hosts(self) -> list[str]:
        """List an address of each announced stranger who is not called, since this machine is not visible."""
        return [book.announced_addresses[0][0] for book in self._uncalled_targets().values()]

    def count_refusing(self) -> int:
        """Count the announced computers that do not answer strangers."""
        return len(self._refusing_targets().keys() - self._uncalled_targets().keys())

    def _announced_targets(self) -> dict[Key, AddressBook]:
        return {
            key: target.address_book
            for key, target in self._plan.targets.items()
            if target.address_book.announced_addresses
            and not (isinstance(key, bytes) and self._network.is_connected(key))
        }

    def _uncalled_targets(self) -> dict[Key, AddressBook]:
        return {
            key: book
            for key, book in self._announced_targets().items()
            if book.addresses_to_dial(self._call_scope(key)) and not self._plan.addresses_to_dial(key)
        }

    def _refusing_targets(self) -> dict[Key, AddressBook]:
        return {
            key: book
            for key, book in self._announced_targets().items()
            if any(
                entry.is_failing and entry.failure and entry.failure.code is NoticeCode.NOT_VISIBLE
                for entry in book.entries
            )
        }

    def unreached_targets(self) -> dict[Key, Target]:
        """List the targets that are announced on this network, and whose last dial has failed."""
        unreached = {
            key: target
            for key, target in self._plan.targets.items()
            if target.announced_at is not None and target.failures and self._is_unreached(key)
        }
        for key, (target, _) in self._silent_targets.items():
            unreached.setdefault(key, target)
        uncalled = self._uncalled_targets()
        return {
            key: target
            for key, target in unreached.items()
            if self._call_scope(key) is not CallScope.NOWHERE and key not in uncalled
        }

    def count_passed_over(self) -> int:
        """Count the announced computers that are not dialled, because there are enough neighbours."""
        selector = self._neighbour_selector
        if len(selector.neighbours) < selector.limits.target:
            return 0
        return sum(
            bool(target.address_book.announced_addresses)
            for key, target in self._plan.targets.items()
            if key not in selector.neighbours
            and not self._is_unreached(key)
            and self._plan.addresses_to_dial(key)
        )

    def on_connected(self, device: DeviceId) -> None:
        """Note a new connection, in either direction."""
        for key, (target, blinded) in list(self._silent_targets.items()):
            if self._recognise_device(target.instance or "", blinded) == device:
                del self._silent_targets[key]
        is_full = len(self._neighbour_selector.neighbours) >= self._neighbour_selector.limits.most
        if device in self._newly_dialled_devices:
            self._wake.set()
        self._admit_neighbour(device, may_be_guest=is_full)

    def _admit_neighbour(self, device: DeviceId, *, may_be_guest: bool) -> None:
        """Add a device to the neighbours, which may evict a neighbour.

        The evicted device is disconnected. If `may_be_guest`, a stranger or the new device itself stays
        connected briefly, since it may have an invitation.
        """
        self._newly_dialled_devices.discard(device)
        evicted = self._neighbour_selector.connected(self._describe_device(device))
        if isinstance(evicted, bytes):
            self._neighbour_selector.disconnected(evicted)
            if may_be_guest and (evicted == device or not self._describe_device(DeviceId(evicted)).near):
                self._guest_deadlines[DeviceId(evicted)] = self._clock() + GUEST_GRACE_SECONDS
            else:
                self._devices_to_disconnect[DeviceId(evicted)] = None
            self._wake.set()

    def on_disconnected(self, device: DeviceId, *, refused: bool = False, crowded: bool = False) -> None:
        """Record the end of a connection. The next dial is soon, or later if one side refused the other.

        `crowded` means that one side closed the connection because it had too many. If the device belongs to
        a known person, it is dialled again early once no other known person's device is connected.
        """
        self._neighbour_selector.disconnected(device)
        self._devices_to_disconnect.pop(device, None)
        self._guest_deadlines.pop(device, None)
        self._newly_dialled_devices.discard(device)
        self._plan.on_disconnected(device, self._clock(), refused=refused)
        self._devices_dropped_for_capacity.discard(device)
        if crowded and self._describe_device(device).near:
            self._devices_dropped_for_capacity.add(device)
        if self._devices_dropped_for_capacity and not any(
            self._describe_target(neighbour).near for neighbour in self._neighbour_selector.neighbours
        ):
            while self._devices_dropped_for_capacity:
                self._plan.shorten_refusal_backoff(self._devices_dropped_for_capacity.pop(), self._clock())
        self._wake.set()

    def on_people_changed(self, wanted_authors: Collection[AuthorId]) -> None:
        """Choose neighbours again, after the wanted or trusted authors have changed."""
        self._neighbour_selector.wanted(wanted_authors)
        for key in list(self._neighbour_selector.neighbours):
            if isinstance(key, bytes):
                self._neighbour_selector.describe(self._describe_device(DeviceId(key)))
        self._wake.set()

    def address_book(self, key: Key) -> AddressBook:
        """Return a target's address book, or a new, empty one if the target is unknown."""
        target = self._plan.targets.get(key)
        return AddressBook() if target is None else target.address_book

    async def dial_now(self, device: DeviceId) -> None:
        """Dial a device regardless of its backoff, even if it has a relayed connection."""
        await self._race_addresses(Dial(device, self._plan.addresses_to_dial(device), device, ""), set())

    async def wait_for_dials(self, devices: Collection[DeviceId]) -> None:
        """Wait until each of `devices` is connected or has proved unreachable.

        Planned dials count too, since the first dial and a dial after a lost connection begin after a delay.
        """
        self._awaited_devices.append(devices)
        self._wake.set()
        try:
            while any(
                self._plan.is_untried(device, self._clock()) and not self._network.is_connected(device)
                for device in devices
            ):
                await self._dial_round_ended.wait()
        finally:
            self._awaited_devices.remove(devices)

    async def run(self) -> None:
        """Dial the devices that are due, as long as the daemon runs."""
        async with asyncio.TaskGroup() as tasks:
            while True:
                now = self._clock()
                for name in self._plan.due_unknown_instances(now):
                    if (device := self._recognise_device(name, self._blinded_ids.get(name, b""))) is not None:
                        self._plan.identify_instance(name, device, now)
                for device in [guest for guest, deadline in self._guest_deadlines.items() if deadline <= now]:
                    del self._guest_deadlines[device]
                    self._admit_neighbour(device, may_be_guest=False)
                while self._devices_to_disconnect:
                    device, _ = self._devices_to_disconnect.popitem()
                    await self._network.drop(device, "too many neighbours")
                for dial in self._plan.begin_dials(now, self._network.is_connected, self._choose_targets):
                    tasks.create_task(self._dial(dial))
                self._dial_round_ended.set()
                self._dial_round_ended.clear()
                await self._wait_until_due(now)

    def _choose_targets(self, ready: list[Key], in_progress: list[Key], later_count: int) -> list[Key]:
        # A device that somebody waits for is dialled even if there are enough neighbours.
        awaited = [key for key in ready if any(key in devices for devices in self._awaited_devices)]
        return awaited + self._neighbour_selector.choose(
            [self._describe_target(key) for key in ready if key not in awaited],
            [self._describe_target(key) for key in (*awaited, *in_progress, *self._newly_dialled_devices)],
            later_count,
            self._clock(),
        )

    def _describe_target(self, key: Key) -> NeighbourCandidate[Key]:
        return self._describe_device(DeviceId(key)) if isinstance(key, bytes) else NeighbourCandidate(key)

    async def _wait_until_due(self, now: float) -> None:
        due = self._plan.next_due_time(self._network.is_connected)
        seconds = _MAX_WAIT_SECONDS if due is None else due - now
        seconds = min([seconds, *(deadline - now for deadline in self._guest_deadlines.values())])
        await self._wake.wait(min(max(seconds, _MIN_WAIT_SECONDS), _MAX_WAIT_SECONDS))

    async def _dial(self, dial: Dial) -> None:
        outcomes = {DialOutcome.FAILED}
        device: DeviceId | None = None
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(None) as timer:
                    self._dial_timers[dial.key] = (
                        timer,
                        asyncio.get_running_loop().time() + _DIAL_CANCEL_GRACE_SECONDS,
                    )
                    device = await self._race_addresses(dial, outcomes)
        finally:
            del self._dial_timers[dial.key]
            if device is None or device != dial.key:
                self._neighbour_selector.gave_up(dial.key)
            precedence = (DialOutcome.DUPLICATE, DialOutcome.REFUSED, DialOutcome.FAILED)
            outcome = DialOutcome.CONNECTED if device else next(filter(outcomes.__contains__, precedence))
            self._plan.on_dial_finished(dial, outcome, self._clock(), device=device)
            self._wake.set()
        if device is not None:
            self.found_by.setdefault(device, dial.found_by)
            if self._network.is_connected(device) and device not in self._neighbour_selector.neighbours:
                self._newly_dialled_devices.add(device)

    async def _race_addresses(self, dial: Dial, outcomes: set[DialOutcome]) -> DeviceId | None:
        wrong_devices: dict[Address, DeviceId] = {}

        def on_failure(address: Address, failure: DialFailure) -> None:
            outcomes.add(failure.outcome)
            self._plan.on_address_failed(dial.key, address, failure, self._wall_clock())
            if failure.answering_device:
                wrong_devices[address] = failure.answering_device
            was_refused = failure.outcome is DialOutcome.REFUSED
            log.event(
                "peer.refused" if was_refused else "peer.not_reached",
                LogLevel.INFO if was_refused else LogLevel.DEBUG,
                address=address[0],
                port=address[1],
                reason=failure.problem,
            )

        # After waking, a dial may be due before the new network has been noticed.
        depends_on_network = self._call_scope(dial.key) is not CallScope.ANYWHERE
        if depends_on_network and self._has_moved is not None and await self._has_moved():
            return None
        allowed = self._plan.addresses_to_dial(dial.key) if depends_on_network else dial.addresses
        attempts = {
            address: partial(self._network.dial, *address, expected=dial.expected_device)
            for address in dial.addresses
            if address in allowed
        }
        connection = await race_dials(attempts, on_failure)
        for address, device in wrong_devices.items():
            if dial.expected_device and self._on_wrong_device:
                await self._on_wrong_device(dial.expected_device, address, device)
        return None if connection is None else connection.peer.device

    def _recognise_device(self, instance: str, blinded: bytes) -> DeviceId | None:
        """Find the known device that made an mDNS announcement, or return None.

        The result is cached, since the search hashes the key of every known device.
        """
        owner, devices_stamp_at_search = self._devices_by_mdns_instance.get((instance, blinded), (None, None))
        if owner is None:
            known_devices = self._known_devices()
            name = _instance_label(instance)
            # A new device comes last, also when it pushes out another.
            if devices_stamp_at_search != (known_devices_stamp := (len(known_devices), known_devices[-1:])):
                owner = next(
                    (device for device in known_devices if blinded_id(device, name) == blinded), None
                )
                self._devices_by_mdns_instance[instance, blinded] = owner, known_devices_stamp
        return owner


def _instance_label(instance: str) -> str:
    return instance.partition(".")[0]
