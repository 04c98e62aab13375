"""Removal of metadata from MP4, MOV, HEIC, AVIF and JPEG XL files, which consist of sections called boxes.

Boxes are overwritten with zeros and keep their length, since a video refers to its frames by offset.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from typing import NamedTuple

from pknd.formats.capture.traces.changes import BadFormat, Change, Read, blanked

_MAX_BOXES = 4096
_MAX_META_BYTES = 4 * 1024 * 1024
_XMP = bytes.fromhex("be7acfcb97a942e89c71999491e3afac")
_TITLES = b"mdir"
"""Handler type of an MP4 `meta` box that holds only a title and cover art. Such a box is not erased."""
_NO_EXIF = b"\0\0\0\0MM\0*\0\0\0\x08\0\0\0\0\0\0"
"""Empty Exif metadata, written in place of a picture's original Exif data."""
_RAW = b"crx "
_MOTION = b"mpvd"
"""Box with the video of a motion photo, which has its own GPS location."""
_JPEG_XL = b"JXL "
_JPEG_XL_TOLD = frozenset({b"Exif", b"xml ", b"jumb", b"brob", b"jbrd"})
_MAX_CHUNKS = 16_384
"""Limit on the chunks of a track. Cameras write one or two a second."""


class Box(NamedTuple):
    """One section of an MP4-like file. The MP4 format calls its sections boxes."""

    kind: bytes
    at: int  # The offset of the header.
    begin: int  # The offset of the content.
    end: int


def is_boxes(head: bytes) -> bool:
    return head[4:8] in (b"ftyp", b"moov", b"wide", _JPEG_XL)


def boxes(read: Read, begin: int, end: int) -> Iterator[Box]:
    """Yield the sections (boxes) of an MP4-like file that lie between two byte offsets."""
    at = begin
    for _ in range(_MAX_BOXES):
        # QuickTime ends a list with four zeros.
        if at + 8 > end:
            return
        head = read(at, 16)
        if len(head) < 8:
            raise BadFormat
        (length,) = struct.unpack_from(">I", head)
        first = at + 8
        if length == 1:
            if len(head) < 16:
                raise BadFormat
            (length,) = struct.unpack_from(">Q", head, 8)
            first = at + 16
        last = end if length == 0 else at + length
        if last < first or last > end:
            raise BadFormat
        yield Box(head[4:8], at, first, last)
        at = last
    raise BadFormat


def box_changes(read: Read, size: int) -> list[Change]:
    """List the edits that erase the GPS location and camera model from an MP4-like video or picture."""
    if read(8, 4) == _RAW:
        raise BadFormat
    if read(4, 4) == _JPEG_XL:
        return [Change(one.at, one.end) for one in boxes(read, 0, size) if one.kind in _JPEG_XL_TOLD]
    gone: list[Change] = []
    for box in boxes(read, 0, size):
        if box.kind == b"meta":
            gone += _of_picture(read, box)
        elif box.kind == _MOTION:
            gone += _blank(box)
        elif box.kind == b"moov":
            gone += _of_film(read, box)
        elif box.kind == b"uuid" and read(box.begin, 16) == _XMP:
            gone += _blank(box)
    return gone


def _of_film(read: Read, parent: Box) -> Iterator[Change]:
    for box in boxes(read, parent.begin, parent.end):
        if box.kind == b"trak" and _is_telemetry(read, box):
            if _inner(read, parent, b"mvex") is not None:
                # The data lies in fragments, which are not understood here.
                raise BadFormat
            yield from (blanked(begin, end) for begin, end in _chunks(read, box))
            yield from _blank(box)
        elif box.kind == b"trak":
            yield from _of_film(read, box)
        elif box.kind == b"udta":
            for one in boxes(read, box.begin, box.end):
                if one.kind != b"meta" or _TITLES not in read(one.begin, 32):
                    yield from _blank(one)
        elif box.kind in (b"meta", b"uuid"):
            # Apple's phones write place, maker and model here.
            yield from _blank(box)


def _inner(read: Read, box: Box, *path: bytes) -> Box | None:
    """Find a section (box) nested in an MP4 `box`, by a path of types such as `mdia`, `hdlr`."""
    found: Box | None = box
    for kind in path:
        if found is None:
            return None
        found = next((one for one in boxes(read, found.begin, found.end) if one.kind == kind), None)
    return found


