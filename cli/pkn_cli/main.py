"""Entry point of `pkn`."""

from __future__ import annotations

import gc

_OBJECTS_BEFORE_COLLECTION = 100_000
"""Most commands end before they make so many. Their objects are loaded modules, which are no garbage."""


def main() -> None:
    """Run the command line, and end the process with the exit status."""
    gc.set_threshold(_OBJECTS_BEFORE_COLLECTION)
    from pkn_cli.root import pkn
    from pkn_system import system

    system.prepare_streams()
    try:
        pkn.main()
    finally:
        # Python's last collections would take a tenth of a command's time.
        gc.freeze()
