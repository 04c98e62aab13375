"""Lookup of the process id of a home's daemon, also while it starts or stops."""

from __future__ import annotations

from pathlib import Path

from pkn_system import system

# pknd's lock on the home, which holds its process id.
_LOCK_FILE_NAME = "lock"


def find_daemon_pid(home: Path) -> int | None:
    """Return the id of the daemon's process; None if there is none.

    This does not try the lock: a daemon that starts at that moment would find the home in use.
    """
    try:
        pid = int((home / _LOCK_FILE_NAME).read_bytes()[:20])
    except (OSError, ValueError):
        return None
    if not system.is_running(pid):
        return None
    # Another program may have this number by now.
    command = system.command_line(pid)
    return pid if command is None or "pknd" in command else None
