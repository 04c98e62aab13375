"""Users, processes and their limits: calls that differ between systems. Those for files are in `disk`."""

from __future__ import annotations

import os
import resource
import signal
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

user_id = os.geteuid
lower_priority = os.nice
end_in_seconds = signal.alarm
"""The default action of the alarm ends the process, whatever it does. 0 calls it off."""


def keep_new_files_private() -> None:
    """Let only the user read the files and folders that this process makes."""
    os.umask(0o077)


def on_stop_signals(loop: AbstractEventLoop, handle: Callable[[signal.Signals], None]) -> None:
    """Call `handle` on the loop whenever the process is asked to end."""
    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, handle, number)


def process_exists(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    except (PermissionError, OverflowError):
        pass
    return True


def allow_open_files(count: int) -> None:
    """Raise the limit of open files to `count`, as far as the system permits."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if 0 <= soft < count:
        wanted = count if hard == resource.RLIM_INFINITY else min(hard, count)
        with suppress(OSError, ValueError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))


def confine(memory_bytes: int) -> None:
    """Limit this process's memory, and forbid it new files, sockets and processes."""
    forbidden = (resource.RLIMIT_CORE, resource.RLIMIT_FSIZE, resource.RLIMIT_NPROC)
    for limit, value in {resource.RLIMIT_AS: memory_bytes, **dict.fromkeys(forbidden, 0)}.items():
        with suppress(ValueError, OSError):  # macOS has no limit of memory
            resource.setrlimit(limit, (value, value))
    resource.setrlimit(resource.RLIMIT_NOFILE, (0, 0))
