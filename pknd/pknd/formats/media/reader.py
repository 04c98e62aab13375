"""Facts and small pictures of foreign files, read by a process that can do nothing else."""

from __future__ import annotations

import itertools
import json
from collections.abc import Callable
from typing import NamedTuple

from pkn_protocol.control.status import LogLevel
from pkn_protocol.file_formats import PDF, FileFormat
from pknd.base import log
from pknd.base.worker import Pipes, ProcessKilled, Worker, WorkerFailed
from pknd.formats.media.facts import SIDES, Facts, unpacked
from pknd.formats.media.process import BYTES, FAILED, MAX_READ_BYTES, PART, READ, SECONDS
from pknd.formats.missing_text import Problem

Read = Callable[[int, int], bytes]
"""Reads so many bytes from a place on, fewer at the end."""
IDLE_SECONDS = 30
"""An import asks again within this; a process that waits costs 60 MB."""
_START_SECONDS = 60
"""A virus scanner reads each library when it is first loaded."""
_GRACE_SECONDS = 5
"""For a process to begin, and for one that has switched off its own alarm."""
_MAX_LOGGED_FAILURES = 5
"""Lines in the log for one file."""
_MAX_TRIES = 2
_MAX_PAGES = 100_000
_KINDS = ("image/", "audio/", "video/")
_OTHERS = frozenset({PDF, "application/ogg"})


def is_medium(media_type: str) -> bool:
    """Tell whether a file of this type states a size, a duration or a number of PDF pages."""
    return (media_type.startswith(_KINDS) and media_type != "image/svg+xml") or media_type in _OTHERS


class Pixels(NamedTuple):
    width: int
    height: int
    grey: bytes
    typed: str


class MediaReader:
    """One process for many files, begun when the first one comes, and again when it has died.

    It is ended when nothing was asked for half a minute. Several threads may ask; they wait for each other.
    A request whose process is killed is tried once more, or with `raises_kills` raises ProcessKilled.
    """

    def __init__(self, formats: str = "media", *, raises_kills: bool = False) -> None:
        self._raises_kills = raises_kills
        self._worker = Worker(
            "pknd.formats.media.process",
            formats,
            seconds=SECONDS + _GRACE_SECONDS,
            start_seconds=_START_SECONDS,
            idle_seconds=IDLE_SECONDS,
        )

    @property
    def process(self) -> int | None:
        """The number of the process."""
        return self._worker.pid

    def facts(self, media_type: str, read: Read, size: int, *, text: bool = True) -> Facts | None:
        """Read what a file says of itself; None where it cannot be read. Blocking, for a thread. `text`: also
        all that one can read in it, which may take seconds."""
        return _facts(self.ask({"do": "facts", "type": media_type, "size": size, "text": text}, read, size))

    def document(self, kind: FileFormat, read: Read, size: int) -> Facts:
        """Read the text, title and date of a document, or why that fails. Blocking, for a thread."""
        return self.facts(kind.media_type, read, size) or Facts(problem=Problem.READER)

    def layout(self, kind: FileFormat, read: Read, size: int) -> Facts:
        """Read a document as HTML, in place of its text. Blocking, for a thread."""
        answer = self.ask({"do": "layout", "type": kind.media_type, "size": size}, read, size)
        return _facts(answer) or Facts(problem=Problem.READER)

    def picture(self, name: str, read: Read, size: int) -> bytes | None:
        """Unpack one of the `pictures` of a layout. Blocking, for a thread."""
        return self.ask({"do": "picture", "name": name, "size": size}, read, size) or None

    def small_picture(self, media_type: str, read: Read, size: int, *, most: int) -> bytes | None:
        """Make a small JPEG of a picture or a cover; None where there is none. Blocking, for a thread."""
        request = {"do": "small", "type": media_type, "size": size, "most": most}
        return self.ask(request, read, size) or None

    def scanned_pages(self, media_type: str, read: Read, size: int) -> list[int] | None:
        """List the numbers of the pages that are pictures; None if that fails. Blocking, for a thread."""
        answer = self.ask({"do": "scanned", "type": media_type, "size": size}, read, size)
        return [number for number, is_so in enumerate(answer[:_MAX_PAGES], 1) if is_so] if answer else None

    def pixels(self, media_type: str, read: Read, size: int, *page: float) -> Pixels | None:
        """Draw a page as `scans.pixels` does; None if that fails. Blocking, for a thread."""
        answer = self.ask({"do": "pixels", "type": media_type, "size": size, "page": page}, read, size) or b""
        width, height = SIDES.unpack_from(answer.ljust(SIDES.size, b"\0"))
        if not SIDES.size < (end := SIDES.size + width * height) <= len(answer):
            return None
        return Pixels(width, height, answer[SIDES.size : end], answer[end:].decode(errors="replace"))

    def close(self) -> None:
        """End the process; who waits for it gets nothing."""
        self._worker.close()

    def ask(self, request: dict[str, object], read: Read, size: int) -> bytes | None:
        """Let the process do what a request says with a file; None or nothing where it cannot. Blocking."""
        media_type, failures = str(request.get("type")), itertools.count()

        def on_message(pipes: Pipes, letter: bytes, data: bytes) -> None:
            if letter == FAILED:
                if next(failures) < _MAX_LOGGED_FAILURES:
                    why = data[:100].decode("ascii", "replace")
                    log.event("media.failed", LogLevel.INFO, type=media_type, why=why)
                return
            if letter != READ or len(data) != PART.size:
                raise WorkerFailed("the message is of an unknown kind")
            at, count = PART.unpack(data)
            if count > MAX_READ_BYTES or at + count > size:
                raise WorkerFailed("the process asked for too much")
            pipes.send(BYTES, read(at, count))

        for _ in range(_MAX_TRIES):
            try:
                return self._worker.ask(json.dumps(request).encode(), on_message)
            except WorkerFailed as error:
                log.event("media.not_read", LogLevel.INFO, type=media_type, size=size, why=str(error))
                if not isinstance(error, ProcessKilled):
                    break
                if self._raises_kills:
                    raise
        return None


def _facts(answer: bytes | None) -> Facts | None:
    try:
        return unpacked(answer) if answer else None
    except ValueError:
        return None
