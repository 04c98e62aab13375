"""Recognition of camera data in the formats of films and sound that pkn cannot clean."""

import re

from pknd.formats.capture.traces.changes import ReadAt

_SEARCHED_BYTES = 1024 * 1024
"""Tags lie at either end of a file."""
_MARKS_BY_SIGNATURE = {
    # Converters copy a phone's location into the tags of MKV and WebM, of Ogg, FLAC, MP3 and FLV, and of WMV.
    rb"\x1aE\xdf\xa3": rb"LOCATION",
    rb"OggS|fLaC|ID3|FLV": rb"(?i)location.{1,12}[+-]\d\d\.\d",
    rb"0&\xb2u": "location".encode("utf-16-le"),
    # Cameras write the date, Exif, XMP or their maker's notes into AVI, and into each frame of AVCHD.
    rb"RIFF....AVI ": rb"IDIT.\0\0\0|strd....AVIF|Exif\0\0|<x:xmpmeta|LIST....(?:exif|ncdt|hydt|pntx)",
    rb"(?:....)?G": rb"\x0c\x9a\x66MDPM",
}


def has_camera_tags(head: bytes, read: ReadAt, size: int) -> bool:
    """Tell whether a film or sound file that begins with `head` has a location or a camera's notes."""
    for signature, marks in _MARKS_BY_SIGNATURE.items():
        if re.match(signature, head, re.DOTALL):
            offsets = {0, max(size - _SEARCHED_BYTES, 0)}
            return any(re.search(marks, read(offset, _SEARCHED_BYTES), re.DOTALL) for offset in offsets)
    return False
