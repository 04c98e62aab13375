"""Facts and small pictures of foreign files, read by a process that can do nothing else."""

from __future__ import annotations

import contextlib
import json
import subprocess
import sys
import threading
from collections.abc import Callable, Sequence
from typing import IO

from pkn_protocol.control.status import LogLevel
from pkn_protocol.file_formats import PDF, FileFormat
from pknd.base import log
from pknd.formats.media.facts import Facts, Problem, unpacked
from pknd.formats.media.process import (
    ASK,
    BYTES,
    DONE,
    FAILED,
    HEAD,
    MOST_READ_BYTES,
    PART,
    READ,
    SECONDS,
    send,
)

Read = Callable[[int, int], bytes]
"""Reads so many bytes from a place on, fewer at the end."""
IDLE_SECONDS = 30
"""An import asks again within this; a process that waits costs 60 MB."""
_GRACE_SECONDS = 5
"""For a process to begin, and for one that has switched off its own alarm."""
_MOST_ANSWER_BYTES = 32 * 1024 * 1024
_MOST_FAILURES = 5
"""Lines in the log for one file."""
_KINDS = ("image/", "audio/", "video/")
_OTHERS = frozenset({PDF, "application/ogg"})


def is_medium(media_type: str) -> bool:
    """Tell whether a file of this type states a size, a duration or a number of pages."""
    return (media_type.startswith(_KINDS) and media_type != "image/svg+xml") or media_type in _OTHERS


class MediaReader:
    """One process for many files, begun when the first one comes, and again when it has died.

    It is ended when nothing was asked for half a minute. Several threads may ask; they wait for each other.
    """

    def __init__(
        self,
        *,
        seconds: float = SECONDS + _GRACE_SECONDS,
        idle_seconds: float = IDLE_SECONDS,
        command: Sequence[str] = (sys.executable, "-P", "-m", "pknd.formats.media.process"),
    ) -> None:
        self._seconds = seconds
        self._idle_seconds = idle_seconds
        self._rest: threading.Timer | None = None
        self._command = command
        self._lock = threading.Lock()
        self._process: subprocess.Popen[bytes] | None = None
        self._closed = threading.Event()

    @property
    def process(self) -> int | None:
        """The number of the process."""
        return None if self._process is None else self._process.pid

    def facts(self, media_type: str, read: Read, size: int, *, text: bool = True) -> Facts | None:
        """Read what a file says of itself; None where it cannot be read. Blocking, for a thread. `text`: also
        all that one can read in it, which may take seconds."""
        answer = self.ask({"do": "facts", "type": media_type, "size": size, "text": text}, read, size)
        if not answer:
            return None
        try:
            return unpacked(answer)
        except ValueError:
            return None

    def document(self, kind: FileFormat, read: Read, size: int) -> Facts:
        """Read the text, title and date of a document, or why that fails. Blocking, for a thread."""
        return self.facts(kind.media_type, read, size) or Facts(problem=Problem.READER)

    def small_picture(self, media_type: str, read: Read, size: int, *, most: int) -> bytes | None:
        """Make a small JPEG of a picture or a cover; None where there is none. Blocking, for a thread."""
        request = {"do": "small", "type": media_type, "size": size, "most": most}
        return self.ask(request, read, size) or None

    def close(self) -> None:
        """End the process; who waits for it gets nothing."""
        self._closed.set()
        if (process := self._process) is not None:
            process.kill()
        with self._lock:
            if self._rest is not None:
                self._rest.cancel()
            self._end()

    def ask(self, request: dict[str, object], read: Read, size: int) -> bytes | None:
        """Let the process do what a request says with a file; None or nothing where it cannot. Blocking."""
        with self._lock:
            if self._rest is not None:
                self._rest.cancel()
            try:
                return self._answer(request, read, size)
            finally:
                if self._process is not None:
                    self._rest = _timer(self._idle_seconds, self._end_idle)

    def _end_idle(self) -> None:
        timer = threading.current_thread()
        with self._lock:
            # Another file may have come while this one waited.
            if self._rest is timer:
                self._end()

    def _answer(self, request: dict[str, object], read: Read, size: int) -> bytes | None:
        for _ in range(2):
            began = self._process is None
            process = self._started()
            if process is None:
                return None
            watch = _timer(self._seconds, process.kill)
            try:
                return _exchange(process, request, read, size)
            except _Ended as error:
                self._end()
                # One that ended before it was asked is followed by another.
                if began or error.has_read:
                    log.event("media.not_read", LogLevel.INFO, type=str(request.get("type")), size=size)
                    return None
            except BaseException:
                # The file cannot be read on: the process waits for a part of it.
                self._end()
                raise
            finally:
                watch.cancel()
        return None

    def _started(self) -> subprocess.Popen[bytes] | None:
        if self._closed.is_set():
            return None
        if self._process is None:
            try:
                self._process = subprocess.Popen(
                    self._command,
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                    stderr=subprocess.DEVNULL,
                    cwd="/",
                    env={},
                    # An interrupt from the terminal is for the daemon, which ends this one in its turn.
                    start_new_session=True,
                )
            except OSError as error:
                log.failure("media.no_process", error)
            if self._closed.is_set() and self._process is not None:
                # It was closed meanwhile, and whoever did that waits.
                self._process.kill()
        return self._process

    def _end(self) -> None:
        process, self._process = self._process, None
        if process is None:
            return
        process.kill()
        for pipe in (process.stdin, process.stdout):
            if pipe is not None:
                with contextlib.suppress(OSError):
                    pipe.close()
        process.wait()


def _timer(seconds: float, act: Callable[[], None]) -> threading.Timer:
    timer = threading.Timer(seconds, act)
    timer.daemon = True
    timer.start()
    return timer


class _Ended(Exception):
    """The process has died; `has_read`: over this file."""

    def __init__(self, *, has_read: bool) -> None:
        super().__init__("the process has ended")
        self.has_read = has_read


def _exchange(process: subprocess.Popen[bytes], request: dict[str, object], read: Read, size: int) -> bytes:
    """Ask, and give the process the parts of the file that it wants."""
    has_read, failures = False, 0
    if process.stdin is None or process.stdout is None:
        raise _Ended(has_read=True)
    try:
        send(process.stdin, ASK, json.dumps(request).encode())
        while True:
            letter, data = _received(process.stdout)
            if letter == DONE:
                return data
            if letter == FAILED:
                if (failures := failures + 1) <= _MOST_FAILURES:
                    why = data[:100].decode("ascii", "replace")
                    log.event("media.failed", LogLevel.INFO, type=str(request.get("type")), why=why)
                continue
            if letter != READ or len(data) != PART.size:
                raise _Ended(has_read=True)
            has_read = True
            at, count = PART.unpack(data)
            if count > MOST_READ_BYTES or at + count > size:
                raise _Ended(has_read=True)
            send(process.stdin, BYTES, read(at, count))
    except OSError as error:
        raise _Ended(has_read=has_read) from error


def _received(source: IO[bytes]) -> tuple[bytes, bytes]:
    head = source.read(HEAD.size)
    if len(head) < HEAD.size:
        raise BrokenPipeError
    letter, length = HEAD.unpack(head)
    if length > _MOST_ANSWER_BYTES:
        raise _Ended(has_read=True)
    data = source.read(length)
    if len(data) < length:
        raise BrokenPipeError
    return letter, data
