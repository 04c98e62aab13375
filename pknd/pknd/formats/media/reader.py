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
from pknd.formats.media.facts import SIZE_HEADER, Facts, decode_facts
from pknd.formats.media.process import BYTE_RANGE, BYTES, FAILED, MAX_READ_BYTES, READ, TIMEOUT_SECONDS
from pknd.formats.missing_text import ExtractionProblem

RangeReader = Callable[[int, int], bytes]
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
_MEDIA_TYPE_PREFIXES = ("image/", "audio/", "video/")
_OTHER_MEDIA_TYPES = frozenset({PDF, "application/ogg"})


def has_media_facts(media_type: str) -> bool:
    """Tell whether a file of this type states a size, a duration or a number of PDF pages."""
    return (
        media_type.startswith(_MEDIA_TYPE_PREFIXES) and media_type != "image/svg+xml"
    ) or media_type in _OTHER_MEDIA_TYPES


class PageImage(NamedTuple):
    width: int
    height: int
    grey: bytes
    embedded_text: str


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
            seconds=TIMEOUT_SECONDS + _GRACE_SECONDS,
            start_seconds=_START_SECONDS,
            idle_seconds=IDLE_SECONDS,
        )

    @property
    def pid(self) -> int | None:
        """The number of the process."""
        return self._worker.pid

    def read_facts(self, media_type: str, read: RangeReader, size: int, *, text: bool = True) -> Facts | None:
        """Read what a file says of itself; None where it cannot be read. Blocking, for a thread. `text`: also
        all that one can read in it, which may take seconds."""
        return _decode_reply(
            self.send_request({"do": "facts", "type": media_type, "size": size, "text": text}, read, size)
        )

    def read_document(self, file_format: FileFormat, read: RangeReader, size: int) -> Facts:
        """Read the text, title and date of a document, or why that fails. Blocking, for a thread."""
        return self.read_facts(file_format.media_type, read, size) or Facts(problem=ExtractionProblem.READER)

    def read_layout(self, file_format: FileFormat, read: RangeReader, size: int) -> Facts:
        """Read a document as HTML, in place of its text. Blocking, for a thread."""
        answer = self.send_request({"do": "layout", "type": file_format.media_type, "size": size}, read, size)
        return _decode_reply(answer) or Facts(problem=ExtractionProblem.READER)

    def extract_picture(self, name: str, read: RangeReader, size: int) -> bytes | None:
        """Unpack one of the `pictures` of a layout. Blocking, for a thread."""
        return self.send_request({"do": "picture", "name": name, "size": size}, read, size) or None

    def make_thumbnail(self, media_type: str, read: RangeReader, size: int, *, max_side: int) -> bytes | None:
        """Make a small JPEG of a picture or a cover; None where there is none. Blocking, for a thread."""
        request = {"do": "small", "type": media_type, "size": size, "most": max_side}
        return self.send_request(request, read, size) or None

    def find_scanned_pages(self, media_type: str, read: RangeReader, size: int) -> list[int] | None:
        """List the numbers of the pages that are pictures; None if that fails. Blocking, for a thread."""
        answer = self.send_request({"do": "scanned", "type": media_type, "size": size}, read, size)
        return (
            [number for number, is_scan in enumerate(answer[:_MAX_PAGES], 1) if is_scan] if answer else None
        )

    def render_page(self, media_type: str, read: RangeReader, size: int, *page: float) -> PageImage | None:
        """Draw a page as `scans.render_page` does; None if that fails. Blocking, for a thread."""
        answer = (
            self.send_request({"do": "pixels", "type": media_type, "size": size, "page": page}, read, size)
            or b""
        )
        width, height = SIZE_HEADER.unpack_from(answer.ljust(SIZE_HEADER.size, b"\0"))
        if not SIZE_HEADER.size < (end := SIZE_HEADER.size + width * height) <= len(answer):
            return None
        return PageImage(width, height, answer[SIZE_HEADER.size : end], answer[end:].decode(errors="replace"))

    def close(self) -> None:
        """End the process; who waits for it gets nothing."""
        self._worker.close()

    def send_request(self, request: dict[str, object], read: RangeReader, size: int) -> bytes | None:
        """Let the process do what a request says with a file; None or nothing where it cannot. Blocking."""
        media_type, failures = str(request.get("type")), itertools.count()

        def on_message(pipes: Pipes, message_kind: bytes, data: bytes) -> None:
            if message_kind == FAILED:
                if next(failures) < _MAX_LOGGED_FAILURES:
                    why = data[:100].decode("ascii", "replace")
                    log.event("media.failed", LogLevel.INFO, type=media_type, why=why)
                return
            if message_kind != READ or len(data) != BYTE_RANGE.size:
                raise WorkerFailed("the message is of an unknown kind")
            offset, count = BYTE_RANGE.unpack(data)
            if count > MAX_READ_BYTES or offset + count > size:
                raise WorkerFailed("the process asked for too much")
            pipes.send(BYTES, read(offset, count))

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


def _decode_reply(answer: bytes | None) -> Facts | None:
    try:
        return decode_facts(answer) if answer else None
    except ValueError:
        return None
