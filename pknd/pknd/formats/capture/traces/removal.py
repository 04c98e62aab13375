"""Removal of camera metadata from a picture or video of any supported format."""

from __future__ import annotations

import struct

from pkn_protocol.values import value_class
from pknd.formats.capture.traces.boxes import box_changes, is_boxes
from pknd.formats.capture.traces.changes import BadFormat, Piece, Read, joined, pieces_of, reader_of
from pknd.formats.capture.traces.pictures import JPEG, PNG, is_webp, jpeg_changes, png_changes, webp_changes
from pknd.formats.capture.traces.tiff import is_tiff, tiff_changes

_HEAD_BYTES = 16
_METADATA_BYTES = 128 * 1024
"""Bytes searched for metadata at the start of a JPEG. Cameras write no more there."""
_RAW = (b"FUJIFILMCCD-RAW", b"FOVb", b"II+\0", b"MM\0+")
"""Signatures of raw camera formats that may have a GPS location and cannot be cleaned."""


@value_class
class Cleaned:
    """Result of removing the camera metadata from a file."""

    pieces: tuple[Piece, ...] = ()  # The parts of the cleaned file. Empty if nothing is removed.
    is_sure: bool = True  # False if the file may still contain a GPS location.


def cleaned(read: Read, size: int) -> Cleaned:
    """Work out how to remove the camera metadata from a file."""
    head = read(0, _HEAD_BYTES)
    try:
        if head.startswith(JPEG):
            changes = jpeg_changes(read, size)
        elif head.startswith(PNG):
            changes = png_changes(read, size)
        elif is_webp(head):
            changes = webp_changes(read, size)
        elif is_boxes(head):
            changes = box_changes(read, size)
        elif is_tiff(head):
            changes = tiff_changes(read)
        else:
            return Cleaned(is_sure=not head.startswith(_RAW))
        return Cleaned(pieces_of(changes, size))
    except (BadFormat, struct.error, LookupError):
        return Cleaned(is_sure=False)


def is_cleanable(data: bytes) -> bool:
    """Tell whether `cleaned` knows a file's format. It leaves others, such as SVG and GIF, as they are."""
    head = data[:_HEAD_BYTES]
    return head.startswith((JPEG, PNG)) or is_webp(head) or is_boxes(head) or is_tiff(head)


def tells_place(read: Read, size: int) -> bool:
    """Tell whether a picture or video may still contain a GPS location after cleaning."""
    # Each JPEG can be cleaned, and looking for its parts takes reading all of it.
    return not read(0, _HEAD_BYTES).startswith(JPEG) and not cleaned(read, size).is_sure


def has_traces(read: Read, size: int) -> bool:
    """Tell whether a file has camera metadata to remove."""
    is_jpeg = read(0, _HEAD_BYTES).startswith(JPEG)
    return bool(cleaned(read, min(size, _METADATA_BYTES) if is_jpeg else size).pieces)


def without_traces(data: bytes) -> bytes:
    """Return a file's bytes without camera metadata."""
    read = reader_of(data)
    pieces = cleaned(read, len(data)).pieces
    return joined(pieces, read) if pieces else data
