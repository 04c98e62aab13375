"""Act, settle, assert: an event loop that knows when the daemons in this process have nothing left to do.

Work is counted from its start to its end: jobs of thread pools, the daemon's own threads, the store's writer,
and bytes between sockets. A worker process counts through the thread that waits for it. While there is none,
`settle` moves the loop's clock to the next timer. Work outside is unseen: other processes, servers in a
test's own threads, and events of the file system.
"""

from __future__ import annotations

import asyncio
import math
import queue
import selectors
import socket
import sys
import threading
import time
import traceback
from collections.abc import Callable, Coroutine, Iterator
from concurrent.futures import thread as pools
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from types import SimpleNamespace
from typing import Any, TypeVar

from pknd.storage.store.engine import writer

if sys.platform == "win32":
    from pkn_system.windows.event_loop import EventLoop
else:
    EventLoop = asyncio.SelectorEventLoop

T = TypeVar("T")

HORIZON_SECONDS = 3.0
"""Longer than the pauses in which a daemon gathers work, and shorter than its timeouts."""
DEADLINE_SECONDS = 60.0
_LOOK_SECONDS = 0.002
"""Between two looks at bytes on their way, which arrive without a word to the loop."""
_RARE_LOOK_SECONDS = 0.05
"""Between two looks at threads. They wake the loop as their work ends, but a cancelled job does not."""
_DELIVERY_SECONDS = 0 if sys.platform == "linux" else 0.01
"""Only Linux tells what is on its way between sockets. Elsewhere silence has to do."""
_STANDING_THREADS = frozenset({"pkn-write", "pkn-watchdog", "pkn-pipe", "folder events"})
"""These wait for most of their lives. Any other thread of the daemon is work until it ends."""

_lock = threading.RLock()
_work: dict[object, threading.Thread | None] = {}
"""What is under way, and the thread that has it."""
_pauses: dict[_Writes, float] = {}
"""Writers without work, and when they begin to erase and tidy."""
_waiting_for_work: set[SettlingLoop] = set()


async def settle(seconds: float = HORIZON_SECONDS) -> None:
    """Return when all work is done, and all that timers begin in `seconds` of rest.

    The rest takes no real time. The time that work takes comes on top, so a slow machine does no less.
    """
    loop = asyncio.get_running_loop()
    assert isinstance(loop, SettlingLoop), "use settling.run in place of asyncio.run"
    await loop.settle(seconds)


async def leap(seconds: float) -> None:
    """Move the loop's clock on in one step, between two settled states."""
    loop = asyncio.get_running_loop()
    assert isinstance(loop, SettlingLoop)
    await settle()
    loop.skipped += seconds
    await settle()


@contextmanager
def as_work() -> Iterator[None]:
    """Count a block as work, so that the clock skips nothing while another process is awaited."""
    _begin(work := object(), None)
    try:
        yield
    finally:
        _end(work)


def run(work: Coroutine[Any, Any, T]) -> T:
    """Like `asyncio.run`, on a loop that can settle."""
    with asyncio.Runner(loop_factory=SettlingLoop) as runner:
        return runner.run(work)


@dataclass(eq=False)
class _Waiter:
    settled: asyncio.Future[None]
    rest: float
    deadline: float


class SettlingLoop(EventLoop):
    """A loop whose clock is `skipped` seconds ahead of the machine's."""

    _ready: Any
    _selector: Any
    _write_to_self: Callable[[], None]

    def __init__(self) -> None:
        self.skipped = 0.0
        self.is_settling = asyncio.Event()
        self.shortest_next_rest = 0.0
        self._waiters: list[_Waiter] = []
        super().__init__()
        self._wait: Callable[[float | None], list[tuple[selectors.SelectorKey, int]]] = self._selector.select
        self._selector.select = self._select

    def time(self) -> float:
        return time.monotonic() + self.skipped

    async def settle(self, seconds: float) -> None:
        rest = max(seconds, self.shortest_next_rest)
        self.shortest_next_rest = 0.0
        waiter = _Waiter(self.create_future(), rest, time.monotonic() + DEADLINE_SECONDS)
        self._waiters.append(waiter)
        self.is_settling.set()
        try:
            await waiter.settled
        finally:
            self._waiters.remove(waiter)
            if not self._waiters:
                self.is_settling.clear()

    def _select(self, timeout: float | None) -> list[tuple[selectors.SelectorKey, int]]:
        """Wait for sockets until the next timer is due. If nothing can come, skip that time."""
        waiters = [one for one in self._waiters if not one.settled.done()]
        if waiters and time.monotonic() > waiters[0].deadline:
            self._give_up(waiters[0])
            return []
        if not waiters or timeout == 0:
            return self._wait(timeout)
        next_timer = math.inf if timeout is None else timeout
        with _lock:
            # In this order: work tells the loop of its result before it ends.
            if is_working := bool(_under_way()):
                _waiting_for_work.add(self)
            elif not self._sending():
                events = self._wait(_DELIVERY_SECONDS)
                if not events and not self._ready:
                    self._rest(next_timer, waiters)
                return events
        try:
            return self._wait(min(next_timer, _RARE_LOOK_SECONDS if is_working else _LOOK_SECONDS))
        finally:
            with _lock:
                _waiting_for_work.discard(self)

    def _rest(self, next_timer: float, waiters: list[_Waiter]) -> None:
        now = time.monotonic()
        pauses = (end - now for end in _pauses.values())
        step = max(0, min(next_timer, *pauses, *(one.rest for one in waiters)))
        for waiter in waiters:
            if waiter.rest <= 0:
                waiter.settled.set_result(None)
            waiter.rest -= step
        self.skipped += step
        for writes in list(_pauses):
            _pauses[writes] -= step
            if _pauses[writes] <= time.monotonic():
                writes.put(_PAUSE_IS_OVER)

    def _sending(self) -> list[str]:
        """Name the TCP connections with bytes that have not reached the other end."""
        descriptors = list(self._selector.get_map())
        found = [name for one in descriptors if _unacknowledged(one) and (name := _acknowledge(one))]
        if found:
            for one in descriptors:
                _acknowledge(one)
        return found

    def _give_up(self, waiter: _Waiter) -> None:
        with _lock:
            busy = [*map(_doing, _under_way()), *self._sending(), *map(repr, self._ready)]
            # A thread that hangs fails this test alone.
            _work.clear()
        told = "\n".join(busy) or f"timers, with {waiter.rest:.1f} s of rest to go"
        waiter.settled.set_exception(AssertionError(f"not settled in {DEADLINE_SECONDS:.0f} s:\n{told}"))


