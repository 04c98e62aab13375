"""Threads beside the event loop: their priority, their heap, and calls back into the loop."""

from __future__ import annotations

import asyncio
import contextlib
import ctypes
import gc
import os
import sys
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

_NICENESS = 5
"""On Linux threads have a priority of their own. This gives a third of the weight of the event loop's thread,
so that new records wait less for the CPU while large contents are read."""
_ARENAS = -8
"""`M_ARENA_MAX` of glibc's malloc.h."""


def background_threads(count: int, name: str) -> ThreadPoolExecutor:
    """Make a pool of low-priority threads for CPU-heavy work; `shutdown` ends them."""
    return ThreadPoolExecutor(count, name, initializer=stand_back)


def usable_cores() -> int:
    """Count the cores that this process may use, which may be fewer than there are."""
    if hasattr(os, "sched_getaffinity"):
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1


def stand_back() -> None:
    """Give the calling thread a lower priority."""
    if sys.platform == "linux":
        with contextlib.suppress(OSError):
            os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), _NICENESS)


async def over(ended: asyncio.Future[Any]) -> None:
    """Wait until a thread's work ends, even if the caller is cancelled: the thread uses its files until
    then."""
    cancelled = False
    while not ended.done():
        try:
            await asyncio.wait((ended,))
        except asyncio.CancelledError:
            cancelled = True
    if cancelled:
        raise asyncio.CancelledError


def from_any_thread(listener: Callable[[], None]) -> Callable[[], None]:
    """Make a function that calls `listener` in the running event loop, from any thread."""
    loop = asyncio.get_running_loop()

    def tell() -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(listener)

    return tell


def release_free_memory() -> None:
    """Give the heap's free pages back to the system. Without glibc only Python's own go back."""
    # A single object in the interpreter's caches or free lists keeps an arena of 1 MiB.
    (getattr(sys, "_clear_internal_caches", None) or sys._clear_type_cache)()
    gc.collect()
    if sys.platform == "linux":
        malloc_trim = getattr(ctypes.CDLL(None), "malloc_trim", None)
        if malloc_trim is not None:
            malloc_trim(0)


def share_one_heap() -> None:
    """Make all threads allocate from one heap.

    A heap each would keep 2 to 3 MiB unused, and gain nothing while the interpreter runs one thread at a
    time. Without glibc this does nothing.
    """
    if sys.platform == "linux":
        mallopt = getattr(ctypes.CDLL(None), "mallopt", None)
        if mallopt is not None:
            mallopt(_ARENAS, 1)
