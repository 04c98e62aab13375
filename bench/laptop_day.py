"""Seconds until a laptop meets its server after each event of a day, beside Syncthing's. Needs root.

Usage: python -m bench.laptop_day
"""

from __future__ import annotations

import json
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.support.internet import internet
from tests.support.laptop_day import LaptopDay
from tests.support.syncthing import Syncthing, version

_STAY_SECONDS = 60
"""At each place, and asleep. Syncthing slows down for a device that it dials more often."""


def _live(program: str) -> dict[str, float]:
    with tempfile.TemporaryDirectory() as work, internet(Path(work)) as net:
        day = LaptopDay(net, stay_seconds=_STAY_SECONDS)
        if program == "pkn":
            return day.live_with_pkn()
        laptop, server = (Syncthing(Path(work, name), Path(work, f"{name}-notes")) for name in "ab")
        with (
            server.roaming(day.server.namespace.name, laptop),
            laptop.roaming(day.laptop.namespace.name, server, day.home.address) as pid,
        ):
            return day.live(pid, laptop.meetings)


if __name__ == "__main__":
    programs = ["pkn", *([f"Syncthing {version()}"] if version() else [])]
    with ThreadPoolExecutor() as pool:
        for program, seconds in zip(programs, pool.map(_live, programs), strict=True):
            print(json.dumps({program: seconds}, ensure_ascii=False), flush=True)
