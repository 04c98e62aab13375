"""The interface for desktop notifications, which each system implements."""

from __future__ import annotations

import subprocess
import sys
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable

ANSWER_SECONDS = 5.0
"""Timeout for the system's notification service. One that takes longer counts as hanging."""


class Notifier(ABC):
    """Sender of desktop notifications.

    Methods run on the event loop, end within a few times `ANSWER_SECONDS`, and raise OSError.
    """

    caveat = ""
    """Instructions for the user, on a system that drops notifications without an error."""

    @abstractmethod
    async def connect(self) -> None:
        """Make sure that the desktop takes notifications now. This precedes each `show`."""

    @abstractmethod
    async def show(self, title: str, body: str, on_click: Callable[[], object]) -> None:
        """Show two lines of plain text. After TimeoutError they may still appear."""

    async def open_address(self, address: str) -> None:
        """Open an address in the user's browser."""
        # Some browsers keep their caller waiting until their last window closes.
        threading.Thread(target=_run_browser, args=(address,), daemon=True).start()

    async def close(self) -> None:
        """Disconnect from the desktop, until the next `connect`."""


def _run_browser(address: str) -> None:
    devnull = subprocess.DEVNULL
    command = (sys.executable, "-I", "-m", "webbrowser", "-t", address)
    subprocess.call(command, stdin=devnull, stdout=devnull, stderr=devnull, start_new_session=True)
