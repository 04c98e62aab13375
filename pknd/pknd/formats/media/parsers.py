"""Metadata and thumbnails of untrusted files. This runs only in the sandboxed `media.process`."""

from __future__ import annotations

import io
import struct
import warnings
from contextlib import suppress
from typing import BinaryIO

from PIL import AvifImagePlugin, Image, ImageOps
from tinytag import TinyTag, TinyTagException

from pkn_protocol.file_formats import DOCUMENT_BY_TYPE, DOCUMENTS, PDF
from pknd.formats.capture.traces.boxes import Box, is_box_format, read_boxes
from pknd.formats.capture.traces.changes import BadFormat, ReadAt
from pknd.formats.media.documents.extraction import document_facts, load_reader
from pknd.formats.media.documents.layouts import layout_facts
from pknd.formats.media.documents.pdf import count_pages
from pknd.formats.media.facts import Facts, encode_facts
from pknd.formats.media.matroska import matroska_facts

_FIRST_SIDEWAYS_EXIF_CODE = 5
"""From this EXIF orientation on, width and height are swapped."""
_JPEG_QUALITY = 80

# Nothing can be loaded later: the process opens no file once it has begun.
Image.init()
# Nor can it begin threads.
AvifImagePlugin.DEFAULT_MAX_THREADS = 1
for _kind in DOCUMENTS:
    load_reader(_kind)
warnings.simplefilter("ignore")


def extract_facts(file: BinaryIO, media_type: str, size: int, *, text: bool) -> bytes:
    """Return a file's encoded `Facts`. With `text`, also extract a document's text."""
    if (file_format := DOCUMENT_BY_TYPE.get(media_type)) is not None:
        if text:
            return encode_facts(document_facts(file_format, file))
        return encode_facts(Facts(pages=count_pages(file) if media_type == PDF else None))
    if media_type.startswith("image/"):
        return encode_facts(_picture_facts(file, size))
    return encode_facts(_recording_facts(file, size))


def extract_layout(file: BinaryIO, media_type: str) -> bytes:
    """Convert a document to HTML, and return it as encoded `Facts`."""
    return encode_facts(layout_facts(DOCUMENT_BY_TYPE[media_type], file))


def make_thumbnail(file: BinaryIO, media_type: str, max_side: int) -> bytes:
    """Make a JPEG thumbnail of a picture or a recording's cover, with sides of at most `max_side` pixels."""
    if not media_type.startswith("image/"):
        cover = TinyTag.get(file_obj=file, duration=False, image=True).images.any
        if cover is None:
            return b""
        file = io.BytesIO(cover.data)
    with Image.open(file) as picture:
        picture.draft("RGB", (max_side, max_side))
        picture.thumbnail((max_side, max_side))
        output = io.BytesIO()
        orient_and_flatten(picture).save(output, "JPEG", quality=_JPEG_QUALITY)
        return output.getvalue()


def orient_and_flatten(picture: Image.Image) -> Image.Image:
    """Rotate a picture by its EXIF orientation, and return it as RGB or grey without transparency."""
    rotated = ImageOps.exif_transpose(picture)
    if rotated.mode in ("RGB", "L"):
        return rotated
    # Transparent areas become white, as on paper.
    background = Image.new("RGBA", rotated.size, "white")
    background.alpha_composite(rotated.convert("RGBA"))
    return background.convert("RGB")


def _picture_facts(file: BinaryIO, size: int) -> Facts:
    read = _make_range_reader(file)
    if is_box_format(read(0, 16)) and (width_and_height := _heif_dimensions(read, size)) is not None:
        return Facts(width=width_and_height[0], height=width_and_height[1])
    file.seek(0)
    with Image.open(file) as picture:
        width, height = picture.size
        if picture.getexif().get(0x0112, 1) >= _FIRST_SIDEWAYS_EXIF_CODE:
            width, height = height, width
        return Facts(width=width, height=height)


def _recording_facts(file: BinaryIO, size: int) -> Facts:
    read = _make_range_reader(file)
    head = read(0, 16)
    if head.startswith(b"\x1aE\xdf\xa3"):
        return matroska_facts(read, size)
    width = height = duration = None
    if is_box_format(head):
        width, height, duration = _mp4_size_and_duration(read, size)
    title = ""
    cover = False
    # A recording without readable tags still plays, and is called by its file name.
    with suppress(TinyTagException):
        file.seek(0)
        tag = TinyTag.get(file_obj=file, image=True)
        cover = tag.images.any is not None
        title = " – ".join(" ".join(part.split()) for part in (tag.artist, tag.title) if part and tag.title)
        if duration is None and tag.duration:
            duration = round(tag.duration * 1000)
    return Facts(title=title, width=width, height=height, duration_ms=duration, cover=cover)


def _make_range_reader(file: BinaryIO) -> ReadAt:
    def read(offset: int, count: int) -> bytes:
        file.seek(offset)
        return file.read(count)

    return read


def _heif_dimensions(read: ReadAt, size: int) -> tuple[int, int] | None:
    """Find the width and height of a HEIC or AVIF picture.

    The file may list several sizes. The largest is the size of the whole picture.
    """
    dimensions = [(0, 0)]
    is_sideways = False
    with suppress(BadFormat, struct.error):
        [meta] = [box for box in read_boxes(read, 0, size) if box.kind == b"meta"]
        [parts] = [box for box in read_boxes(read, meta.begin + 4, meta.end) if box.kind == b"iprp"]
        [properties] = [box for box in read_boxes(read, parts.begin, parts.end) if box.kind == b"ipco"]
        for box in read_boxes(read, properties.begin, properties.end):
            if box.kind == b"ispe":
                dimensions.append(struct.unpack(">II", read(box.begin + 4, 8)))
            elif box.kind == b"irot":
                is_sideways = bool(read(box.begin, 1)[0] & 1)
    width, height = max(dimensions)
    if not width:
        return None
    return (height, width) if is_sideways else (width, height)


def _mp4_size_and_duration(read: ReadAt, size: int) -> tuple[int | None, int | None, int | None]:
    """Find an MP4 video's width, height and duration in ms."""
    width = height = duration = None
    for moov in read_boxes(read, 0, size):
        if moov.kind != b"moov":
            continue
        for box in read_boxes(read, moov.begin, moov.end):
            if box.kind == b"mvhd":
                duration = _mp4_duration_ms(read, box)
            elif box.kind == b"trak":
                for track in read_boxes(read, box.begin, box.end):
                    if track.kind == b"tkhd":
                        # After the matrix, of which the first number is 0 where it is turned by a quarter.
                        end = read(track.end - 44, 44)
                        side_lengths = [side >> 16 for side in struct.unpack_from(">II", end, 36)]
                        if all(side_lengths):
                            width, height = side_lengths if any(end[:4]) else side_lengths[::-1]
    return width, height, duration


def _mp4_duration_ms(read: ReadAt, box: Box) -> int | None:
    head = read(box.begin, 32)
    ticks_per_second, length = struct.unpack_from(">IQ" if head[0] else ">II", head, 20 if head[0] else 12)
    return round(length * 1000 / ticks_per_second) if ticks_per_second else None
