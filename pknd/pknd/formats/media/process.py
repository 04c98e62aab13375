"""Sandboxed process that parses media files and documents: `python -m pknd.formats.media.process`.

With the argument `feeds` or `articles`, the process parses feeds or web pages instead, with other libraries.

Such files come from other people, and parsers have had bugs that let a file run code. So the parsers run
here, with access only to the bytes of one file. After starting, the process drops all the rights that the
operating system lets it drop (SECURITY.md). It gets at most 512 MiB, 20 seconds a file, and no environment
variables.

The daemon sends JSON requests (`pknd.base.worker`). "facts" asks for metadata and text, and "small" for a
thumbnail. "layout" asks for a document as HTML, and "picture" for one of its pictures. "scanned" asks which
pages are scans, and "pixels" for the image of one page.

The process reads the file by asking the daemon for byte ranges.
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

READ = b"R"
"""Type of the message that asks the daemon for a `BYTE_RANGE` of the file."""
BYTES = b"B"
"""Type of the message in which the daemon sends the requested bytes."""
FAILED = b"F"
"""Type of the message that reports a failure for the daemon's log."""
BYTE_RANGE = struct.Struct(">QI")
"""The body of a `READ` message: an offset in 8 bytes, and a length in 4 bytes."""
MAX_MEMORY_BYTES = 512 * 1024 * 1024
TIMEOUT_SECONDS = 20
MAX_READ_BYTES = 1024 * 1024
_BUFFER_BYTES = 64 * 1024


class _PipedFile(io.RawIOBase):
    """A read-only file whose bytes are requested from the daemon through the pipes."""

    def __init__(self, pipes: Pipes, size: int) -> None:
        self._pipes = pipes
        self._size = size
        self._position = 0

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        position = offset + {io.SEEK_SET: 0, io.SEEK_CUR: self._position, io.SEEK_END: self._size}[whence]
        if position < 0:
            raise OSError("a place before the first byte")
        self._position = position
        return position

    def readinto(self, buffer: memoryview) -> int:  # type: ignore[override]
        count = min(len(buffer), self._size - self._position, MAX_READ_BYTES)
        if count <= 0:
            return 0
        self._pipes.send(READ, BYTE_RANGE.pack(self._position, count))
        _, data = self._pipes.receive()
        buffer[: len(data)] = data
        self._position += len(data)
        return len(data)


def serve(pipes: Pipes, formats: str = "media") -> None:
    """Load the parsers for `formats`, sandbox the process, and answer requests until the pipe closes."""
    import_eagerly()
    handlers = {"media": _media_handlers, "feeds": _feed_handlers, "articles": _article_handlers}[formats]()
    preload_and_confine(
        MAX_MEMORY_BYTES,
        lambda name: pipes.send(FAILED, f"late import of {name}".encode()),
        # The daemon sends feeds as UTF-8.
        guesses_encodings=formats != "feeds",
    )

    def handle_request(data: bytes) -> bytes:
        request = json.loads(data)
        system.set_exit_timer(TIMEOUT_SECONDS)
        file = io.BufferedReader(_PipedFile(pipes, request["size"]), _BUFFER_BYTES)
        try:
            return handlers[request["do"]](file, request)
        # The libraries raise whatever a damaged file makes them raise.
        except Exception as error:
            # Not its message, which may quote a private file.
            pipes.send(FAILED, type(error).__name__.encode())
            return b""
        finally:
            system.set_exit_timer(0)

    pipes.serve(handle_request)


_RequestHandlers = dict[str, Callable[[BinaryIO, dict[str, Any]], bytes]]


def _media_handlers() -> _RequestHandlers:
    from pknd.formats.media.documents.layouts import extract_picture
    from pknd.formats.media.parsers import extract_facts, extract_layout, make_thumbnail
    from pknd.formats.media.scans import flag_scanned_pages, render_page

    return {
        "facts": lambda file, request: extract_facts(
            file, request["type"], request["size"], text=request["text"]
        ),
        "layout": lambda file, request: extract_layout(file, request["type"]),
        "picture": lambda file, request: extract_picture(file, request["name"]),
        "small": lambda file, request: make_thumbnail(file, request["type"], request["most"]),
        "scanned": lambda file, request: flag_scanned_pages(file, request["type"]),
        "pixels": lambda file, request: render_page(file, request["type"], *request["page"]),
    }


def _feed_handlers() -> _RequestHandlers:
    from pknd.formats.media.feed_lists import parse_opml
    from pknd.formats.media.feeds import parse_feed

    return {
        "feed": lambda file, request: parse_feed(file.read(), request["address"], request["type"]),
        "list": lambda file, _: parse_opml(file.read()),
    }


def _article_handlers() -> _RequestHandlers:
    from pknd.formats.media.articles import read_article

    return {"article": lambda file, request: read_article(file.read(), request["address"])}


if __name__ == "__main__":
    serve(Pipes.to_daemon(), *sys.argv[1:])
