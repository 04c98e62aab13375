"""Plan of dials: which devices, at which addresses, and when. A state machine without I/O.

Times are seconds, and chance is a number in 0 to 1. A target is a device, or an mDNS instance whose device is
not known yet. There is one dial at a time for each target and each address, so a peer that was found in two
ways is not dialled twice.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import field

from pkn_protocol.records.ids import DeviceId
from pkn_protocol.values import dataclass, value_class
from pknd.network.peers.dial_outcome import DialOutcome, delay_seconds

Address = tuple[str, int]
Key = DeviceId | str
Choice = Callable[[list[Key], list[Key], int], list[Key]]
"""Function that chooses from the targets that are ready, given those being dialled and how many will be ready
soon."""

DIALS_AT_ONCE = 8
MOST_TARGETS = 2048
"""Devices and instances together. When there are more, the stranger with the most failures goes first."""
MOST_ADDRESSES = 8
MOST_OWN = 64
"""Addresses that turned out to be this device's own."""
SPREAD_SECONDS = 0.3
"""Random delay, since two devices that find each other at the same moment should not dial at the same
moment."""
REFUSED_SECONDS = 300.0
"""Pause after a refusal."""
DUPLICATE_SECONDS = 5.0
SHORT_SECONDS = 10.0
"""A shorter connection counts as a failure."""
_GOES_FIRST = {"inbound": 2, "mdns": 1}
"""Ways of being found whose targets make room for others first."""


@value_class
class Dial:
    """Order to try these addresses until one answers. The answering device must be `expected`."""

    key: Key
    addresses: tuple[Address, ...]
    expected: DeviceId | None
    found: str


@dataclass(slots=True)
class _Target:
    addresses: tuple[Address, ...]
    found: str
    due: float
    failures: int = 0
    dialling: bool = False
    since: float | None = None
    """Time at which it answered a dial, while the connection lasts."""
    short: int = 0
    """Connections in a row that ended soon."""
    passed_over: bool = False
    """Whether it is due, but others were preferred."""
    problem: str | None = None
    instances: set[str] = field(default_factory=set)


