"""Comparison of this machine's clock with those of connected devices."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from pkn_protocol.reconciliation.sums import HOUR_MS, MOST_AHEAD_MS, comparison_instant
from pkn_protocol.records.ids import DeviceId


class Clocks:
    """Times of other devices, by `monotonic` seconds: a clock that is corrected agrees at once.

    `now` is this machine's clock in ms since 1970. `shown` is called when a device first shows its clock.
    """

    def __init__(
        self, *, now: Callable[[], int], monotonic: Callable[[], float], shown: Callable[[], None]
    ) -> None:
        self._shown = shown
        self._now = now
        self._monotonic = monotonic
        self._began: dict[DeviceId, int] = {}
        self._agreed: dict[DeviceId, int] = {}
        """This clock's own start when a device last named about the same hour."""

    def told(self, device: DeviceId, time_ms: int) -> None:
        """Note the time that a device has told."""
        if device not in self._began:
            self._shown()
        self._began[device] = time_ms - self._elapsed_ms()

    def compared(self, device: DeviceId, instant: int) -> None:
        """Note the hour that a device has named for a comparison; it shows only clocks that are hours off."""
        ahead = comparison_instant(self._now()) - instant
        if abs(ahead) <= HOUR_MS:
            if device not in self._agreed:
                self._shown()
            self._agreed[device] = self._now() - self._elapsed_ms()
        elif device not in self._began:
            self.told(device, self._now() - ahead)

    def gone(self, device: DeviceId) -> None:
        """Forget a device that has disconnected."""
        self._began.pop(device, None)
        self._agreed.pop(device, None)

    def is_confirmed(self, witnesses: Iterable[DeviceId]) -> bool:
        """Tell whether one of these devices shows that this clock is right now, to within a few hours."""
        here = self._now() - self._elapsed_ms()
        shown = (self._began.get(one, self._agreed.get(one)) for one in witnesses)
        is_shown = any(began is not None and abs(here - began) <= HOUR_MS for began in shown)
        return is_shown and abs(self.off_ms() or 0) <= HOUR_MS

    def off_ms(self) -> int | None:
        """Measure how far this clock is ahead (negative: behind); None while at least half of the devices
        agree."""
        here = self._now() - self._elapsed_ms()
        off = sorted((here - began for began in self._began.values()), key=abs)
        if not off or abs(off[(len(off) - 1) // 2]) <= MOST_AHEAD_MS:
            return None
        return off[(len(off) - 1) // 2]

    def warning(self) -> str | None:
        """Warn about the clock when an item is published for others; None if it is right."""
        off = self.off_ms()
        if off is None:
            return None
        hours, minutes = divmod(round(abs(off) / 60_000), 60)
        span = f"{hours} h {minutes} min" if hours else f"{minutes} min"
        if off < 0:
            return f"this computer's clock is {span} behind the others; correct it"
        return f"others see it {span} late, because this computer's clock is ahead; correct it"

    def _elapsed_ms(self) -> int:
        return int(self._monotonic() * 1000)
