"""The process of one benchmark. It prints each figure at once, so that a failure loses none."""

from __future__ import annotations

import signal
import sys
from importlib import import_module

from bench.machine import facts
from bench.report import TABLE_HEAD, Figure, Skipped, write
from bench.sizes import SIZE

SKIPPED = 77
"""The exit status, as in Automake."""


def measure(name: str) -> int:
    figures: list[Figure] = []
    try:
        for figure in import_module(f"bench.{name}").run():
            print(figure.row() if figures else f"{TABLE_HEAD}\n{figure.row()}", flush=True)
            figures.append(figure)
    except Skipped as reason:
        print(f"Skipped: {reason}. See docs/performance.md.")
        return SKIPPED
    finally:
        if figures:
            write(name if SIZE == "usual" else f"{name}-{SIZE}", figures, facts())
    return 0


if __name__ == "__main__":
    # An exception ends the benchmark's daemons, and shows where it waited.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    sys.exit(measure(sys.argv[1]))
