"""Comparison of this machine's clock with those of connected devices."""

from __future__ import annotations

from collections.abc import Collection

from pkn_protocol.amounts import short_list
from pkn_protocol.control.status import CLOCK, Alert
from pkn_protocol.reconciliation.sums import HOUR_MS, MAX_AHEAD_MS, REFUSED_AHEAD_MS, comparison_instant
from pkn_protocol.records.ids import AuthorId, DeviceId
from pknd.network.channel.network import Network
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic

_MAX_NAMED_DEVICES = 3


class Clocks:
    """Times of other devices, by monotonic seconds: a clock that is corrected agrees at once."""

    def __init__(self, env: Environment, people: CurrentView, network: Network) -> None:
        self._env, self._people, self._network = env, people, network
        self._began: dict[DeviceId, int] = {}
        self._agreed: dict[DeviceId, int] = {}
        """This clock's own start when a device last named about the same hour."""
        self._posted: dict[str, tuple[int, AuthorId, DeviceId]] = {}
        self._last_start = self._start()

    def told(self, device: DeviceId, time_ms: int) -> None:
        """Note the time that a device has told."""
        self._env.store.changes.tell(Topic.CLOCKS)
        self._began[device] = time_ms - self._elapsed_ms()

    def compared(self, device: DeviceId, instant: int) -> None:
        """Note the hour that a device has named for a comparison; it shows only clocks that are hours off."""
        if device in self._began:
            if abs(comparison_instant(self._began[device] + self._elapsed_ms()) - instant) <= HOUR_MS:
                return
            del self._began[device]  # Its clock was set.
        ahead = comparison_instant(self._env.now()) - instant
        if abs(ahead) > HOUR_MS:
            self.told(device, self._env.now() - ahead)
            return
        if device not in self._agreed:
            self._env.store.changes.tell(Topic.CLOCKS)
        self._agreed[device] = self._start()

    def posted(self, circle: str, time_ms: int, author: AuthorId, device: DeviceId) -> None:
        """Note the newest receipt of another person in a circle's mailbox. Members renew theirs daily."""
        if self._posted.get(circle) != (time_ms, author, device):
            self._env.store.changes.tell(Topic.CLOCKS)
        self._posted[circle] = (time_ms, author, device)

    def gone(self, device: DeviceId) -> None:
        """Forget a device that has disconnected."""
        self._began.pop(device, None)
        self._agreed.pop(device, None)

    def has_jumped(self) -> bool:
        """Tell whether this clock was set, or the machine slept long, since the last call."""
        before, self._last_start = self._last_start, self._start()
        return abs(before - self._last_start) > MAX_AHEAD_MS

    def witnesses(self) -> dict[DeviceId, AuthorId]:
        """Find the known people's devices that show this clock to be about right, unless most disagree."""
        if abs(self.off_ms() or 0) > HOUR_MS:
            return {}
        known, now = self._people.view.neighbours, self._env.now()
        agreeing = {
            device: self._author(device) for device, off in self._offsets().items() if abs(off) <= HOUR_MS
        }
        recent = range(now - REFUSED_AHEAD_MS, now + HOUR_MS)
        agreeing |= {device: author for time, author, device in self._posted.values() if time in recent}
        return {device: author for device, author in agreeing.items() if author in known}

    def off_ms(self) -> int | None:
        """Measure how far this clock is ahead of most devices (negative: behind); None if it is neither."""
        offsets = self._offsets()
        # A device that has named only the hour has no say on minutes.
        by_hours = _majority(offsets.values(), HOUR_MS)
        told = _majority([off for device, off in offsets.items() if device in self._began], MAX_AHEAD_MS)
        return by_hours or (told if told and abs(told) <= 2 * HOUR_MS else None)

    def alerts(self) -> list[Alert]:
        """Name the computers whose clocks disagree. One against one, either may be wrong."""
        own, offsets = self.off_ms(), self._offsets()
        differing = {device: off for device, off in offsets.items() if abs(off) > MAX_AHEAD_MS}
        if own is not None and len(differing) > 1:
            names = sorted({self._called(device) for device, off in differing.items() if off * own > 0})
            text = f"this computer's clock is {_difference(own)} {short_list(names, _MAX_NAMED_DEVICES)}"
            return [Alert(CLOCK, text, "set the date and time of this computer")]
        step = (
            "correct the clock that is wrong" if own else "have the date and time of that computer corrected"
        )
        return [
            Alert(CLOCK, f"the clock of {self._called(device)} is {_difference(-off)} this one", step)
            for device, off in differing.items()
            if own or self._author(device) in self._people.view.neighbours
        ][:_MAX_NAMED_DEVICES]

    def warning(self) -> str | None:
        """Warn about the clock when an item is published for others; None if it is right."""
        if (off := self.off_ms()) is None or not (alerts := self.alerts()):
            return None
        return f"{alerts[0].text}{', so others may see your work late' if off > 0 else ''}; {alerts[0].next}"

    def refusals(self, people: Collection[AuthorId]) -> list[str]:
        """Warn of these people's computers that refuse this one's new records for their date."""
        return [
            f"the clock of {self._called(device)} is {_difference(-off)} this one;"
            " it ignores this change until the wrong clock is corrected"
            for device, off in self._offsets().items()
            if off > REFUSED_AHEAD_MS and self._author(device) in people
        ]

    def _offsets(self) -> dict[DeviceId, int]:
        """Measure how far this clock is ahead of each connected device. Strangers count only if alone."""
        here, starts = self._start(), self._agreed | self._began
        connected = [device for device in starts if device in self._network.connections]
        known = [device for device in connected if self._author(device) in self._people.view.neighbours]
        return {device: here - starts[device] for device in known or connected}

    def _author(self, device: DeviceId) -> AuthorId:
        return self._network.connections[device].peer.author

    def _called(self, device: DeviceId) -> str:
        view, author = self._people.view, self._author(device)
        return (
            f"your computer {device.hex()[:8]}" if author == view.me else f"{view.name(author)[0]}'s computer"
        )

    def _start(self) -> int:
        return self._env.now() - self._elapsed_ms()

    def _elapsed_ms(self) -> int:
        return int(self._env.monotonic() * 1000)


def _majority(offsets: Collection[int], least: int) -> int | None:
    """Return the offset that more than half reach in one direction, if it is beyond `least`."""
    ordered = sorted(offsets) or [0]
    low, high = ordered[(len(ordered) - 1) // 2], ordered[len(ordered) // 2]
    return low if low > least else high if high < -least else None


def _difference(off_ms: int) -> str:
    hours, minutes = divmod(round(abs(off_ms) / 60_000), 60)
    span = (
        f"{round(hours / 24)} days"
        if hours >= 48
        else f"{hours} h {minutes} min"
        if hours
        else f"{minutes} min"
    )
    return f"{span} {'ahead of' if off_ms > 0 else 'behind'}"
