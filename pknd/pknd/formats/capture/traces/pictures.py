"""Removal of metadata from JPEG, PNG, WebP and GIF pictures.

The picture is not re-encoded and keeps its colours. JPEG and PNG also keep their orientation. From a damaged
file, only the parts that an image decoder would read are kept.
"""

import re
import struct
import zlib
from collections.abc import Iterator

from pknd.formats.capture.traces.changes import BadFormat, Change, ReadAt

JPEG_SIGNATURE = b"\xff\xd8\xff"
PNG_SIGNATURE = b"\x89PNG\r\n\x1a\n"
GIF_SIGNATURES = (b"GIF87a", b"GIF89a")
_EXIF_PREFIX = b"Exif\0\0"
_NEEDED_APP_SEGMENTS = {0xE0: b"", 0xE2: b"ICC_PROFILE\0", 0xEE: b"Adobe"}
"""JPEG application segments that are kept because they are needed to display the picture.

The key is the segment's marker. The value is the bytes that its content must begin with.
"""
_COMMENT_MARKER = 0xFE
_START_OF_SCAN_MARKER = 0xDA
_END_MARKER = 0xD9
_JPEG_MARKER = re.compile(rb"\xff[\xc0-\xcf\xd9-\xfe]")
"""Pattern for a JPEG marker that starts a segment or ends the picture."""
_FIRST_MARKER_SEARCH_BYTES = 4096
_LATER_MARKER_SEARCH_BYTES = 1024 * 1024
_MAX_SEGMENT_BYTES = 64 * 1024
_PNG_METADATA_CHUNKS = frozenset({b"eXIf", b"tEXt", b"zTXt", b"iTXt", b"tIME"})
_WEBP_IMAGE_CHUNKS = frozenset({b"VP8X", b"VP8 ", b"VP8L", b"ALPH", b"ANIM", b"ANMF", b"ICCP"})
_WEBP_METADATA_FLAGS = {b"EXIF": 0x08, b"XMP ": 0x04}
"""WebP chunk types that hold metadata, each with its flag bit in the `VP8X` header."""
_ORIENTATION_TAG = 0x0112
_GIF_METADATA = re.compile(rb"!\xfe|!\xff(?!\x0b(?:NETSCAPE|ANIMEXTS|ICCRGBG1))")
"""Pattern for a GIF's comment, or a program's block other than those for looping and colours."""


def jpeg_changes(read: ReadAt, size: int) -> list[Change]:
    """List the changes that remove a JPEG's metadata, and any data after its end."""
    changes: list[Change] = []
    offset = 2
    orientation = 1
    while offset < size:
        head = read(offset, 4)
        if _JPEG_MARKER.match(head) is None:
            # Decoders skip stray bytes, which may be the rest of a damaged segment.
            next_offset = _next_marker(read, offset, size)
            changes.append(Change(offset, next_offset))
            offset = next_offset
            continue
        kind = head[1]
        if kind == _END_MARKER:
            # Phones append a video to the picture, with its own GPS location.
            if offset + 2 < size:
                changes.append(Change(offset + 2, size))
            break
        end = offset + 2 + max(int.from_bytes(head[2:], "big"), 2)
        if end > size:
            changes.append(Change(offset, size))
            break
        if kind == 0xE1 and read(offset + 4, len(_EXIF_PREFIX)) == _EXIF_PREFIX:
            orientation = _read_orientation(read(offset + 4 + len(_EXIF_PREFIX), end - offset))
        if kind == _START_OF_SCAN_MARKER:
            end = _next_marker(read, end, size)
        elif not _is_needed_segment(kind, read(offset + 4, 16)):
            changes.append(Change(offset, end))
        offset = end
    if orientation != 1:
        changes.append(Change(2, 2, _jpeg_orientation_segment(orientation)))
    return changes


def _is_needed_segment(kind: int, head: bytes) -> bool:
    if 0xE0 <= kind <= 0xEF:
        prefix = _NEEDED_APP_SEGMENTS.get(kind)
        return prefix is not None and head.startswith(prefix)
    return kind != _COMMENT_MARKER


def _next_marker(read: ReadAt, offset: int, size: int) -> int:
    """Return the offset of a JPEG's next marker, or the file's size if there is none."""
    window = _FIRST_MARKER_SEARCH_BYTES
    while len(part := read(offset, min(window, size - offset))) > 1:
        if (match := _JPEG_MARKER.search(part)) is not None:
            return offset + match.start()
        offset += len(part) - 1
        window = _LATER_MARKER_SEARCH_BYTES
    return size


