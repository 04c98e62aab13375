"""Plan of dials: which devices, at which addresses, and when. A state machine without I/O.

Times are seconds, and chance is a number in 0 to 1. A target is a device, or an mDNS instance whose device is
not known yet. There is one dial at a time for each target and for each address of an instance, so a peer that
was found in two ways is not dialled twice.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import field

from pkn_protocol.records.ids import DeviceId
from pkn_protocol.values import dataclass, value_class
from pknd.network.peers.address_book import Address, AddressBook, AddressEntry
from pknd.network.peers.dial_outcome import DialFailure, DialOutcome, delay_seconds

Key = DeviceId | str
Choice = Callable[[list[Key], list[Key], int], list[Key]]
"""Function that chooses from the targets that are ready, given those being dialled and how many will be ready
soon."""

DIALS_AT_ONCE = 8
"""For targets that were just announced, and again for the others, whose silence must not hold those up."""
_MAX_EARLY_RETRIES = 4
MAX_TARGETS = 2048
"""Devices and instances together. When there are more, the stranger with the most failures goes first."""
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
class Target:
    found: str
    due: float
    book: AddressBook = field(default_factory=AddressBook)
    failures: int = 0
    began: float = 0.0
    """Time of the last dial."""
    outcome: DialOutcome | None = None
    """Of the last dial or connection."""
    again: bool = False
    """News came during the dial, so the next one need not wait."""
    since: float | None = None
    """Time at which it answered a dial, while the connection lasts."""
    short: int = 0
    """Connections in a row that ended soon."""
    passed_over: bool = False
    """Whether it is due, but others were preferred."""
    instance: str | None = None
    heard: float | None = None
    """Time of its last announcement, unless it has left or was connected since."""
    is_unanswered: bool = False
    """A dial has failed since it announced itself."""
    is_blocked: bool = False
    """It was heard again after that, so it has not merely left without a goodbye."""

    def forget_announcement(self) -> None:
        self.heard, self.is_unanswered, self.is_blocked = None, False, False

    @property
    def has_failed(self) -> bool:
        return self.failures > 0 and self.outcome is not None

    def is_announced(self, now: float) -> bool:
        return self.heard is not None and now < self.heard + SHORT_SECONDS


class DialPlan:
    """Targets with their addresses, failures and next dials. `random` spreads dials in time."""

    def __init__(self, me: DeviceId, *, random: Callable[[], float]) -> None:
        self._me = me
        self._random = random
        self.targets: dict[Key, Target] = {}
        self._dialling: dict[Key, set[Address]] = {}

    def target(self, key: Key, found: str, now: float) -> Target:
        """Return a target, which is added if it is new."""
        if key not in self.targets:
            self._make_room()
            self.targets[key] = Target(found, now + SPREAD_SECONDS * self._random())
        return self.targets[key]

    def add(self, key: Key, entries: Iterable[AddressEntry], found: str, now: float) -> bool:
        """Add addresses of a target. Return whether one is new, which ends the pause."""
        if key == self._me or not self.target(key, found, now).book.add(entries):
            return False
        self._end_pause(self.targets[key], now)
        return True

    def instance(self, name: str, device: DeviceId | None, addresses: Iterable[Address], now: float) -> bool:
        """Note an announcement, with its device if that was recognised. Return whether it has news."""
        if device is not None:
            self.recognised(name, device, now)
        target = self.target(device or name, "mdns", now)
        has_returned = target.instance != name and target.outcome is not DialOutcome.REFUSED
        known = {entry.address for entry in target.book.entries}
        target.book.announce(addresses := tuple(addresses))
        if target.instance != name:
            target.forget_announcement()
        target.instance, target.heard, target.is_blocked = name, now, target.is_unanswered
        if is_news := has_returned or not known.issuperset(addresses):
            self._end_pause(target, now)
        elif target.outcome is DialOutcome.FAILED:
            target.due = min(target.due, target.began + DUPLICATE_SECONDS)
        return is_news

    def _end_pause(self, target: Target, now: float) -> None:
        target.failures, target.again = 0, True
        target.due = min(target.due, now + SPREAD_SECONDS * self._random())

    def recognised(self, name: str, device: DeviceId, now: float) -> None:
        """Join an unknown instance to the device that it turned out to be."""
        if (target := self.targets.pop(name, None)) is not None:
            self.target(device, target.found, now).instance = name
            self.add(device, target.book.entries, target.found, now)

    def gone(self, name: str) -> None:
        """Forget an instance that has left. Its device stays, as it may be met elsewhere."""
        self.targets.pop(name, None)
        for target in self.targets.values():
            if target.instance == name:
                target.forget_announcement()

    def unknown_due(self, now: float) -> list[str]:
        """List the unknown instances that are due, as they may be recognised by now."""
        return [
            key
            for key, t in self.targets.items()
            if isinstance(key, str) and t.due <= now and key not in self._dialling
        ]

    def begin(
        self, now: float, is_connected: Callable[[DeviceId], bool], choose: Choice | None = None
    ) -> list[Dial]:
        """Return the dials to begin now; `finished` must follow for each.

        `choose` selects the wanted neighbours from the targets that are ready. The others wait for the next
        event.
        """
        idle = self._idle(is_connected)
        ready = [key for key, target in idle.items() if target.due <= now]
        # A target that could not be reached does not count as present.
        present = len(self._dialling) + sum(t.due <= now or t.failures == 0 for t in idle.values())
        announced = {key for key, target in self.targets.items() if target.is_announced(now)}
        for target in self.targets.values():
            target.passed_over = target.due <= now
        begun: list[Dial] = []
        for is_first in (True, False):
            keys = [key for key in ready if (key in announced) == is_first and self._free(key, now)]
            under_way = list(self._dialling.keys() & announced if is_first else self._dialling)
            if keys and choose is not None:
                keys = choose(keys, under_way, present - len(keys) - len(under_way))
            room = min(DIALS_AT_ONCE - len(under_way), 2 * DIALS_AT_ONCE - len(self._dialling))
            for key in keys[: max(0, room)]:
                if addresses := self._free(key, now):
                    idle[key].began, idle[key].again = now, False
                    self._dialling[key] = set(addresses)
                    begun.append(
                        Dial(key, addresses, key if isinstance(key, bytes) else None, idle[key].found)
                    )
        return begun

    def _idle(self, is_connected: Callable[[DeviceId], bool]) -> dict[Key, Target]:
        return {
            key: target
            for key, target in self.targets.items()
            if key not in self._dialling and not _is_connected(key, is_connected) and target.book.to_dial()
        }

    def _free(self, key: Key, now: float) -> tuple[Address, ...]:
        """List the addresses at which the same peer cannot be dialled already. Without any, wait a moment."""
        target = self.targets[key]
        taken = [at for other, at in self._dialling.items() if isinstance(key, str) or isinstance(other, str)]
        addresses = tuple(a for a in target.book.to_dial() if not any(a in at for at in taken))
        if not addresses:
            target.due, target.passed_over = now + 1.0, False
        return addresses

    def failed_at(self, key: Key, address: Address, failure: DialFailure, wall_ms: int) -> None:
        """Note the failure of one address, while the dial may go on."""
        self._dialling.get(key, set()).discard(address)
        if key in self.targets and failure.outcome is not DialOutcome.DUPLICATE:
            self.targets[key].book.note_failure(address, failure, wall_ms)

    def finished(
        self, dial: Dial, outcome: DialOutcome, now: float, *, device: DeviceId | None = None
    ) -> None:
        """Note the end of a dial; `device` is the one that answered."""
        del self._dialling[dial.key]
        target = self.targets.get(dial.key)
        if target is None:
            return
        target.outcome, target.passed_over = outcome, False
        target.is_unanswered = outcome is DialOutcome.FAILED and target.heard is not None
        match outcome:
            case DialOutcome.CONNECTED:
                target.failures, target.outcome, target.due = 0, None, now
                target.since = now
                if isinstance(dial.key, str) and device is not None:
                    self.recognised(dial.key, device, now)
            case DialOutcome.DUPLICATE:
                target.due = now + DUPLICATE_SECONDS
            case DialOutcome.REFUSED:
                target.failures += 1
                target.due = now + REFUSED_SECONDS * (0.5 + self._random() / 2)
            case _ if target.again:
                target.due = now
            case _:
                target.failures += 1
                target.due = now + delay_seconds(target.failures, self._random())

    def lost(self, device: DeviceId, now: float, *, refused: bool = False) -> None:
        """Note the end of a connection. The next dial is soon, or later if one side refused the other."""
        target = self.targets.get(device)
        if target is None:
            return
        since, target.since = target.since, None
        target.forget_announcement()
        target.passed_over = False
        target.outcome = DialOutcome.REFUSED if refused else None
        is_short = since is not None and now - since < SHORT_SECONDS
        target.short = target.short + 1 if is_short else 0
        target.failures = max(1, target.failures, target.short)
        if refused:
            target.due = now + REFUSED_SECONDS * (0.5 + self._random() / 2)
        else:
            target.due = now + delay_seconds(max(1, target.short), self._random())

    def end_refusal(self, device: DeviceId, now: float) -> None:
        """Shorten the pause after a refusal. It stays long enough to let others have their turn."""
        if (target := self.targets.get(device)) is not None:
            target.due = min(target.due, now + SHORT_SECONDS + delay_seconds(target.short, self._random()))

    def retry_all(self, now: float) -> None:
        """Dial everybody soon, after the network has changed."""
        for target in self.targets.values():
            target.book.misleading.clear()
            self._end_pause(target, now)

    def retry_now(self, is_awaited: Callable[[DeviceId], bool], now: float) -> bool:
        """End the pause of the few awaited devices that were dialled longest ago. Return whether any is."""
        paused = [
            target
            for key, target in self._idle(lambda device: False).items()
            if target.outcome is DialOutcome.FAILED and target.due > now
            if isinstance(key, bytes) and is_awaited(key)
        ]
        # A server has a given address, and does not announce its return.
        paused.sort(key=lambda t: (not t.book.has_given, t.began))
        for target in paused[:_MAX_EARLY_RETRIES]:
            target.due = now
        return bool(paused)

    def next_due(self, is_connected: Callable[[DeviceId], bool]) -> float | None:
        """Return when `begin` has something to do next, unless an event comes first; None: never."""
        return min((t.due for t in self._idle(is_connected).values() if not t.passed_over), default=None)

    def is_untried(self, device: DeviceId, now: float) -> bool:
        """Tell whether a dial is under way or due soon, and the device is not known to be out of reach."""
        target = self.targets.get(device)
        if target is None or target.has_failed or not target.book.to_dial():
            return False
        return target.due <= now + SHORT_SECONDS

    def _make_room(self) -> None:
        if len(self.targets) < MAX_TARGETS:
            return
        idle = [
            (not t.book.has_given, _GOES_FIRST.get(t.found, 0), t.failures, key)
            for key, t in self.targets.items()
            if key not in self._dialling
        ]
        # A peer that dialled us will do so again, and one found on the local network is announced again.
        del self.targets[max(idle, key=lambda entry: entry[:3])[3]]


def _is_connected(key: Key, is_connected: Callable[[DeviceId], bool]) -> bool:
    return isinstance(key, bytes) and is_connected(DeviceId(key))
