"""What every service of the daemon works with; time and randomness come from here and nowhere else."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from pkn_protocol.values import value_class
from pknd.storage.keys.secrets import Keys
from pknd.storage.store.store import Store


@value_class
class Environment:
    """`now` gives milliseconds since the epoch, `monotonic` seconds; `random_bytes` is the system's."""

    home: Path
    store: Store
    keys: Keys
    now: Callable[[], int]
    monotonic: Callable[[], float]
    random_bytes: Callable[[int], bytes]

    def random(self) -> float:
        """Draw a number from 0 up to 1."""
        return int.from_bytes(self.random_bytes(6)) / 2**48