def _under_way() -> list[threading.Thread | None]:
    # A pool that shuts down never runs its cancelled jobs.
    for job in [one for one in _work if isinstance(one, pools._WorkItem) and one.future.cancelled()]:
        del _work[job]
    return list(_work.values())


def _doing(thread: threading.Thread | None) -> str:
    frame = None if thread is None else sys._current_frames().get(thread.ident or 0)
    if thread is None or frame is None:
        return "a job that waits for its thread"
    return f"thread {thread.name}:\n{''.join(traceback.format_stack(frame, limit=6))}"


def _unacknowledged(descriptor: int) -> bool:
    if sys.platform == "linux":
        import fcntl
        import termios

        with suppress(OSError):  # a listener or a pipe
            return any(fcntl.ioctl(descriptor, termios.TIOCOUTQ, bytes(4)))
    return False


def _acknowledge(descriptor: int) -> str | None:
    """Have a TCP connection send the acknowledgement that it delays, and name it. Others give None."""
    if sys.platform == "linux":
        with suppress(OSError):
            connection = socket.socket(fileno=descriptor)
            try:
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
                return f"bytes from {connection.getsockname()} to {connection.getpeername()}"
            finally:
                connection.detach()
    return None


def _begin(work: object, thread: threading.Thread | None) -> None:
    with _lock:
        _work[work] = thread


def _end(work: object) -> None:
    with _lock:
        _work.pop(work, None)
        while _waiting_for_work and not _work:
            _waiting_for_work.pop()._write_to_self()


_PAUSE_IS_OVER = object()


class _Writes(queue.SimpleQueue[object]):
    """The queue of a store's writer. The writer works unless it waits here, and its pauses can be skipped."""

    _writer: threading.Thread | None = None

    def put(self, item: object, block: bool = True, timeout: float | None = None) -> None:
        with _lock:
            _pauses.pop(self, None)
            # None closes the writer. Its sender waits for that.
            if item is not None:
                _begin(self, self._writer)
            super().put(item)

    def get(self, block: bool = True, timeout: float | None = None) -> object:
        self._writer = threading.current_thread()
        with _lock:
            if block and self.empty():
                _end(self)
                if timeout is not None:
                    _pauses[self] = time.monotonic() + timeout
        try:
            item = super().get(block, timeout)
        except queue.Empty:
            item = _PAUSE_IS_OVER
        with _lock:
            _pauses.pop(self, None)
            _begin(self, self._writer)
        if item is _PAUSE_IS_OVER:
            raise queue.Empty
        return item

    def get_nowait(self) -> object:
        return self.get(block=False)


def install() -> None:
    """Begin to count the work of threads."""
    make_job, run_job, start = pools._WorkItem.__init__, pools._WorkItem.run, threading.Thread.start
    write_all = writer.GroupWriter._process_queue

    def make_counted(job: Any, *arguments: Any) -> None:
        make_job(job, *arguments)
        # The pools of a synchronous test are no daemon's.
        on_loop = isinstance(asyncio._get_running_loop(), SettlingLoop)
        if on_loop or threading.current_thread() is not threading.main_thread():
            _begin(job, None)

    def run_counted(job: Any, *arguments: Any) -> None:
        # Around the whole job, since its future is done before the loop is told.
        with _lock:
            if job in _work:
                _begin(job, threading.current_thread())
        try:
            run_job(job, *arguments)
        finally:
            _end(job)

    def start_counted(thread: Any) -> None:
        target = getattr(thread, "_target", None)
        is_daemons = (getattr(target, "__module__", None) or "").startswith("pknd.")
        if is_daemons and thread.name not in _STANDING_THREADS:
            work = thread.run

            def run_to_end() -> None:
                try:
                    work()
                finally:
                    _end(thread)

            thread.run = run_to_end
            _begin(thread, thread)
        start(thread)

    def write_counted(group: Any) -> None:
        try:
            write_all(group)
        finally:
            _end(group._jobs)

    for owner, name, counted in (
        (pools._WorkItem, "__init__", make_counted),
        (pools._WorkItem, "run", run_counted),
        (threading.Thread, "start", start_counted),
        (writer.GroupWriter, "_process_queue", write_counted),
        (writer, "queue", SimpleNamespace(SimpleQueue=_Writes, Empty=queue.Empty)),
    ):
        setattr(owner, name, counted)
