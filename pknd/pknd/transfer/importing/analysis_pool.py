"""Analysis of an import's texts on other cores, while the daemon signs and stores."""

from __future__ import annotations

import pickle
import threading
from collections import deque
from collections.abc import Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor

from pkn_protocol.control.status import LogLevel
from pkn_system import system
from pknd.base import log
from pknd.base.libraries.probe import DiagnosingWorker
from pknd.base.worker import ONE_THREAD_ENVIRONMENT, WorkerFailed
from pknd.library.publishing.analysis import AnalysisInput, TextAnalysis, analyse_items

MIN_CHARS_FOR_PROCESS = (600_000, 5_000_000, 20_000_000)
"""The amounts of text, in characters, that justify a first, a second and a third worker process.

A worker must save more time than it costs to start the worker and to fill its caches. With more than three
workers, the daemon is the bottleneck.
"""
REPLY_TIMEOUT_S = 60.0
"""Time to wait for a worker's reply. The longest text takes some seconds."""
_MAX_ITEMS_PER_CHUNK = 64
_MAX_CHARS_PER_CHUNK = 256 * 1024


class AnalysisPool:
    """Pool of worker processes that analyse the texts of one import.

    If there is no worker, or one fails, the calling thread does the work.

    All methods block. `close` may be called while another thread still uses the pool.
    """

    def __init__(self, *, cores: int | None = None, timeout_s: float = REPLY_TIMEOUT_S) -> None:
        cores = cores or system.usable_cores()
        self._max_workers = 0 if cores == 1 else cores
        self._timeout_s = timeout_s
        self._workers: deque[_QueuedWorker] = deque()
        self._lock = threading.Lock()

    def scale_for(self, chars: int) -> None:
        """Start as many processes as are worthwhile for `chars` characters of text."""
        worker_count = sum(chars >= threshold for threshold in MIN_CHARS_FOR_PROCESS)
        with self._lock:
            while len(self._workers) < min(worker_count, self._max_workers):
                self._workers.append(_QueuedWorker(self._timeout_s))

    def analyse(self, wordings: Sequence[AnalysisInput]) -> Iterator[TextAnalysis]:
        """Start analysing texts at once. Return an iterator that waits for the results, in order."""
        pending = [(chunk, self._submit_chunk(chunk)) for chunk in _split_into_chunks(wordings)]
        return (analysed for chunk, reply in pending for analysed in _collect_results(chunk, reply))

    def close(self) -> None:
        with self._lock:
            self._max_workers = 0
            while self._workers:
                self._workers.pop().close()

    def _submit_chunk(self, chunk: list[AnalysisInput]) -> Future[bytes | None] | None:
        with self._lock:
            self._workers.rotate()
            return self._workers[0].submit(pickle.dumps(chunk)) if self._workers else None


class _QueuedWorker:
    """A process, and the thread that exchanges messages with it."""

    def __init__(self, timeout_s: float) -> None:
        self._worker = DiagnosingWorker(
            "pknd.transfer.importing.analysis_process",
            seconds=timeout_s,
            # Loading numpy would start threads that spin on each core.
            environment=ONE_THREAD_ENVIRONMENT,
        )
        self._worker.start()
        self._thread = ThreadPoolExecutor(1, "pkn-analysis")

    def submit(self, request: bytes) -> Future[bytes | None]:
        """Queue a request. The future's result is None if the process has ended or times out."""
        return self._thread.submit(self._ask_worker, request)

    def close(self) -> None:
        self._worker.close()
        self._thread.shutdown()

    def _ask_worker(self, request: bytes) -> bytes | None:
        try:
            return self._worker.ask(request)
        except WorkerFailed as error:
            if not self._worker.closed:
                log.event("import.process_lost", LogLevel.WARNING, why=str(error))
                self._worker.close()
            return None


def _split_into_chunks(wordings: Sequence[AnalysisInput]) -> Iterator[list[AnalysisInput]]:
    chunk: list[AnalysisInput] = []
    chars = 0
    for analysis_input in wordings:
        chunk.append(analysis_input)
        chars += len(analysis_input.text or "")
        if len(chunk) >= _MAX_ITEMS_PER_CHUNK or chars >= _MAX_CHARS_PER_CHUNK:
            yield chunk
            chunk = []
            chars = 0
    if chunk:
        yield chunk


def _collect_results(
    chunk: Sequence[AnalysisInput], future: Future[bytes | None] | None
) -> list[TextAnalysis]:
    reply = None if future is None else future.result()
    return analyse_items(chunk) if reply is None else pickle.loads(reply)  # noqa: S301 - from our own process
