"""A rate limiter with bursts (the generic cell rate algorithm of ITU-T I.371)."""

from __future__ import annotations


class Allowance:
    """A limit of `burst` events at once, refilled by one per `every` ms."""

    __slots__ = ("_every", "_full", "_window")

    def __init__(self, burst: int, every: int) -> None:
        self._every = every
        self._window = burst * every
        self._full = 0
        """Time at which the whole burst is available again."""

    def earliest(self, now: int) -> int:
        """Return the earliest time of the next event, which may be in the past."""
        # A time this far ahead means that the clock was set back.
        if self._full > now + self._window + self._every:
            self._full = now
        return self._full - self._window + self._every

    def take(self, now: int) -> None:
        self._full = max(self._full, now) + self._every