def _is_telemetry(read: Read, track: Box) -> bool:
    """Tell whether a track of an MP4 video holds sensor data, such as an action camera's GPS route."""
    handler = _inner(read, track, b"mdia", b"hdlr")
    return handler is not None and read(handler.begin + 8, 4) == b"meta"


def _chunks(read: Read, track: Box) -> Iterator[tuple[int, int]]:
    """Yield the byte ranges of an MP4 file that hold the data of one track, such as its GPS track."""
    table = _inner(read, track, b"mdia", b"minf", b"stbl")
    if table is None or table.end - table.begin > _MAX_META_BYTES:
        raise BadFormat
    found = {
        box.kind: _Table(read(box.begin + 4, box.end - box.begin - 4))
        for box in boxes(read, table.begin, table.end)
    }
    place_bytes = 8 if b"co64" in found else 4
    places, runs, sizes = found[b"co64" if place_bytes == 8 else b"stco"], found[b"stsc"], found[b"stsz"]
    samples_from = {}
    for _ in range(runs.number(4)):
        first = runs.number(4)
        samples_from[first] = runs.number(4)
        runs.number(4)
    size_of_all = sizes.number(4)
    sizes.number(4)
    count, samples = places.number(4), 0
    if count > _MAX_CHUNKS:
        raise BadFormat
    for chunk in range(1, count + 1):
        samples = samples_from.get(chunk, samples)
        begin = places.number(place_bytes)
        length = samples * size_of_all if size_of_all else sum(sizes.number(4) for _ in range(samples))
        yield begin, begin + length


def _blank(box: Box) -> tuple[Change, Change]:
    """Return the edits that erase one section of an MP4 file."""
    # Players skip a box of the type `free`.
    return Change(box.at + 4, box.at + 8, b"free"), blanked(box.begin, box.end)


def _of_picture(read: Read, meta: Box) -> Iterator[Change]:
    """Yield the edits that erase the Exif and XMP metadata of a HEIC or MP4-like file."""
    if meta.end - meta.begin > _MAX_META_BYTES:
        raise BadFormat
    found = {box.kind: box for box in boxes(read, meta.begin + 4, meta.end)}
    # Without a table of contents the metadata cannot be located, so the whole box is erased.
    if b"iinf" not in found or b"iloc" not in found:
        yield from _blank(meta)
        return
    told = _told_items(read, found[b"iinf"])
    data = found.get(b"idat")
    for item, begin, end in _extents(read, found[b"iloc"], 0 if data is None else data.begin):
        if item in told:
            yield blanked(begin, end, told[item])


def _told_items(read: Read, info: Box) -> dict[int, bytes]:
    """Find the ids of the Exif and XMP metadata entries in a HEIC picture."""
    told = {}  # For each id, the empty metadata that will replace the entry.
    count_bytes = 2 if read(info.begin, 1) == b"\0" else 4
    for box in boxes(read, info.begin + 4 + count_bytes, info.end):
        entry = read(box.begin, min(box.end - box.begin, 64))
        is_long = entry[:1] == b"\x03"
        (item,) = struct.unpack_from(">I" if is_long else ">H", entry, 4)
        kind = entry[10:14] if is_long else entry[8:12]
        if kind == b"Exif":
            told[item] = _NO_EXIF
        elif kind == b"mime" and b"rdf+xml" in entry:
            told[item] = b""
    return told


def _extents(read: Read, places: Box, data: int) -> Iterator[tuple[int, int, int]]:
    """Yield the id and the byte range of each piece of data in a HEIC picture."""
    # `places` is the location table (`iloc`). Some positions count from `data`, the offset of the `idat` box.
    table = _Table(read(places.begin, places.end - places.begin))
    version = table.number(4) >> 24
    sizes = table.number(2)
    of_offset, of_length, of_base = sizes >> 12, sizes >> 8 & 15, sizes >> 4 & 15
    of_index = sizes & 15 if version else 0
    for _ in range(table.number(4 if version == 2 else 2)):
        item = table.number(4 if version == 2 else 2)
        method = table.number(2) & 15 if version else 0
        table.number(2)
        base = table.number(of_base) + (data if method == 1 else 0)
        for _ in range(table.number(2)):
            table.number(of_index)
            begin = base + table.number(of_offset)
            length = table.number(of_length)
            if method <= 1 and length:
                yield item, begin, begin + length


class _Table:
    """Sequential reader of big-endian integers from bytes."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self._at = 0

    def number(self, size: int) -> int:
        part = self._data[self._at : self._at + size]
        if len(part) < size:
            raise BadFormat
        self._at += size
        return int.from_bytes(part, "big")
