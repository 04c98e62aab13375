"""A process that reads pictures, recordings, films and documents: `python -m pknd.formats.media.process`.

With the argument `feeds` or `articles` it reads feeds or web pages instead, by other libraries.

Such files come from others, and the libraries that read them have had faults that let a file run code. So
they run here, with no more than the bytes of one file. Once it has begun, the process gives up what rights
its system lets it (SECURITY.md). It has at most 512 MiB and 20 seconds a file, and no environment.

The daemon asks in JSON for `facts`, a `small` picture, a document's `layout` or `picture`, or its `scanned`
pages and their `pixels` (`pknd.base.worker`).
The process asks for parts of the file (`R`: place, 8 bytes, and length, 4) and gets
them (`B`). It reports failures for the log (`F`).
"""

from __future__ import annotations

import io
import json
import struct
import sys
from collections.abc import Callable
from typing import Any, BinaryIO

from pkn_system import system
from pknd.base.worker import Pipes
from pknd.formats.media.preloading import import_eagerly, preload_and_confine

READ, BYTES, FAILED = b"R", b"B", b"F"
PART = struct.Struct(">QI")
MEMORY_BYTES = 512 * 1024 * 1024
SECONDS = 20
MAX_READ_BYTES = 1024 * 1024
_BUFFER_BYTES = 64 * 1024


class _Far(io.RawIOBase):
    """A file that the daemon reads for this process."""

    def __init__(self, pipes: Pipes, size: int) -> None:
        self._pipes = pipes
        self._size = size
        self._at = 0

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        at = offset + {io.SEEK_SET: 0, io.SEEK_CUR: self._at, io.SEEK_END: self._size}[whence]
        if at < 0:
            raise OSError("a place before the first byte")
        self._at = at
        return at

    def readinto(self, buffer: memoryview) -> int:  # type: ignore[override]
        count = min(len(buffer), self._size - self._at, MAX_READ_BYTES)
        if count <= 0:
            return 0
        self._pipes.send(READ, PART.pack(self._at, count))
        _, data = self._pipes.receive()
        buffer[: len(data)] = data
        self._at += len(data)
        return len(data)


def serve(pipes: Pipes, formats: str = "media") -> None:
    """Answer until there is nothing more."""
    import_eagerly()
    answered = {"media": _media_answers, "feeds": _feed_answers, "articles": _article_answers}[formats]()
    preload_and_confine(MEMORY_BYTES, lambda name: pipes.send(FAILED, f"late import of {name}".encode()))

    def answer(data: bytes) -> bytes:
        asked = json.loads(data)
        system.end_in_seconds(SECONDS)
        file = io.BufferedReader(_Far(pipes, asked["size"]), _BUFFER_BYTES)
        try:
            return answered[asked["do"]](file, asked)
        # The libraries raise whatever a damaged file makes them raise.
        except Exception as error:
            # Not its message, which may quote a private file.
            pipes.send(FAILED, type(error).__name__.encode())
            return b""
        finally:
            system.end_in_seconds(0)

    pipes.serve(answer)


_Answers = dict[str, Callable[[BinaryIO, dict[str, Any]], bytes]]


def _media_answers() -> _Answers:
    from pknd.formats.media.documents.layouts import picture_in
    from pknd.formats.media.parsers import facts_of, layout_of, small_picture
    from pknd.formats.media.scans import pixels, scanned_pages

    return {
        "facts": lambda file, asked: facts_of(file, asked["type"], asked["size"], text=asked["text"]),
        "layout": lambda file, asked: layout_of(file, asked["type"]),
        "picture": lambda file, asked: picture_in(file, asked["name"]),
        "small": lambda file, asked: small_picture(file, asked["type"], asked["most"]),
        "scanned": lambda file, asked: scanned_pages(file, asked["type"]),
        "pixels": lambda file, asked: pixels(file, asked["type"], *asked["page"]),
    }


def _feed_answers() -> _Answers:
    from pknd.formats.media.feed_lists import read_list
    from pknd.formats.media.feeds import read_feed

    return {
        "feed": lambda file, asked: read_feed(file.read(), asked["address"], asked["type"]),
        "list": lambda file, _: read_list(file.read()),
    }


def _article_answers() -> _Answers:
    from pknd.formats.media.articles import read_article

    return {"article": lambda file, asked: read_article(file.read(), asked["address"])}


if __name__ == "__main__":
    serve(Pipes.to_daemon(), *sys.argv[1:])
