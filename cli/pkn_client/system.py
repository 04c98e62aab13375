"""Users, processes and terminals: calls that differ between systems."""

from __future__ import annotations

import os
import signal
from pathlib import Path

user_id = os.geteuid


def is_running(pid: int) -> bool:
    """Tell whether a process of this user has the number."""
    try:
        os.kill(pid, 0)
    except (OSError, OverflowError):
        return False
    # A zombie waits to be collected, which in a container without an init may take for ever.
    return _stat_field(pid, 3) != "Z"


def terminal_name(descriptor: int) -> str:
    """Name a terminal with its session and that one's start, since names and process ids are used again."""
    session = os.getsid(0)
    device = os.ttyname(descriptor).removeprefix("/dev/").replace("/", "-")
    return f"{device}-{session}-{_stat_field(session, 22)}"


def ignore_interrupts() -> None:
    """Leave Ctrl-C to the main thread, which waits for the daemon."""
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})


def _stat_field(pid: int, number: int) -> str:
    """Read a field by its number in proc(5); empty without /proc. Field 2 may hold spaces and parentheses."""
    try:
        return Path(f"/proc/{pid}/stat").read_text("ascii", "replace").rpartition(")")[2].split()[number - 3]
    except (OSError, IndexError):
        return ""
