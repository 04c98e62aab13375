"""Analysis of an import's texts on other cores, while the daemon signs and stores."""

from __future__ import annotations

import os
import pickle
import socket
import subprocess
import sys
import threading
from collections import deque
from collections.abc import Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor

from pkn_protocol.control.status import LogLevel
from pknd.base import log
from pknd.base.threads import usable_cores
from pknd.library.authoring.analysis import Analysed, Wording, analyse_items
from pknd.transfer.importing.analysis_process import message_of, read_message

CHARS_FOR_PROCESS = (600_000, 5_000_000, 20_000_000)
"""Text from which a first, second and third process saves more time than its start and its empty caches
cost. With more of them the daemon is the limit."""
PATIENCE_S = 60.0
"""For a reply. The longest text takes some seconds."""
_PART_ITEMS = 64
_PART_CHARS = 256 * 1024


class AnalysisPool:
    """The processes of one import. Without one, or when one fails, the calling thread does the work.

    All methods block. `close` may be called while another thread still uses the pool.
    """

    def __init__(self, *, cores: int | None = None, patience_s: float = PATIENCE_S) -> None:
        cores = cores or usable_cores()
        self._most = 0 if cores == 1 else cores
        self._patience_s = patience_s
        self._workers: deque[_Worker] = deque()
        self._lock = threading.Lock()

    def expect(self, chars: int) -> None:
        """Start as many processes as so much text is worth."""
        wanted = sum(chars >= least for least in CHARS_FOR_PROCESS)
        with self._lock:
            while len(self._workers) < min(wanted, self._most):
                try:
                    self._workers.append(_Worker(self._patience_s))
                except OSError as error:
                    log.event("import.no_process", LogLevel.WARNING, error=str(error))
                    self._most = 0

    def analyse(self, items: Sequence[Wording]) -> Iterator[Analysed]:
        """Begin the analysis now. The iterator waits for the results, in order."""
        asked = [(part, self._ask(part)) for part in _parts(items)]
        return (one for part, reply in asked for one in _results(part, reply))

    def close(self) -> None:
        with self._lock:
            self._most = 0
            while self._workers:
                self._workers.pop().close()

    def _ask(self, part: list[Wording]) -> Future[bytes | None] | None:
        with self._lock:
            self._workers.rotate()
            return self._workers[0].ask(message_of(part)) if self._workers else None


class _Worker:
    """A process, and the thread that exchanges messages with it."""

    def __init__(self, patience_s: float) -> None:
        self._socket, theirs = socket.socketpair()
        with theirs:
            try:
                self._process = subprocess.Popen(
                    (sys.executable, "-P", "-m", "pknd.transfer.importing.analysis_process"),
                    stdin=theirs.fileno(),
                    stdout=subprocess.DEVNULL,
                    stderr=subprocess.DEVNULL,
                    # Loading numpy would start threads that spin on each core.
                    env={**os.environ, "OPENBLAS_NUM_THREADS": "1"},
                    # An interrupt from the terminal is for the daemon, which ends this process.
                    process_group=0,
                )
            except OSError:
                self._socket.close()
                raise
        self._socket.settimeout(patience_s)
        self._replies = self._socket.makefile("rb")
        self._thread = ThreadPoolExecutor(1, "pkn-analysis")
        self._has_ended = False

    def ask(self, request: bytes) -> Future[bytes | None]:
        """Queue a request. Its reply is None if the process has ended or is silent."""
        return self._thread.submit(self._exchange, request)

    def close(self) -> None:
        self._end()
        self._thread.shutdown()
        self._replies.close()
        self._socket.close()
        self._process.wait()

    def _exchange(self, request: bytes) -> bytes | None:
        if self._has_ended:
            return None
        try:
            self._socket.sendall(request)
            reply = read_message(self._replies)
        except OSError:
            reply = None
        if reply is None and self._end():
            log.event("import.process_lost", LogLevel.WARNING)
        return reply

    def _end(self) -> bool:
        """Kill the process, and tell whether it was still in use."""
        was_used, self._has_ended = not self._has_ended, True
        self._process.kill()
        return was_used


def _parts(items: Sequence[Wording]) -> Iterator[list[Wording]]:
    part: list[Wording] = []
    chars = 0
    for item in items:
        part.append(item)
        chars += len(item.text or "")
        if len(part) >= _PART_ITEMS or chars >= _PART_CHARS:
            yield part
            part, chars = [], 0
    if part:
        yield part


def _results(part: Sequence[Wording], asked: Future[bytes | None] | None) -> list[Analysed]:
    reply = None if asked is None else asked.result()
    return analyse_items(part) if reply is None else pickle.loads(reply)  # noqa: S301 - from our own process