class DialPlan:
    """Targets with their addresses, failures and next dials. `chance` spreads dials in time."""

    def __init__(self, me: DeviceId, *, chance: Callable[[], float]) -> None:
        self._me = me
        self._chance = chance
        self._targets: dict[Key, _Target] = {}
        self._own: set[Address] = set()
        self._in_flight: set[Address] = set()
        self._dials = 0

    def add(self, key: Key, addresses: Iterable[Address], found: str, now: float) -> bool:
        """Add a target, or new addresses of one, which are tried first. Return whether there was anything
        new."""
        if key == self._me:
            return False
        target = self._targets.get(key)
        known = target.addresses if target is not None else ()
        fresh = tuple(a for a in dict.fromkeys(addresses) if a not in self._own)
        if not fresh or (set(fresh) <= set(known) and target is not None):
            return False
        due = now + SPREAD_SECONDS * self._chance()
        if target is None:
            self._make_room()
            self._targets[key] = _Target(fresh[:MOST_ADDRESSES], found, due)
        else:
            target.addresses = tuple(dict.fromkeys((*fresh, *known)))[:MOST_ADDRESSES]
            target.failures, target.due = 0, min(due, target.due)
        return True

    def instance(self, name: str, device: DeviceId | None, addresses: Iterable[Address], now: float) -> bool:
        """Add an mDNS instance, or the device that it was recognised as."""
        if device is None:
            return self.add(name, addresses, "mdns", now)
        self.recognised(name, device, now)
        new = self.add(device, addresses, "mdns", now)
        if (target := self._targets.get(device)) is not None:
            target.instances.add(name)
        return new

    def recognised(self, name: str, device: DeviceId, now: float) -> None:
        """Join an unknown instance to the device that it turned out to be."""
        target = self._targets.pop(name, None)
        if target is not None and not target.dialling:
            self.add(device, target.addresses, target.found, now)

    def gone(self, name: str) -> None:
        """Forget an instance that said goodbye. Its device stays, as it may be met elsewhere."""
        target = self._targets.get(name)
        if target is not None and target.dialling:
            target.addresses = ()
        elif target is not None:
            del self._targets[name]

    def unknown_due(self, now: float) -> list[str]:
        """List the unknown instances that are due, as they may be recognised by now."""
        return [
            key
            for key, t in self._targets.items()
            if isinstance(key, str) and t.due <= now and not t.dialling
        ]

    def begin(
        self, now: float, is_connected: Callable[[DeviceId], bool], choose: Choice | None = None
    ) -> list[Dial]:
        """Return the dials to begin now; `finished` must follow for each.

        `choose` selects the wanted neighbours from the targets that are ready. The others wait for the next
        event.
        """
        ready: dict[Key, tuple[Address, ...]] = {}
        later = 0
        for key, target in self._targets.items():
            target.passed_over = False
            if target.dialling or not target.addresses or _is_connected(key, is_connected):
                continue
            if target.due > now:
                # A target that could not be reached does not count as present.
                later += target.failures == 0
                continue
            addresses = tuple(a for a in target.addresses if a not in self._in_flight)
            if addresses:
                ready[key] = addresses
            else:
                # Another target is being dialled there. The outcome is known in a moment.
                target.due = now + 1.0
        under_way = [key for key, target in self._targets.items() if target.dialling]
        chosen = list(ready) if choose is None else choose(list(ready), under_way, later)
        begun: list[Dial] = []
        for key in chosen:
            if self._dials >= DIALS_AT_ONCE:
                break
            target = self._targets[key]
            addresses = tuple(a for a in ready[key] if a not in self._in_flight)
            if not addresses:
                target.due = now + 1.0
                continue
            target.dialling = True
            self._dials += 1
            self._in_flight.update(addresses)
            begun.append(Dial(key, addresses, key if isinstance(key, bytes) else None, target.found))
        if choose is not None:
            for key in ready.keys() - set(chosen):
                self._targets[key].passed_over = True
        return begun

    def wrong(self, dial: Dial, address: Address, outcome: DialOutcome) -> None:
        """Forget an address that led to another device, or to this one, until it is found again."""
        if outcome is DialOutcome.SELF and len(self._own) < MOST_OWN:
            self._own.add(address)
        target = self._targets.get(dial.key)
        if target is not None and outcome in (DialOutcome.SELF, DialOutcome.WRONG_DEVICE):
            target.addresses = tuple(a for a in target.addresses if a != address)

    def finished(
        self,
        dial: Dial,
        outcome: DialOutcome,
        now: float,
        *,
        device: DeviceId | None = None,
        problem: str | None = None,
    ) -> None:
        """Note the end of a dial; `device` is the one that answered."""
        self._dials -= 1
        self._in_flight.difference_update(dial.addresses)
        target = self._targets.get(dial.key)
        if target is None:
            return
        target.dialling = False
        target.problem = problem
        if not target.addresses and isinstance(dial.key, str):
            del self._targets[dial.key]
            return
        match outcome:
            case DialOutcome.CONNECTED:
                target.failures, target.problem, target.due = 0, None, now
                target.since = now
                if isinstance(dial.key, str) and device is not None:
                    self.recognised(dial.key, device, now)
            case DialOutcome.DUPLICATE:
                target.due = now + DUPLICATE_SECONDS
            case DialOutcome.REFUSED:
                target.failures += 1
                target.due = now + REFUSED_SECONDS * (0.5 + self._chance() / 2)
            case _:
                target.failures += 1
                target.due = now + delay_seconds(target.failures, self._chance())

    def lost(self, device: DeviceId, now: float, *, refused: bool = False) -> None:
        """Note the end of a connection. The next dial is soon, or later if one side refused the other."""
        target = self._targets.get(device)
        if target is None:
            return
        since, target.since = target.since, None
        is_short = since is not None and now - since < SHORT_SECONDS
        target.short = target.short + 1 if is_short else 0
        target.failures = max(1, target.failures, target.short)
        if refused:
            target.due = now + REFUSED_SECONDS * (0.5 + self._chance() / 2)
        else:
            target.due = now + delay_seconds(max(1, target.short), self._chance())

    def end_refusal(self, device: DeviceId, now: float) -> None:
        """Shorten the pause after a refusal. It stays long enough to let others have their turn."""
        if (target := self._targets.get(device)) is not None:
            target.due = min(target.due, now + SHORT_SECONDS + delay_seconds(target.short, self._chance()))

    def retry_all(self, now: float) -> None:
        """Dial everybody soon, after the network has changed."""
        self._own.clear()
        for target in self._targets.values():
            target.failures, target.due = 0, now + SPREAD_SECONDS * self._chance()

    def next_due(self, is_connected: Callable[[DeviceId], bool]) -> float | None:
        """Return when `begin` has something to do next, unless an event comes first; None: never."""
        if self._dials >= DIALS_AT_ONCE:
            return None
        return min(
            (
                t.due
                for key, t in self._targets.items()
                if t.addresses
                and not t.dialling
                and not t.passed_over
                and not _is_connected(key, is_connected)
            ),
            default=None,
        )

    def is_untried(self, device: DeviceId, now: float) -> bool:
        """Tell whether a dial is under way or due soon, and the device is not known to be out of reach."""
        target = self._targets.get(device)
        if target is None or not target.addresses:
            return False
        has_failed = target.failures > 0 and target.problem is not None
        return target.dialling or (not has_failed and target.due <= now + SHORT_SECONDS)

    def addresses(self, device: DeviceId) -> tuple[Address, ...]:
        target = self._targets.get(device)
        return () if target is None else target.addresses

    def problem(self, device: DeviceId) -> str | None:
        """Say why the last dial to a device failed."""
        target = self._targets.get(device)
        return None if target is None else target.problem

    def _make_room(self) -> None:
        if len(self._targets) < MOST_TARGETS:
            return
        idle = [
            (_GOES_FIRST.get(t.found, 0), t.failures, key)
            for key, t in self._targets.items()
            if not t.dialling
        ]
        # A peer that dialled us will do so again, and one found on the local network is announced again.
        del self._targets[max(idle, key=lambda entry: entry[:2])[2]]


def _is_connected(key: Key, is_connected: Callable[[DeviceId], bool]) -> bool:
    return isinstance(key, bytes) and is_connected(DeviceId(key))
