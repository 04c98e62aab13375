"""The daemon's event loop on Windows."""

import asyncio
import select
import selectors
import sys
import threading
from collections.abc import Iterable, Sequence
from itertools import batched

assert sys.platform == "win32"

_MAX_SOCKETS_PER_SELECT = 512
"""Maximum number of sockets in one call of `select`. It is FD_SETSIZE in Python's build for Windows.

With one more socket, the call would raise an error in the event loop, and the daemon would end.
"""
_POLL_SECONDS = 0.01


class EventLoop(asyncio.SelectorEventLoop):
    """Event loop whose sockets can be duplicated and handed over to other code.

    The default loop on Windows prevents that, because it binds each socket to an I/O completion port for
    good.
    """

    def __init__(self) -> None:
        super().__init__(_ManySocketsSelector())
        # Reentrant, since a signal's handler may interrupt the holder.
        self._waking = threading.RLock()

    def _write_to_self(self) -> None:
        # A thread wakes the loop with a byte on a socket. Wine refuses a send while another is in progress,
        # and asyncio takes that for a full buffer. The loop would then sleep until its next timer.
        with self._waking:
            super()._write_to_self()  # type: ignore[misc]


class _ManySocketsSelector(selectors.SelectSelector):
    """Selector that can handle more than `_MAX_SOCKETS_PER_SELECT` sockets.

    It splits the sockets into groups of that size. It waits on the first group, and polls the other groups.
    """

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        if len(self.get_map()) <= _MAX_SOCKETS_PER_SELECT:
            return super().select(timeout)
        first, *others = batched(self.get_map().values(), _MAX_SOCKETS_PER_SELECT)
        ready = [key_and_events for group in others for key_and_events in _select_ready(group, 0)]
        seconds = _POLL_SECONDS if timeout is None else min(max(timeout, 0), _POLL_SECONDS)
        return [*ready, *_select_ready(first, 0 if ready else seconds)]


def _select_ready(
    keys: Sequence[selectors.SelectorKey], seconds: float
) -> Iterable[tuple[selectors.SelectorKey, int]]:
    readers = [key.fd for key in keys if key.events & selectors.EVENT_READ]
    writers = [key.fd for key in keys if key.events & selectors.EVENT_WRITE]
    readable, writable, failed_sockets = map(set, select.select(readers, writers, writers, seconds))
    writable |= failed_sockets
    for key in keys:
        if events := selectors.EVENT_READ * (key.fd in readable) | selectors.EVENT_WRITE * (
            key.fd in writable
        ):
            yield key, events
