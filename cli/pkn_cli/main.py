"""Entry point of `pkn`."""

from __future__ import annotations

import gc
import os
import sys

_GC_THRESHOLD = 100_000
"""Most commands end before they make so many. Their objects are loaded modules, which are no garbage."""


def main() -> None:
    """Run the command line, and end the process with the exit status."""
    gc.set_threshold(_GC_THRESHOLD)
    _open_closed_streams()
    from pkn_cli.root import pkn
    from pkn_system import system

    system.prepare_streams()
    try:
        pkn.main()
    finally:
        # Python's last collections would take a tenth of a command's time.
        gc.freeze()


def _open_closed_streams() -> None:
    """Treat a closed stream, as after `<&-`, like the null device. The next file would get its number."""
    for name, mode in (("stdin", "r"), ("stdout", "w"), ("stderr", "w")):
        if getattr(sys, name) is None:
            null = open(os.devnull, mode, encoding="utf-8")  # noqa: PTH123, SIM115 - it stays open
            setattr(sys, name, null)
