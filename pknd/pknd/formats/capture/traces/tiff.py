"""Removal of the GPS location from TIFF pictures and TIFF-based raw camera formats."""

from __future__ import annotations

import struct
from collections.abc import Iterator

from pknd.formats.capture.traces.changes import BadFormat, Change, Read, blanked
from pknd.formats.capture.traces.pictures import JPEG, jpeg_changes

_ORDERS = {b"II": "<", b"MM": ">"}
_MAGIC = frozenset({42, 0x4F52, 0x5352, 0x55})
"""Magic numbers of TIFF (also used by DNG, NEF, ARW and CR2), Olympus ORF and Panasonic RW2."""
_PLACE = 0x8825
_TOLD = frozenset({0x02BC, 0x83BB, 0x8649, 0xC68C})
"""Tags to blank: XMP, IPTC and Photoshop data, which may name a street, and a DNG's original raw file."""
_PREVIEW = 0x002E
"""Tag in which Panasonic's cameras put a whole JPEG, with Exif of its own."""
_TYPE_BYTES = (0, 1, 1, 2, 4, 8, 1, 1, 2, 4, 8, 4, 8, 4)
_MAX_TAG_TABLES = 16
_MAX_ENTRIES = 4096


def is_tiff(head: bytes) -> bool:
    order = _ORDERS.get(head[:2])
    return order is not None and len(head) >= 4 and struct.unpack_from(f"{order}H", head, 2)[0] in _MAGIC


def tiff_changes(read: Read) -> list[Change]:
    """List the edits that erase the GPS location from a TIFF picture."""
    # The camera's maker and model stay, since raw decoders need them.
    order = _ORDERS[read(0, 2)]
    (at,) = struct.unpack(f"{order}I", read(4, 4))
    gone: list[Change] = []
    for _ in range(_MAX_TAG_TABLES):
        if not at:
            return gone
        entries, following = _folder(read, order, at)
        for tag, kind, count, _, value in entries:
            if tag == _PLACE:
                gone += _place_changes(read, order, value)
            elif (length := _length(kind, count)) > 4 and tag in _TOLD:
                gone.append(blanked(value, value + length))
            elif tag == _PREVIEW and read(value, len(JPEG)) == JPEG:
                gone += _preview_changes(read, value, value + length)
        at = following
    raise BadFormat


def _place_changes(read: Read, order: str, at: int) -> Iterator[Change]:
    entries, _ = _folder(read, order, at)
    for _, kind, count, place, value in entries:
        length = _length(kind, count)
        yield blanked(place, place + 12)
        if length > 4:
            yield blanked(value, value + length)


def _preview_changes(read: Read, begin: int, end: int) -> list[Change]:
    """List the edits that erase the metadata of a JPEG preview inside a TIFF file."""

    def part(at: int, count: int) -> bytes:
        return read(begin + at, max(min(count, end - begin - at), 0))

    changes = jpeg_changes(part, end - begin)
    shorter = sum(one.end - one.begin - len(one.instead) for one in changes)
    if shorter < 0:
        raise BadFormat
    moved = [one._replace(begin=begin + one.begin, end=begin + one.end) for one in changes]
    return [*moved, Change(end, end, zeros=shorter)]  # Padding keeps the preview's old length.


def _length(kind: int, count: int) -> int:
    return count * (_TYPE_BYTES[kind] if kind < len(_TYPE_BYTES) else 1)


def _folder(read: Read, order: str, at: int) -> tuple[list[tuple[int, int, int, int, int]], int]:
    """Read one table of tags from a TIFF file. Return its entries and the offset of the next table."""
    head = read(at, 2)
    if len(head) < 2:
        raise BadFormat
    (count,) = struct.unpack(f"{order}H", head)
    table = read(at + 2, 12 * count + 4)
    if count > _MAX_ENTRIES or len(table) < 12 * count:
        raise BadFormat
    # An entry of this table (IFD) is: tag, type, count, its own offset, and the value or the value's offset.
    entries = [
        (
            *struct.unpack_from(f"{order}HHI", table, 12 * n),
            at + 2 + 12 * n,
            *struct.unpack_from(f"{order}I", table, 12 * n + 8),
        )
        for n in range(count)
    ]
    following = table[12 * count :]
    return entries, struct.unpack(f"{order}I", following)[0] if len(following) == 4 else 0
