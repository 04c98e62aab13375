"""Removal of camera metadata from a picture or video of any supported format."""

import struct

from pkn_protocol.values import value_class
from pknd.formats.capture.traces.boxes import box_changes, is_box_format
from pknd.formats.capture.traces.changes import BadFormat, Piece, ReadAt, join_pieces, pieces_of, reader_of
from pknd.formats.capture.traces.pictures import (
    GIF_SIGNATURES,
    JPEG_SIGNATURE,
    PNG_SIGNATURE,
    gif_changes,
    is_webp,
    jpeg_changes,
    png_changes,
    webp_changes,
)
from pknd.formats.capture.traces.recordings import has_camera_tags
from pknd.formats.capture.traces.tiff import is_tiff, tiff_changes

_HEAD_BYTES = 16
_JPEG_METADATA_SEARCH_BYTES = 128 * 1024
"""Number of bytes at the start of a JPEG that are searched for metadata. A camera's metadata fits in them."""
_UNCLEANABLE_SIGNATURES = (b"FUJIFILMCCD-RAW", b"FOVb", b"II+\0", b"MM\0+", b"8BPS\0", b"\0\0\0\x0cjP  ")
"""Formats that may have a GPS location: Fuji's and Sigma's raw files, BigTIFF, Photoshop and JPEG 2000."""


@value_class
class CleaningPlan:
    """Plan for removing the camera metadata from a file."""

    pieces: tuple[Piece, ...] = ()  # The parts of the cleaned file. Empty if nothing is removed.
    is_location_free: bool = True  # False if the file may still contain a GPS location.


def plan_cleaning(read: ReadAt, size: int, *, location_only: bool = False) -> CleaningPlan:
    """Work out how to remove a file's camera metadata. `location_only` cleans a TIFF as 0.14.0 did."""
    head = read(0, _HEAD_BYTES)
    try:
        if head.startswith(JPEG_SIGNATURE):
            changes = jpeg_changes(read, size)
        elif head.startswith(PNG_SIGNATURE):
            changes = png_changes(read, size)
        elif is_webp(head):
            changes = webp_changes(read, size)
        elif head.startswith(GIF_SIGNATURES):
            changes = gif_changes(read, size)
        elif is_box_format(head):
            changes = box_changes(read, size)
        elif is_tiff(head):
            changes, is_complete = tiff_changes(read, location_only=location_only)
            return CleaningPlan(pieces_of(changes, size), is_complete)
        elif head.startswith(_UNCLEANABLE_SIGNATURES):
            return CleaningPlan(is_location_free=False)
        else:
            return CleaningPlan(is_location_free=not has_camera_tags(head, read, size))
        return CleaningPlan(pieces_of(changes, size))
    except BadFormat, struct.error, LookupError:
        return CleaningPlan(is_location_free=False)


def is_cleanable(data: bytes) -> bool:
    """Tell whether pkn can remove camera metadata from a file of this format."""
    head = data[:_HEAD_BYTES]
    return (
        head.startswith((JPEG_SIGNATURE, PNG_SIGNATURE, *GIF_SIGNATURES))
        or is_webp(head)
        or is_box_format(head)
        or is_tiff(head)
    )


def may_reveal_location(read: ReadAt, size: int) -> bool:
    """Tell whether a picture or video may still contain a GPS location after cleaning."""
    # Every JPEG and GIF can be cleaned, and planning that would read the whole file.
    if read(0, _HEAD_BYTES).startswith((JPEG_SIGNATURE, *GIF_SIGNATURES)):
        return False
    return not plan_cleaning(read, size).is_location_free


def is_gif_without_xmp(read: ReadAt, size: int) -> bool:
    """Tell whether a file is a GIF with at most the remarks of a program, such as "Created with GIMP"."""
    return read(0, _HEAD_BYTES).startswith(GIF_SIGNATURES) and not any(
        read(change.begin + 3, 3) == b"XMP" for change in gif_changes(read, size)
    )


def has_camera_metadata(read: ReadAt, size: int) -> bool:
    """Tell whether a file has camera metadata to remove."""
    if is_gif_without_xmp(read, size):
        return False
    is_jpeg = read(0, _HEAD_BYTES).startswith(JPEG_SIGNATURE)
    return bool(plan_cleaning(read, min(size, _JPEG_METADATA_SEARCH_BYTES) if is_jpeg else size).pieces)


def strip_camera_metadata(data: bytes) -> bytes:
    """Return a file's bytes without camera metadata."""
    read = reader_of(data)
    pieces = plan_cleaning(read, len(data)).pieces
    return join_pieces(pieces, read) if pieces else data
