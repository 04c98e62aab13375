"""Removal of metadata from JPEG, PNG and WebP pictures.

The picture is not re-encoded and keeps its colours. JPEG and PNG also keep their orientation. A damaged
picture keeps the parts that decoders read.
"""

from __future__ import annotations

import re
import struct
import zlib
from collections.abc import Iterator

from pknd.formats.capture.traces.changes import BadFormat, Change, Read

JPEG, PNG = b"\xff\xd8\xff", b"\x89PNG\r\n\x1a\n"
_EXIF = b"Exif\0\0"
_KEPT_APPS = {0xE0: b"", 0xE2: b"ICC_PROFILE\0", 0xEE: b"Adobe"}
"""JPEG application segments that are needed for display, with the prefix of each."""
_COMMENT, _SCAN, _END = 0xFE, 0xDA, 0xD9
_MARKER = re.compile(rb"\xff[\xc0-\xcf\xd9-\xfe]")
"""Pattern for a JPEG marker that starts a segment or ends the picture."""
_FIRST_WINDOW_BYTES, _WINDOW_BYTES = 4096, 1024 * 1024
_MAX_SEGMENT_BYTES = 64 * 1024
_PNG_TOLD = frozenset({b"eXIf", b"tEXt", b"zTXt", b"iTXt", b"tIME"})
_WEBP_DRAWN = frozenset({b"VP8X", b"VP8 ", b"VP8L", b"ALPH", b"ANIM", b"ANMF", b"ICCP"})
_WEBP_TOLD = {b"EXIF": 0x08, b"XMP ": 0x04}
"""WebP chunk types that hold metadata, each with its flag bit in the `VP8X` header."""
_ORIENTATION = 0x0112


def jpeg_changes(read: Read, size: int) -> list[Change]:
    """List the changes that remove a JPEG's metadata, and any data after its end."""
    gone: list[Change] = []
    at, turned = 2, 1
    while at < size:
        head = read(at, 4)
        if _MARKER.match(head) is None:
            # Decoders skip stray bytes, which may be the rest of a damaged segment.
            following = _next_marker(read, at, size)
            gone.append(Change(at, following))
            at = following
            continue
        kind = head[1]
        if kind == _END:
            # Phones put a film behind the picture, with a place of its own.
            if at + 2 < size:
                gone.append(Change(at + 2, size))
            break
        end = at + 2 + max(int.from_bytes(head[2:], "big"), 2)
        if end > size:
            gone.append(Change(at, size))
            break
        if kind == 0xE1 and read(at + 4, len(_EXIF)) == _EXIF:
            turned = _turned(read(at + 4 + len(_EXIF), end - at))
        if kind == _SCAN:
            end = _next_marker(read, end, size)
        elif not _is_drawn(kind, read(at + 4, 16)):
            gone.append(Change(at, end))
        at = end
    if turned != 1:
        gone.append(Change(2, 2, _turning(turned)))
    return gone


def _is_drawn(kind: int, begin: bytes) -> bool:
    if 0xE0 <= kind <= 0xEF:
        known = _KEPT_APPS.get(kind)
        return known is not None and begin.startswith(known)
    return kind != _COMMENT


def _next_marker(read: Read, at: int, size: int) -> int:
    """Return the offset of a JPEG's next marker, or the file's size if there is none."""
    window = _FIRST_WINDOW_BYTES
    while len(part := read(at, min(window, size - at))) > 1:
        if (found := _MARKER.search(part)) is not None:
            return at + found.start()
        at += len(part) - 1
        window = _WINDOW_BYTES
    return size


def _turned(tiff: bytes) -> int:
    """Read the orientation (1 to 8) from Exif data. The default is 1."""
    order = {b"II": "<", b"MM": ">"}.get(tiff[:2])
    if order is None:
        return 1
    try:
        (first,) = struct.unpack_from(f"{order}I", tiff, 4)
        (entries,) = struct.unpack_from(f"{order}H", tiff, first)
        for number in range(entries):
            tag, _, _, value = struct.unpack_from(f"{order}HHIH", tiff, first + 2 + 12 * number)
            if tag == _ORIENTATION:
                return value if 1 <= value <= 8 else 1
    except struct.error:
        return 1
    return 1


def _turning(turned: int) -> bytes:
    """Build a JPEG Exif segment that has only the orientation."""
    tiff = struct.pack(">2sHIHHHIHHI", b"MM", 42, 8, 1, _ORIENTATION, 3, 1, turned, 0, 0)
    body = _EXIF + tiff
    return struct.pack(">BBH", 0xFF, 0xE1, len(body) + 2) + body


def png_changes(read: Read, size: int) -> list[Change]:
    """List the changes that remove a PNG's metadata."""
    gone: list[Change] = []
    at = len(PNG)
    if read(at + 4, 4) != b"IHDR":
        raise BadFormat
    while at < size:
        head = read(at, 8)
        kind = head[4:]
        if len(kind) < 4 or not kind.isalpha():
            # Decoders stop here.
            return [*gone, Change(at, size)]
        end = min(at + 12 + int.from_bytes(head[:4], "big"), size)
        if kind in _PNG_TOLD:
            turned = _turned(read(at + 8, min(end - at, _MAX_SEGMENT_BYTES))) if kind == b"eXIf" else 1
            gone.append(Change(at, end, _png_turning(turned) if turned != 1 else b""))
        at = end
        if kind == b"IEND":
            break
    return [*gone, Change(at, size)] if at < size else gone


def _png_turning(turned: int) -> bytes:
    body = b"eXIf" + _turning(turned)[4 + len(_EXIF) :]
    return struct.pack(">I", len(body) - 4) + body + struct.pack(">I", zlib.crc32(body))


def is_webp(head: bytes) -> bool:
    return head[:4] == b"RIFF" and head[8:12] == b"WEBP"


def webp_changes(read: Read, size: int) -> list[Change]:
    """List the changes that remove a WebP picture's metadata, and any data after its end."""
    (length,) = struct.unpack("<I", read(4, 4))
    whole = min(size, 8 + length)
    if whole < 12:
        raise BadFormat
    chunks = list(_webp_chunks(read, whole))
    gone = [Change(begin, end) for kind, begin, end in chunks if kind not in _WEBP_DRAWN]
    if gone:
        told = 0
        for kind, _, _ in chunks:
            told |= _WEBP_TOLD.get(kind, 0)
        left = whole - 8 - sum(change.end - change.begin for change in gone)
        gone.append(Change(4, 8, struct.pack("<I", left)))
        for kind, begin, _ in chunks:
            if kind == b"VP8X":
                gone.append(Change(begin + 8, begin + 9, bytes([read(begin + 8, 1)[0] & ~told])))
    return [*gone, Change(whole, size)] if whole < size else gone


def _webp_chunks(read: Read, size: int) -> Iterator[tuple[bytes, int, int]]:
    at = 12
    while at < size:
        head = read(at, 8)
        length = int.from_bytes(head[4:], "little")
        end = min(at + 8 + length + length % 2, size)
        yield head[:4], at, end
        at = end