def _read_orientation(tiff: bytes) -> int:
    """Read the orientation (1 to 8) from Exif data. The default is 1."""
    byte_order = {b"II": "<", b"MM": ">"}.get(tiff[:2])
    if byte_order is None:
        return 1
    try:
        (table_offset,) = struct.unpack_from(f"{byte_order}I", tiff, 4)
        (entry_count,) = struct.unpack_from(f"{byte_order}H", tiff, table_offset)
        for number in range(entry_count):
            tag, _, _, value = struct.unpack_from(f"{byte_order}HHIH", tiff, table_offset + 2 + 12 * number)
            if tag == _ORIENTATION_TAG:
                return value if 1 <= value <= 8 else 1
    except struct.error:
        return 1
    return 1


def _jpeg_orientation_segment(orientation: int) -> bytes:
    """Build a JPEG Exif segment that has only the orientation."""
    tiff = struct.pack(">2sHIHHHIHHI", b"MM", 42, 8, 1, _ORIENTATION_TAG, 3, 1, orientation, 0, 0)
    body = _EXIF_PREFIX + tiff
    return struct.pack(">BBH", 0xFF, 0xE1, len(body) + 2) + body


def png_changes(read: ReadAt, size: int) -> list[Change]:
    """List the changes that remove a PNG's metadata."""
    changes: list[Change] = []
    offset = len(PNG_SIGNATURE)
    if read(offset + 4, 4) != b"IHDR":
        # Apple's variant begins with another chunk.
        head = read(0, _MAX_SEGMENT_BYTES)
        if any(kind in head for kind in _PNG_METADATA_CHUNKS):
            raise BadFormat
        return []
    while offset < size:
        head = read(offset, 8)
        kind = head[4:]
        if len(kind) < 4 or not kind.isalpha():
            # Decoders stop here.
            return [*changes, Change(offset, size)]
        end = min(offset + 12 + int.from_bytes(head[:4], "big"), size)
        if kind in _PNG_METADATA_CHUNKS:
            orientation = (
                _read_orientation(read(offset + 8, min(end - offset, _MAX_SEGMENT_BYTES)))
                if kind == b"eXIf"
                else 1
            )
            changes.append(
                Change(offset, end, _png_orientation_chunk(orientation) if orientation != 1 else b"")
            )
        offset = end
        if kind == b"IEND":
            break
    return [*changes, Change(offset, size)] if offset < size else changes


def _png_orientation_chunk(orientation: int) -> bytes:
    body = b"eXIf" + _jpeg_orientation_segment(orientation)[4 + len(_EXIF_PREFIX) :]
    return struct.pack(">I", len(body) - 4) + body + struct.pack(">I", zlib.crc32(body))


def gif_changes(read: ReadAt, size: int) -> list[Change]:
    """List the changes that remove a GIF's comments and XMP."""
    changes: list[Change] = []
    offset = 13 + _gif_palette_bytes(read(10, 1))
    while (head := read(offset, 11)).startswith((b"!", b",")):
        end = offset + (2 if head.startswith(b"!") else 11 + _gif_palette_bytes(head[9:10]))
        while length := int.from_bytes(read(end, 1)):
            end += 1 + length
        end = min(end + 1, size)
        if _GIF_METADATA.match(head):
            changes.append(Change(offset, end))
        offset = end
    return changes


def _gif_palette_bytes(flag_byte: bytes) -> int:
    flags = int.from_bytes(flag_byte)
    return 6 << (flags & 7) if flags & 0x80 else 0


def is_webp(head: bytes) -> bool:
    return head[:4] == b"RIFF" and head[8:12] == b"WEBP"


def webp_changes(read: ReadAt, size: int) -> list[Change]:
    """List the changes that remove a WebP picture's metadata, and any data after its end."""
    (length,) = struct.unpack("<I", read(4, 4))
    picture_end = min(size, 8 + length)
    if picture_end < 12:
        raise BadFormat
    chunks = list(_webp_chunks(read, picture_end))
    changes = [Change(begin, end) for kind, begin, end in chunks if kind not in _WEBP_IMAGE_CHUNKS]
    if changes:
        metadata_flags = 0
        for kind, _, _ in chunks:
            metadata_flags |= _WEBP_METADATA_FLAGS.get(kind, 0)
        new_length = picture_end - 8 - sum(change.end - change.begin for change in changes)
        changes.append(Change(4, 8, struct.pack("<I", new_length)))
        for kind, begin, _ in chunks:
            if kind == b"VP8X":
                changes.append(Change(begin + 8, begin + 9, bytes([read(begin + 8, 1)[0] & ~metadata_flags])))
    return [*changes, Change(picture_end, size)] if picture_end < size else changes


def _webp_chunks(read: ReadAt, size: int) -> Iterator[tuple[bytes, int, int]]:
    offset = 12
    while offset < size:
        head = read(offset, 8)
        length = int.from_bytes(head[4:], "little")
        end = min(offset + 8 + length + length % 2, size)
        yield head[:4], offset, end
        offset = end
