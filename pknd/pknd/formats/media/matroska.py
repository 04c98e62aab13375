"""Matroska and WebM films: size, duration and title, which stand before the pictures."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from contextlib import suppress

from pknd.formats.capture.traces.changes import BadFormat, Read
from pknd.formats.media.facts import Facts

_SEGMENT, _INFO, _TRACKS, _TRACK, _VIDEO = 0x18538067, 0x1549A966, 0x1654AE6B, 0xAE, 0xE0
_SCALE, _DURATION, _TITLE, _WIDTH, _HEIGHT = 0x2AD7B1, 0x4489, 0x7BA9, 0xB0, 0xBA
_CLUSTER = 0x1F43B675
_MAX_ELEMENTS = 4096
_MAX_TEXT_BYTES = 4096


def matroska_facts(read: Read, size: int) -> Facts:
    """Read what a film says of itself."""
    found: dict[int, bytes] = {}
    with suppress(BadFormat):
        _collect(read, 0, size, found)
    scale = int.from_bytes(found.get(_SCALE, b""), "big") or 1_000_000
    length = found.get(_DURATION, b"")
    duration = struct.unpack(">f" if len(length) == 4 else ">d", length)[0] if len(length) in (4, 8) else None
    return Facts(
        title=" ".join(found.get(_TITLE, b"").decode("utf-8", "replace").split()),
        width=int.from_bytes(found.get(_WIDTH, b""), "big") or None,
        height=int.from_bytes(found.get(_HEIGHT, b""), "big") or None,
        duration_ms=None if duration is None else round(duration * scale / 1_000_000),
    )


def _collect(read: Read, begin: int, end: int, found: dict[int, bytes]) -> None:
    for kind, first, last in _elements(read, begin, end):
        if kind == _CLUSTER:
            return
        if kind in (_SEGMENT, _INFO, _TRACKS, _TRACK, _VIDEO):
            _collect(read, first, last, found)
        elif kind in (_SCALE, _DURATION, _TITLE, _WIDTH, _HEIGHT):
            found.setdefault(kind, read(first, min(last - first, _MAX_TEXT_BYTES)))


def _elements(read: Read, begin: int, end: int) -> Iterator[tuple[int, int, int]]:
    """List the elements of a part of a file: kind, first byte of the content, end."""
    at = begin
    for _ in range(_MAX_ELEMENTS):
        if at >= end:
            return
        kind, after = _number(read, at, keep_mark=True)
        length, first = _number(read, after, keep_mark=False)
        # All ones: a stream that was written before its length was known.
        last = end if length == (1 << 7 * (first - after)) - 1 else first + length
        if last > end:
            last = end
        yield kind, first, last
        at = last


def _number(read: Read, at: int, *, keep_mark: bool) -> tuple[int, int]:
    """Read a number whose first bits say how long it is, and the place behind it."""
    data = read(at, 8)
    if not data or not data[0]:
        raise BadFormat
    length = 9 - data[0].bit_length()
    if len(data) < length:
        raise BadFormat
    value = int.from_bytes(data[:length], "big")
    return (value if keep_mark else value & ((1 << 7 * length) - 1)), at + length
